package restore

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/internal/replay"
)

// Replayed describes the entries of the write-ahead log that a restore applied.
type Replayed struct {
	Entries      uint64 // number of entries that the database did not contain
	From, To     uint64 // index of the first and the last of these entries
	BeyondCommit uint64 // number of these entries that the log did not record as committed
	Memberships  int    // number of these entries that changed the membership, which a restore replaces
	Torn         bool   // the last record of the log was incomplete, and was dropped

	digest [sha256.Size]byte
}

// unapplied describes the entries that the database does not contain.
func unapplied(ctx context.Context, l *dbfile.LogState) (*Replayed, error) {
	r := &Replayed{Entries: l.Unapplied(), BeyondCommit: l.BeyondCommit(), Torn: l.Torn}
	if r.Entries == 0 {
		return r, nil
	}
	r.From, r.To = l.Applied+1, l.Last
	sum := sha256.New()
	if err := l.Entries(ctx, l.Applied, func(e *raftpb.Entry) error { hashEntry(sum, e); return nil }); err != nil {
		return nil, err
	}
	sum.Sum(r.digest[:0])
	return r, nil
}

// replayLog applies the entries that the database at path does not contain.
func replayLog(ctx context.Context, l *dbfile.LogState, path string, log *zap.Logger) (*Replayed, error) {
	r, err := unapplied(ctx, l)
	if err != nil || r.Entries == 0 {
		return r, err
	}
	err = replay.Run(ctx, path, log, func(a *replay.Applier) error {
		defer func() { r.Memberships = a.Memberships() }()
		return l.Entries(ctx, l.Applied, a.Apply)
	})
	if err != nil {
		return nil, fmt.Errorf("apply the write-ahead log: %w", err)
	}
	return r, nil
}

// hashEntry adds an entry to sum. Logs with different entries get different
// hashes.
func hashEntry(sum hash.Hash, e *raftpb.Entry) {
	var head [28]byte
	binary.BigEndian.PutUint64(head[0:], e.GetIndex())
	binary.BigEndian.PutUint64(head[8:], e.GetTerm())
	binary.BigEndian.PutUint32(head[16:], uint32(e.GetType()))
	binary.BigEndian.PutUint64(head[20:], uint64(len(e.GetData())))
	sum.Write(head[:])
	sum.Write(e.GetData())
}
