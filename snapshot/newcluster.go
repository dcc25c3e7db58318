package snapshot

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/continuation"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// readClaims returns which clusters that of a member continues. A failure must not prevent the backup.
func (k *keeper) readClaims(ctx context.Context, c *candidate) []timeline.Claim {
	claims, err := readClaimsOf(ctx, c)
	if err != nil {
		k.notes = append(k.notes, "it is unknown whether the cluster continues another one: "+err.Error())
	}
	return claims
}

func readClaimsOf(ctx context.Context, c *candidate) ([]timeline.Claim, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return continuation.Read(ctx, c.client, c.status.Header.GetClusterId())
}

// noteContinued adds a note if the cluster of a new backup has taken the place of others, and reports whether it has.
func (k *keeper) noteContinued(ctx context.Context, m *repository.Manifest) bool {
	if len(m.Continues) == 0 {
		return false
	}
	l, err := repository.ReadListing(ctx, k.repo, "")
	var s timeline.Succession
	if err == nil {
		s, err = l.Succession(ctx)
	}
	if err != nil {
		k.warn(err)
	}
	for _, void := range s.Void(m.ClusterID) {
		k.warn(fmt.Errorf("this cluster does not continue %s, which has stored something since it was replaced", void.ClusterID))
	}
	continued := s.Continued(m.ClusterID)
	for _, old := range continued {
		k.notes = append(k.notes, fmt.Sprintf("cluster %s continues %s, whose backups are in %s", m.ClusterID, old, repository.InCluster(k.opts.Target, old)))
	}
	return len(continued) > 0
}

// predecessor returns the newest of the last backups of other clusters whose place that of m may have taken, or nil.
func predecessor(m *repository.Manifest, last []*repository.Backup, endpoints []string) *repository.Backup {
	for _, old := range slices.Backward(last) {
		if m.MaySucceed(&old.Manifest, endpoints) {
			return old
		}
	}
	return nil
}

// warnNewCluster warns at the first backup of a cluster that continues none of the repository, because scheduled checks fail from then on.
func (k *keeper) warnNewCluster(ctx context.Context, saved *Saved, endpoints []string) {
	m := saved.Manifest
	if len(k.clusters) == 0 || slices.Contains(k.clusters, m.ClusterID) || k.noteContinued(ctx, m) {
		return
	}
	var others []string
	last := slices.DeleteFunc(k.listing.LastOfEach(ctx), func(b *repository.Backup) bool { return b.ClusterID == m.ClusterID })
	if old := predecessor(m, last, endpoints); old != nil {
		k.warnings = append(k.warnings, fmt.Sprintf("%s has the new cluster ID %s, so the cluster was restored or rebuilt. Earlier backups stay in %s.\n"+
			"The repository now has several clusters. Unless this is a rehearsal, let all jobs follow the new one: run snapshot save once with this flag:\n  --continues %s",
			m.Origin(), m.ClusterID, repository.InCluster(k.opts.Target, old.ClusterID), old.ClusterID))
		return
	}
	newest := k.clusters[0]
	for _, old := range last {
		newest = old.ClusterID
	}
	for _, id := range k.clusters {
		others = append(others, repository.DescribeCluster(last, id))
	}
	saved.ForeignRepository = true
	k.warnings = append(k.warnings, fmt.Sprintf("this is the first backup of cluster %s (%s), but %s has backups of %s.\n"+
		"If this is the wrong repository, delete the new backup:%s\n"+
		"If the cluster replaces %s permanently, run snapshot save once with --continues %[6]s\n"+
		"Otherwise, snapshot age and snapshot verify now exit 4 unless they name a cluster or use a context. For the new cluster, add:\n  --cluster-id %[1]s",
		m.ClusterID, m.Origin(), k.opts.Target, strings.Join(others, ", "),
		hint.Command("etcdkit", "snapshot", "delete", k.opts.Target, repository.ShortID(m.Name), "--force"), newest))
}
