package wal_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	etcdwal "go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
)

const segmentName = "0000000000000000-0000000000000000.wal"

func dataOf(index, term uint64) []byte {
	return fmt.Appendf(nil, "entry %d of term %d %s", index, term, strings.Repeat("x", int(index)*int(index)*14))
}

// written returns a segment that etcd has written. Term 3 replaces the entries 5 and 6, and ends at entry 8.
func written(t testing.TB) []byte {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "wal")
	metadata, _ := proto.Marshal(&pb.Metadata{NodeID: new(uint64(7)), ClusterID: new(uint64(9))})
	w, err := etcdwal.Create(zap.NewNop(), dir, metadata)
	if err != nil {
		t.Fatal(err)
	}
	w.SetUnsafeNoFsync()
	for _, at := range [][2]uint64{{1, 2}, {2, 2}, {3, 2}, {4, 2}, {5, 2}, {6, 2}, {5, 3}, {6, 3}, {7, 3}, {8, 3}} {
		e := wal.Position{Index: at[0], Term: at[1]}
		state := &raftpb.HardState{Term: new(e.Term), Vote: new(uint64(7)), Commit: new(min(e.Index-1, e.Term+2))}
		if e.Index == 8 {
			state = nil
		}
		if err := w.Save(state, []*raftpb.Entry{{Index: new(e.Index), Term: new(e.Term), Data: dataOf(e.Index, e.Term)}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(filepath.Join(dir, segmentName))
	if err != nil {
		t.Fatal(err)
	}
	return b[:8192]
}

// read fails the test if the log has an entry that was never written.
func read(t *testing.T, dir string, segment []byte) *wal.Log {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, segmentName), segment, 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := wal.Read(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, e := range l.Entries {
		if loaded, err := e.Load(); err != nil || !bytes.Equal(loaded.GetData(), dataOf(e.Index, e.Term)) {
			t.Fatalf("entry %v was never written (%v)", e.Position, err)
		}
	}
	return l
}

func TestALaterLeaderReplacesEntries(t *testing.T) {
	t.Parallel()
	l := read(t, t.TempDir(), written(t))
	var replaced []uint64
	for _, e := range l.Entries {
		if e.Replaced {
			replaced = append(replaced, e.Index)
		}
	}
	if !slices.Equal(replaced, []uint64{5, 6}) || l.Last != (wal.Position{Index: 8, Term: 3}) || l.Parents[3] != (wal.Position{Index: 4, Term: 2}) || len(l.Faults) > 0 || l.MemberID != 7 {
		t.Errorf("replaced %v in %+v", replaced, l)
	}
}

func TestAChangedBitHidesNoEntryUnnoticed(t *testing.T) {
	t.Parallel()
	good, dir := written(t), t.TempDir()
	for at := range bytes.TrimRight(good, "\x00") {
		if good[at] == 'x' && at%64 > 0 {
			continue
		}
		bad := bytes.Clone(good)
		bad[at] ^= 1 << (at / 8 % 8)
		l := read(t, dir, bad)
		if len(l.Entries) < 8 || (len(l.Entries) < 10 && len(l.Faults) == 0) || l.Last.Index+uint64(l.Hidden) < 8 {
			t.Errorf("byte %d: %d entries up to %d, %d hidden, torn %t, faults %v", at, len(l.Entries), l.Last.Index, l.Hidden, l.Torn, l.Faults)
		}
	}
}

func TestOnlyAnUnfinishedWriteIsTorn(t *testing.T) {
	t.Parallel()
	good := written(t)
	lastSector := len(bytes.TrimRight(good, "\x00")) / 512 * 512
	if l := read(t, t.TempDir(), slices.Concat(good[:lastSector], make([]byte, 4096))); !l.Torn || len(l.Faults) > 0 || l.Last.Index != 7 {
		t.Errorf("without its last sector: %+v, want a torn record", l)
	}
	if l := read(t, t.TempDir(), good[:lastSector]); l.Torn || l.Hidden != wal.Uncounted {
		t.Errorf("cut short: %+v, want an unknown end", l)
	}
}

func FuzzRead(f *testing.F) {
	good, dir := written(f), f.TempDir()
	f.Add(uint16(0), uint16(len(good)), []byte{1})
	f.Add(uint16(96), uint16(900), good[512:1024])
	f.Fuzz(func(t *testing.T, at, size uint16, with []byte) {
		bad := bytes.Clone(good)
		copy(bad[int(at)%len(bad):], with)
		read(t, dir, bad[:min(int(size), len(bad))])
	})
}
