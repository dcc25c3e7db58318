package snapshot

import (
	"maps"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// checkPeaks checks that the few backups that a restore reads for its bump show the same highest revisions as all of them.
func (s *simulation) checkPeaks() {
	all, _ := repository.ReadContents(s.Context(), s.repo, "")
	few, _ := repository.ReadPeaks(s.Context(), s.repo) // a broken log is an error for both
	if got, want := peaksOf(few), peaksOf(all); !maps.Equal(got, want) {
		s.fail("a restore finds the highest revisions %v instead of %v", got, want)
	}
}

func peaksOf(c *repository.Contents) map[string]int64 {
	peaks := make(map[string]int64)
	for _, b := range c.Backups {
		peaks[b.ClusterID] = max(peaks[b.ClusterID], b.LatestRevision())
	}
	for _, w := range c.Windows {
		peaks[w.ClusterID] = max(peaks[w.ClusterID], w.Last+w.MissingAfter, w.BrokenUpTo)
	}
	return peaks
}
