package snapshot

import (
	"context"
	"fmt"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// fullCheck checks an unencoded snapshot while it is downloaded, so that its file need not be read again.
type fullCheck struct {
	*mvccdb.StreamChecker
	stubs *scratch.File
}

// startFullCheck returns nil if there is no usable folder for temporary files.
func startFullCheck(ctx context.Context) *fullCheck {
	stubs, err := scratch.NewFile(ctx, "", "etcdkit-scratch-")
	if err != nil {
		return nil
	}
	return &fullCheck{mvccdb.NewStreamChecker(stubs, mvccdb.StreamCheckOptions{Origins: true}), stubs}
}

// Close ends the check, and deletes its temporary file.
func (c *fullCheck) Close() {
	c.StreamChecker.Close()
	_ = c.stubs.Close() // it is only read
}

// examine sets the manifest's details for an unencoded snapshot. It reads the file, unless the stream has proved it flawless.
// It returns an error if the file is damaged, or older than the revision that the member had served before.
func (s *Saved) examine(ctx context.Context, name string) error {
	m := s.Manifest
	if s.flawless != nil {
		return recordReport(m, s.flawless.Report, s.flawless.Origins)
	}
	file, err := regular.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	db, err := mvccdb.Open(file, m.SnapshotBytes)
	if err != nil {
		return fmt.Errorf("check the snapshot: %w", err)
	}
	s.zeroed, err = examineDatabase(ctx, m, db)
	if err == nil {
		err = markReplacedIn(ctx, db, s.zeroed)
	}
	return err
}

// examineDatabase sets the manifest's details, and returns the values with zeros.
func examineDatabase(ctx context.Context, m *repository.Manifest, db *mvccdb.DB) (*mvccdb.ZeroedValues, error) {
	var origins mvccdb.OriginScan
	report, err := db.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true, Watch: origins.Watch})
	if err != nil {
		return nil, fmt.Errorf("check the snapshot: %w", err)
	}
	found := origins.Oldest(report.Revision)
	return found.Zeroed, recordReport(m, report, found)
}

// recordReport sets the manifest's details after a full check. It returns an error if the snapshot must not become a backup.
func recordReport(m *repository.Manifest, report *mvccdb.Report, oldest mvccdb.Origins) error {
	if err := checkContent(m, report.Revision, report.Damage, &report.State); err != nil {
		return err
	}
	m.Examined = true
	if m.MemberLost {
		m.RevisionAfter = max(m.RevisionAfter, report.Revision)
	}
	recordHistory(m, oldest, &report.State)
	keys, hash, compact := int64(report.LiveKeys), report.HashKV.Hash, report.HashKV.CompactRevision
	m.Revision, m.Keys, m.HashKV, m.HashRevision, m.CompactRevision = report.Revision, &keys, &hash, report.HashKV.Revision, &compact
	return nil
}

// examination judges the content of a stream at its end. An encoder may read the stream in its own
// goroutine while the store uses the manifest, so the judgement has a copy of the manifest.
type examination struct {
	expected repository.Manifest
	found    *mvccdb.Streamed
}

// accept returns an error if the snapshot must not become a backup.
func (e *examination) accept(found *mvccdb.Streamed) error {
	e.found = found
	if found.Unexamined != "" {
		return nil
	}
	return checkContent(&e.expected, found.Revision, found.Damage, &found.State)
}

// record sets the manifest's details, after the stream has ended. It returns why the content was not
// examined, or "".
func (e *examination) record(m *repository.Manifest) (unexamined string) {
	switch {
	case e.found == nil:
		return ""
	case e.found.Unexamined != "":
		m.Fingerprint = fingerprintOf(m.ClusterID, e.found.Origins, &e.found.State)
	default:
		m.Examined, m.Revision, m.CompactRevision = true, e.found.Revision, new(e.found.State.CompactRevision())
		recordHistory(m, e.found.Origins, &e.found.State)
	}
	return e.found.Unexamined
}

// recordHistory sets what a later save compares. The file only contains the index of the last log
// entry that wrote data. Later entries, such as that of an election, write nothing, so the index that
// the member had applied before the snapshot may be higher.
func recordHistory(m *repository.Manifest, oldest mvccdb.Origins, state *mvccdb.State) {
	m.AppliedIndex = max(m.AppliedIndex, state.ConsistentIndex)
	m.Auth = state.Auth()
	m.Fingerprint = fingerprintOf(m.ClusterID, oldest, state)
}

// checkContent returns an error if the content of a snapshot means that it must not become a
// backup.
func checkContent(m *repository.Manifest, revision int64, damage []*mvccdb.Damage, state *mvccdb.State) error {
	switch {
	case len(damage) > 0:
		return hint.With(fmt.Errorf("%w: the database of member %s is damaged: %w", stream.ErrIncomplete, m.Endpoint, damage[0]),
			"save from another member, then replace the damaged member; if it is the only member, rescue its data directory; see:%s", hint.Topic("recovery"))
	case m.Quorum && revision < m.RevisionBefore:
		return fmt.Errorf("%w: it has revision %d, but %s had served revision %d before", stream.ErrIncomplete, revision, m.Endpoint, m.RevisionBefore)
	case m.ForeignMember(state) != "":
		return hint.With(fmt.Errorf("%w: %s identified itself as member %s, but sent the snapshot of another cluster", stream.ErrIncomplete, m.Endpoint, m.MemberID),
			"this endpoint leads to several clusters; use the endpoints of the members themselves")
	}
	return nil
}
