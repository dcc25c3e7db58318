package dbfile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// divergence is the evidence that two members have applied the same entries with different results. Their logs
// agree, so the ends of the logs do not tell which one is right.
type divergence struct {
	a, b     *Candidate
	evidence string
}

type divergences []divergence

// findDiverged compares each pair of usable data directories, and marks those that have diverged.
func findDiverged(ctx context.Context, all []*Candidate, wait time.Duration) (found divergences, err error) {
	members := slices.DeleteFunc(slices.Clone(all), func(c *Candidate) bool { return c.IsFile || !c.Usable() })
	for i, a := range members {
		for _, b := range members[i+1:] {
			evidence, err := evidenceOfDivergence(ctx, a, b, wait)
			if err != nil {
				return nil, err
			}
			if evidence != "" {
				a.Diverged = true
				b.Diverged = true
				found = append(found, divergence{a, b, evidence})
			}
		}
	}
	return found, nil
}

// evidenceOfDivergence compares two databases at the revision of the one that has applied fewer entries. It returns ""
// if they agree, and also if only one has applied a compaction, because their hashes then differ in any case.
func evidenceOfDivergence(ctx context.Context, a, b *Candidate, wait time.Duration) (string, error) {
	if a.Report.State.ConsistentIndex > b.Report.State.ConsistentIndex {
		return evidenceOfDivergence(ctx, b, a, wait)
	}
	behind, ahead := a.Report, b.Report
	hasSameEntries := behind.State.ConsistentIndex == ahead.State.ConsistentIndex
	if behind.Revision > ahead.Revision || (hasSameEntries && behind.Revision != ahead.Revision) {
		return fmt.Sprintf("the revision is %d after entry %d in %s, but %d after entry %d in %s",
			behind.Revision, behind.State.ConsistentIndex, a.DataDir, ahead.Revision, ahead.State.ConsistentIndex, b.DataDir), nil
	}
	if behind.HashKV.CompactRevision != ahead.HashKV.CompactRevision {
		return "", nil
	}
	hash, err := b.hashAt(ctx, behind.Revision, wait)
	if err != nil || hash == behind.HashKV.Hash {
		return "", err
	}
	return fmt.Sprintf("their keys differ at revision %d", behind.Revision), nil
}

// hashAt returns etcd's hash of the keys up to a revision.
func (c *Candidate) hashAt(ctx context.Context, revision int64, wait time.Duration) (uint32, error) {
	if revision == c.Report.Revision {
		return c.Report.HashKV.Hash, nil
	}
	d, err := openDatabaseOf(ctx, c.DataDir, wait)
	if err != nil {
		return 0, err
	}
	hash, err := d.File.HashKV(ctx, revision, mvccdb.Options{})
	return hash.Hash, errors.Join(err, d.Close())
}

// err returns ErrUndecided with all pairs, or nil if there is none.
func (all divergences) err() error {
	if len(all) == 0 {
		return nil
	}
	var pairs []string
	for _, d := range all {
		pairs = append(pairs, fmt.Sprintf("%s and %s have diverged: %s", d.a.DataDir, d.b.DataDir, d.evidence))
	}
	return hint.With(fmt.Errorf("%w: %s", ErrUndecided, strings.Join(pairs, "; ")),
		"the same requests have had different results in these members; compare their keys, and rank only the directories with the right data:%s",
		hint.Command("etcdkit", "db", "diff", all[0].a.DataDir, all[0].b.DataDir))
}
