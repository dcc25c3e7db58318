package dbfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// oneOrigin returns ErrClusters if a database file contradicts another candidate. Only a log has the ID of its cluster.
func oneOrigin(ctx context.Context, all []*Candidate, wait time.Duration) error {
	for i, a := range all {
		for _, b := range all[i+1:] {
			if (!a.IsFile && !b.IsFile) || !a.Usable() || !b.Usable() {
				continue
			}
			why, err := contradiction(ctx, a, b, wait)
			if err != nil {
				return err
			}
			if why != "" {
				return hint.With(fmt.Errorf("%w: %s and %s %s", ErrClusters, a.DataDir, b.DataDir, why),
					"their raft indexes cannot be compared; compare their keys:%s", hint.Command("etcdkit", "db", "diff", a.DataDir, b.DataDir))
			}
		}
	}
	return nil
}

// contradiction says why two databases cannot be states of one cluster, or returns "". Members alone do not tell:
// their IDs follow from the settings, which two clusters can share.
func contradiction(ctx context.Context, older, newer *Candidate, wait time.Duration) (why string, err error) {
	if older.Report.Revision > newer.Report.Revision {
		older, newer = newer, older
	}
	a, b := older.Report, newer.Report
	idsA, idsB := a.State.MemberIDs(), b.State.MemberIDs()
	switch {
	case len(idsA) > 0 && len(idsB) > 0 && !slices.ContainsFunc(idsA, func(id uint64) bool { return slices.Contains(idsB, id) }):
		return "have no member in common", nil
	case a.Revision < b.Revision && a.State.ConsistentIndex > b.State.ConsistentIndex:
		return "disagree: the one with the higher revision has the lower raft index", nil
	case a.Revisions == 0:
		return "", nil
	}
	last, errA := older.record(ctx, a.Last, wait)
	other, errB := newer.record(ctx, a.Last, wait)
	if err := errors.Join(errA, errB); err != nil {
		return "", err
	}
	if isCompacted := other == nil && a.Last.Main <= b.State.CompactRevision(); isCompacted || bytes.Equal(last, other) {
		return "", nil
	}
	return fmt.Sprintf("have different writes at revision %d", a.Last.Main), nil
}

// record returns the stored bytes of a revision, or nil if the database lacks it.
func (c *Candidate) record(ctx context.Context, rev mvccdb.Revision, wait time.Duration) (stored []byte, err error) {
	d, err := openDatabaseOf(ctx, c.DataDir, wait)
	if err != nil {
		return nil, err
	}
	opts := mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Revisions: []mvccdb.RevisionRange{{First: rev.Main, Last: rev.Main}}, Workers: 1}
	err = mvccdb.Scan(ctx, d.File.DB, opts, func(b *mvccdb.Batch) ([]byte, error) {
		for _, r := range b.Records {
			if r.Rev == rev {
				return bytes.Clone(r.RawValue), nil
			}
		}
		return nil, nil
	}, func(found []byte) error {
		stored = append(stored, found...)
		return nil
	})
	return stored, errors.Join(err, d.Close())
}
