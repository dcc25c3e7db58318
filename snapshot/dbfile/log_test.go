package dbfile

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// Each word of a log is a record: 5.2 is entry 5 of term 2, s7.2 is a raft
// snapshot up to entry 7 of term 2, and c6 is a state that records entry 6 as
// committed.
func TestTheValidEntriesOfALogAreThoseOfRaft(t *testing.T) {
	need.FirstTier(t)
	for name, tc := range map[string]struct {
		log     string
		applied uint64 // index of the last entry in the database
		term    uint64 // term of this entry
		want    string // valid entries after it, or a part of the error
	}{
		"one after the other":                             {"1.1 2.1 3.2", 0, 0, "1.1 2.1 3.2"},
		"entries that the database lacks":                 {"1.1 2.1 3.2", 2, 1, "3.2"},
		"all entries are in the database":                 {"1.1 2.1", 2, 1, ""},
		"a new leader replaces the end":                   {"1.1 2.1 3.1 4.1 3.2 4.2", 2, 1, "3.2 4.2"},
		"a new leader replaces more entries than it adds": {"1.1 2.1 3.1 4.1 2.2", 1, 1, "2.2"},
		"two new leaders replace the end":                 {"1.1 2.1 3.1 3.2 4.2 2.3 3.3", 1, 1, "2.3 3.3"},
		"with a snapshot of the member itself":            {"1.1 2.1 s2.1 3.1", 2, 1, "3.1"},
		"after a leader's snapshot":                       {"1.1 2.1 s7.2 8.2 9.2", 7, 2, "8.2 9.2"},
		"a leader's snapshot replaces other terms":        {"1.1 2.1 3.1 4.1 s3.2 4.2", 3, 2, "4.2"},
		"a leader's snapshot replaces the end":            {"1.1 2.1 3.1 4.1 s3.2", 3, 2, ""},
		"a snapshot that is not in the database":          {"1.1 2.1 s7.2 8.2", 2, 1, "begins at entry 8"},
		"a log that begins later than the database":       {"5.1 6.1", 2, 1, "begins at entry 5"},
		"a log that ends before the database":             {"1.1 2.1", 3, 1, "ends at entry 2"},
		"a log with another term than the database":       {"1.1 2.2 3.2", 2, 1, "has term 2"},
		"a leader's snapshot replaces a later term":       {"1.1 2.3 s7.2 8.2", 7, 2, "8.2"},
		"a snapshot that the member did not install":      {"1.1 2.1 s4.1 3.1 4.1 5.1", 1, 1, "2.1 3.1 4.1 5.1"},
		"an older snapshot before the first entry":        {"s2.1 5.1 6.1", 4, 1, "5.1 6.1"},
		"a missing entry":                                 {"1.1 2.1 4.1", 1, 1, "entries 3 to 3 are missing"},
		"a missing end that was committed":                {"1.1 2.1 c4", 1, 1, "its end is missing"},
		"entries after the last committed one":            {"1.1 2.1 c2 3.1", 1, 1, "2.1 3.1"},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := readLog(t.Context(), writeLog(t, tc.log))
			if err != nil {
				t.Fatal(err)
			}
			d := &DataDir{File: &File{}, Log: l}
			d.State = stateAt(tc.applied, tc.term)
			l.Applied = tc.applied
			var got []string
			err = d.checkLog()
			if err == nil {
				err = l.Entries(t.Context(), tc.applied, func(e *raftpb.Entry) error {
					got = append(got, fmt.Sprintf("%d.%d", e.GetIndex(), e.GetTerm()))
					return nil
				})
			}
			if err != nil {
				if tc.want == "" || !strings.Contains(err.Error(), tc.want) {
					t.Errorf("%v, want %q", err, tc.want)
				}
				return
			}
			if strings.Join(got, " ") != tc.want || l.Unapplied() != uint64(len(got)) {
				t.Errorf("%q (%d), want %q", got, l.Unapplied(), tc.want)
			}
		})
	}
}

func TestAFileThatEtcdIgnoresIsNoSegment(t *testing.T) {
	t.Parallel()
	dir := writeLog(t, "1.1 2.1")
	if err := os.WriteFile(filepath.Join(dir, "backup.wal"), []byte("something else"), 0o600); err != nil {
		t.Fatal(err)
	}
	if l, err := readLog(t.Context(), dir); err != nil || l.Damage != "" || l.Last != 2 || l.Segments != 1 {
		t.Errorf("got %+v, %v; want one intact segment", l, err)
	}
}

func TestEntriesAfterDamageCountAsCommitted(t *testing.T) {
	t.Parallel()
	l, err := readLog(t.Context(), writeLog(t, "1.1 2.1 5.2 6.2 c6"))
	if err != nil {
		t.Fatal(err)
	}
	if _, known := l.termOf(3); known || l.Damage == "" || (&Candidate{Log: l}).committed() != 6 {
		t.Errorf("got %+v; want entry 6 as committed, and no term for the missing entries", l)
	}
}

// writeLog writes records to a log with etcd's own package, and returns its
// directory.
func writeLog(t *testing.T, records string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "wal")
	metadata, err := proto.Marshal(&etcdserverpb.Metadata{NodeID: proto.Uint64(1), ClusterID: proto.Uint64(2)})
	if err != nil {
		t.Fatal(err)
	}
	w, err := wal.Create(zap.NewNop(), dir, metadata)
	if err != nil {
		t.Fatal(err)
	}
	commit := uint64(1)
	for word := range strings.FieldsSeq(records) {
		var index, term uint64
		switch word[0] {
		case 'c':
			_, _ = fmt.Sscanf(word, "c%d", &commit)
			err = w.Save(&raftpb.HardState{Term: proto.Uint64(1), Vote: proto.Uint64(1), Commit: &commit}, nil)
		case 's':
			_, _ = fmt.Sscanf(word, "s%d.%d", &index, &term)
			err = w.SaveSnapshot(&walpb.Snapshot{Index: &index, Term: &term, ConfState: &raftpb.ConfState{Voters: []uint64{1}}})
		default:
			_, _ = fmt.Sscanf(word, "%d.%d", &index, &term)
			err = w.Save(&raftpb.HardState{Term: &term, Vote: proto.Uint64(1), Commit: &commit},
				[]*raftpb.Entry{{Type: raftpb.EntryNormal.Enum(), Index: &index, Term: &term}})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return dir
}

// FuzzALog checks that a log with any content causes at most an error, never a
// panic.
func FuzzALog(f *testing.F) {
	f.Add([]byte{4, 0, 0, 0, 0, 0, 0, 0x84, 8, 4, 0x10, 0, 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		dir := t.TempDir()
		writeSegment(t, dir, b)
		l, err := readLog(context.Background(), dir)
		if err != nil || l.Damage != "" {
			return
		}
		_ = l.Entries(context.Background(), 0, func(e *raftpb.Entry) error {
			_, err := clusterVersionOf(e)
			return err
		})
	})
}

func stateAt(index, term uint64) *mvccdb.State {
	return &mvccdb.State{ConsistentIndex: index, Term: term}
}

func writeSegment(t *testing.T, dir string, b []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "0000000000000000-0000000000000000.wal"), b, 0o600); err != nil {
		t.Fatal(err)
	}
}
