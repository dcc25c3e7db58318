package repository

import (
	"errors"
	"testing"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
)

// A manifest belongs to a file if everything agrees that both of them say.
func TestWhatAManifestAndItsFileMustShare(t *testing.T) {
	t.Parallel()
	inRange := func(revision int64) func(*Manifest, *mvccdb.Report) { // the backup was not examined
		return func(m *Manifest, found *mvccdb.Report) {
			m.Revision, m.RevisionBefore, m.RevisionAfter, m.HashKV, found.Revision = 0, 8, 12, nil, revision
		}
	}
	for name, tc := range map[string]struct {
		change func(m *Manifest, found *mvccdb.Report)
		agrees bool
	}{
		"all of it":                        {func(*Manifest, *mvccdb.Report) {}, true},
		"an earlier revision":              {func(_ *Manifest, found *mvccdb.Report) { found.Revision-- }, false},
		"a later revision":                 {func(_ *Manifest, found *mvccdb.Report) { found.Revision++ }, false},
		"the first possible revision":      {inRange(8), true},
		"the last possible revision":       {inRange(12), true},
		"a revision before the save":       {inRange(7), false},
		"a revision after the save":        {inRange(13), false},
		"another number of keys":           {func(_ *Manifest, found *mvccdb.Report) { found.LiveKeys++ }, false},
		"another hash":                     {func(_ *Manifest, found *mvccdb.Report) { found.HashKV.Hash++ }, false},
		"a hash of another revision":       {func(m *Manifest, found *mvccdb.Report) { m.HashRevision--; found.HashKV.Hash++ }, true},
		"the number of keys is not known":  {func(m *Manifest, found *mvccdb.Report) { m.Keys = nil; found.LiveKeys++ }, true},
		"the hash is not known":            {func(m *Manifest, found *mvccdb.Report) { m.HashKV = nil; found.HashKV.Hash++ }, true},
		"a member of another cluster":      {func(m *Manifest, _ *mvccdb.Report) { m.MemberID = "0000000000000003" }, false},
		"the file has no list of members":  {func(_ *Manifest, found *mvccdb.Report) { found.State.Members = nil }, true},
		"the second member of the cluster": {func(m *Manifest, _ *mvccdb.Report) { m.MemberID = "0000000000000002" }, true},
	} {
		keys, hash := int64(3), uint32(7)
		m := &Manifest{Revision: 10, Keys: &keys, HashKV: &hash, HashRevision: 10, MemberID: "0000000000000001"}
		found := &mvccdb.Report{Revision: 10, LiveKeys: 3, HashKV: mvccdb.HashKV{Hash: 7}, State: mvccdb.State{Members: []mvccdb.Member{{ID: 1}, {ID: 2}}}}
		tc.change(m, found)
		if err := m.Agrees(found); (err == nil) != tc.agrees || (err != nil && !errors.Is(err, stream.ErrIncomplete)) {
			t.Errorf("%s: got %v, want that it agrees: %t", name, err, tc.agrees)
		}
	}
	if err := (*Manifest)(nil).Agrees(&mvccdb.Report{Revision: 10}); err != nil {
		t.Errorf("without a manifest: %v", err)
	}
}
