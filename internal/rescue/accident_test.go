package rescue_test

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/rescue"
	"github.com/etcdkit/etcdkit/internal/testing/need"
	"github.com/etcdkit/etcdkit/internal/testing/reference"
)

var (
	accidents = flag.Int("rescue.accidents", 12, "number of accidents for each of the six clusters of TestLongAccidents")
	keepIn    = flag.String("rescue.keep", "", "folder for the sources of each accident that fails")
)

func TestLongAccidents(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	v35, v36, v37 := reference.Path(t, reference.Etcd35), reference.Path(t, reference.Etcd36), reference.Path(t, reference.Etcd37)
	counts := map[string]int{}
	for _, k := range []kind{
		{name: "3.5 one", etcd: v35, members: 1},
		{name: "3.6 one", etcd: v36, members: 1, auth: true},
		{name: "3.7 one", etcd: v37, members: 1},
		{name: "3.5 three", etcd: v35, members: 3, auth: true},
		{name: "3.6 three", etcd: v36, members: 3},
		{name: "3.7 three", etcd: v37, members: 3},
	} {
		t.Run(k.name, func(t *testing.T) {
			f := newFilm(t, k, *firstSeed)
			for seed := *firstSeed; seed < *firstSeed+*accidents; seed++ {
				t.Run(fmt.Sprint(seed), func(t *testing.T) { f.haveAccident(t, seed, counts) })
			}
		})
	}
	for _, row := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("TABLE %s|%d", row, counts[row])
	}
}

// copyDirectory reads one file after the other from its beginning to its end, while the member goes through frames.
func copyDirectory(r *rand.Rand, frames []image) image {
	names := slices.Sorted(maps.Keys(frames[0]))
	if r.IntN(3) == 0 {
		slices.Reverse(names)
	}
	return copyExtents(frames, extentsOf(frames[len(frames)-1], names))
}

// copyImage reads the extents of all files in the order in which they happen to lie on the disk.
func copyImage(r *rand.Rand, frames []image) image {
	all := extentsOf(frames[len(frames)-1], slices.Sorted(maps.Keys(frames[r.IntN(len(frames))])))
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return copyExtents(frames, all)
}

type extent struct {
	name       string
	first, end int
}

func extentsOf(m image, names []string) (all []extent) {
	const size = 16 // blocks
	for _, name := range names {
		for i, n := 0, len(m[name].all); i < n; i += size {
			all = append(all, extent{name, i, min(i+size, n)})
		}
	}
	return all
}

func copyExtents(frames []image, extents []extent) image {
	last, copied := frames[len(frames)-1], image{}
	for n, e := range extents {
		if _, isBegun := copied[e.name]; !isBegun {
			copied[e.name] = blocks{last[e.name].size, slices.Clone(last[e.name].all)}
		}
		for i := e.first; i < e.end; i++ {
			copied[e.name].all[i] = frames[n*len(frames)/len(extents)][e.name].at(i)
		}
	}
	return copied
}

// dropBlocks is a disk that has confirmed writes, and lost 3 to 50 % of them. Such a block has an earlier content.
func dropBlocks(r *rand.Rand, frames []image) image {
	last, left, share := frames[len(frames)-1], image{}, []int{3, 10, 25, 50}[r.IntN(4)]
	for _, name := range slices.Sorted(maps.Keys(last)) {
		left[name] = blocks{last[name].size, slices.Clone(last[name].all)}
		for i := range left[name].all {
			if r.IntN(100) < share {
				left[name].all[i] = frames[r.IntN(2)*r.IntN(len(frames))][name].at(i)
			}
		}
	}
	return left
}

func (f *film) haveAccident(t *testing.T, seed int, counts map[string]int) {
	r, dir := rand.New(rand.NewPCG(uint64(seed), uint64(short(f.name)[1]))), t.TempDir()
	name := []string{"slow copy of the directory", "slow copy of the disk", "dropped blocks"}[seed%3]
	happen := []func(*rand.Rand, []image) image{copyDirectory, copyImage, dropBlocks}[seed%3]
	isStarted, hasBackup := seed/3%2 == 1, seed/6%2 == 1
	end := 20 + r.IntN(len(f.frames)-20)
	var paths []string
	for member := range f.members {
		var frames []image
		for _, each := range f.frames[end-1-r.IntN(19) : end+1] {
			frames = append(frames, each.images[member])
		}
		paths = append(paths, happen(r, frames).write(filepath.Join(dir, fmt.Sprint("m", member))))
		if isStarted {
			f.tryToStart(t, member, paths[member])
		}
	}
	if hasBackup {
		paths = append(paths, filepath.Join(dir, "backup.db"))
		check(os.WriteFile(paths[f.members], [][]byte{f.old, f.recent, f.recent}[r.IntN(3)], 0o600))
	}
	defer func() {
		if t.Failed() && *keepIn != "" {
			check(os.Rename(dir, filepath.Join(*keepIn, strings.ReplaceAll(t.Name(), "/", "-"))))
		}
	}()
	j := judge{film: f, t: t, end: f.frames[end].revision, counts: counts, boots: seed%7 == 0 && !*noBoot}
	report := j.rescue(rescue.Options{}, paths...)
	counts[fmt.Sprintf("%s|%d members|started %t|backup %t|%s", name, f.members, isStarted, hasBackup, report.Result)]++
	j.boots = false
	if report.HasNewer {
		j.rescue(rescue.Options{Newest: true}, paths...)
	}
	if len(paths) > 1 && seed%5 < 2 {
		slices.Reverse(paths)
		j.counts = map[string]int{}
		if other := j.rescue(rescue.Options{}, paths...); other.Result != report.Result || other.Revision != report.Revision || other.Keys != report.Keys {
			t.Errorf("%s at revision %d, but %s at revision %d in the reverse order", report.Result, report.Revision, other.Result, other.Revision)
		}
	}
}

// tryToStart runs etcd until it fails, has applied its WAL, or hangs. Any moment of its end is a possible accident.
func (f *film) tryToStart(t *testing.T, member int, dataDir string) {
	flags := append(f.memberFlags(member), "--data-dir", dataDir, "--backend-batch-interval", "5ms", "--heartbeat-interval", "10", "--election-timeout", "50")
	p := startEtcd(t, f.etcd, t.TempDir(), f.clients[member], f.peers[member], flags)
	defer p.Kill()
	hasRun := regexp.MustCompile(`starting a new election|became leader`)
	for rounds := 100; rounds > 0; rounds-- {
		select {
		case <-p.Done():
			return
		case <-time.After(50 * time.Millisecond):
		}
		if hasRun.MatchString(p.Log()) {
			rounds = min(rounds, 3)
		}
	}
}

// judge compares results with the ledger. It reads files without the code that is tested.
type judge struct {
	*film
	t      *testing.T
	end    int64 // the last revision before the accident
	counts map[string]int
	boots  bool // upstream's etcd reads the result, and not only bbolt
}

func (j judge) rescue(opts rescue.Options, paths ...string) rescue.Report {
	var sources []rescue.Source
	for _, path := range paths {
		sources = append(sources, rescue.Source{Path: path})
	}
	opts.Scratch = j.t.TempDir()
	r, err := rescue.Run(j.t.Context(), sources, opts)
	if err != nil || r.Result == rescue.Nothing {
		j.t.Fatalf("nothing was rescued: %v", err)
	}
	snapshot := filepath.Join(opts.Scratch, "rescued.db")
	check(os.Rename(r.Path(), snapshot))
	check(r.Close())
	got := state{revision: r.Revision, keys: keysIn(snapshot)}
	if j.boots {
		served := boot(j.t, j.etcd, snapshot)
		got.revision, got.keys = served.revision, served.keys
	}
	readable, traced := j.traces(paths)
	switch untrue := got.difference(j.stateAt(r.Revision)); {
	case r.Result == rescue.Partial:
		j.checkPartial(r.Report, got, readable)
	case untrue != "":
		j.t.Errorf("UNTRUE: %s: %s", r.Result, untrue)
	case r.Result == rescue.Complete && traced > r.Revision:
		j.t.Errorf("UNTRUE: complete at revision %d, but revision %d has left a trace", r.Revision, traced)
	}
	if j.t.Failed() {
		j.t.Logf("%s at revision %d of %d from %s; lost %v, entries %v; not used %q", r.Result, r.Revision, j.end, filepath.Base(r.From), r.LostRevisions, r.LostEntries, r.Unused)
	}
	return r.Report
}

// checkPartial requires each readable key, and that the report names each wrong key or its lost revision.
func (j judge) checkPartial(r rescue.Report, got state, readable map[change]bool) {
	for key, want := range j.stateAt(j.end).keys {
		if !readable[change{key, want.ModRevision}] {
			continue
		}
		j.counts["partial: readable keys"]++
		if bytes.Equal(got.keys[key].GetValue(), want.Value) {
			j.counts["partial: readable keys that were kept"]++
		} else {
			j.t.Errorf("UNTRUE: %s is readable at revision %d, but the result has revision %d", key, want.ModRevision, got.keys[key].GetModRevision())
		}
	}
	last := map[string]*mvccpb.KeyValue{}
	for key := range got.keys {
		last[key] = nil
	}
	for _, e := range j.ledger {
		if e.Kv.ModRevision <= j.end {
			last[string(e.Kv.Key)] = e.Kv
		}
	}
	j.counts["partial: results"]++
	j.counts["partial: listed keys"] += len(r.Losses)
	for key, want := range last {
		at := uint64(want.GetModRevision())
		switch {
		case bytes.Equal(got.keys[key].GetValue(), want.GetValue()), at > uint64(r.Revision):
		case slices.ContainsFunc(r.Losses, func(l rescue.Loss) bool { return l.Key == key }):
			j.counts["partial: wrong keys that are listed"]++
		case slices.ContainsFunc(r.LostRevisions, func(lost rescue.Range) bool { return lost.First <= at && at <= lost.Last }):
			j.counts["partial: wrong keys in lost revisions"]++
		case want.GetVersion() == 0:
			j.t.Errorf("%s is back from its deletion at revision %d with revision %d, and the report names neither", key, at, got.keys[key].GetModRevision())
		default: // a torn value without another copy, or an unreadable record that has left no gap
			j.counts["partial: other wrong keys"]++
			j.t.Logf("%s has revision %d instead of %d, or a torn value; lost %v", key, got.keys[key].GetModRevision(), at, r.LostRevisions)
		}
	}
}

type change struct {
	key      string
	revision int64
}

// traces returns the changes of the ledger that are on a page of a source, and the last revision with any trace.
func (j judge) traces(paths []string) (readable map[change]bool, last int64) {
	readable, values := map[change]bool{}, map[change][]byte{}
	for _, e := range j.ledger {
		values[change{string(e.Kv.Key), e.Kv.ModRevision}] = e.Kv.Value
	}
	for _, path := range paths {
		files := imageOf(path)
		db, err := os.ReadFile(path)
		if err != nil {
			db = files[filepath.Join("snap", "db")].bytes()
		}
		eachStored(db, func(c change, value []byte) {
			if want, isTrue := values[c]; isTrue && bytes.Equal(value, want) {
				readable[c], last = true, max(last, c.revision)
			}
		})
		for name, b := range files {
			wal := b.bytes()
			for _, e := range slices.Backward(j.ledger) {
				at := e.Kv.ModRevision - 1 // the record of the last value may be incomplete
				if strings.HasSuffix(name, ".wal") && at > last && at < j.end && e.Type == clientv3.EventTypePut && len(e.Kv.Value) > 50 && bytes.Contains(wal, e.Kv.Value) {
					last = at
				}
			}
		}
	}
	return readable, last
}

// eachStored visits the records of every leaf that no other page has overwritten up to their end.
func eachStored(db []byte, visit func(change, []byte)) {
	begins := func(at int) bool { return order.Uint64(db[at:]) == uint64(at/pageSize) }
	for at := 2 * pageSize; at+pageSize <= len(db); at += pageSize {
		if !begins(at) || db[at+8] != 2 {
			continue
		}
		limit := at + pageSize
		for limit+pageSize <= len(db) && !begins(limit) {
			limit += pageSize
		}
		for i := range int(order.Uint16(db[at+10:])) {
			e := at + 16 + 16*i
			key := e + int(order.Uint32(db[e+4:]))
			value := key + int(order.Uint32(db[e+8:]))
			end, kv := value+int(order.Uint32(db[e+12:])), new(mvccpb.KeyValue)
			if end <= limit && value-key >= 17 && proto.Unmarshal(db[value:end], kv) == nil {
				visit(change{string(kv.Key), int64(binary.BigEndian.Uint64(db[key:]))}, kv.Value)
			}
		}
	}
}

// keysIn reads a snapshot with bbolt.
func keysIn(snapshot string) map[string]*mvccpb.KeyValue {
	db, keys := must(bolt.Open(snapshot, 0o600, &bolt.Options{ReadOnly: true})), map[string]*mvccpb.KeyValue{}
	defer db.Close()
	check(db.View(func(tx *bolt.Tx) error {
		return tx.Bucket([]byte("key")).ForEach(func(revision, value []byte) error {
			kv := new(mvccpb.KeyValue)
			err := proto.Unmarshal(value, kv)
			keys[string(kv.Key)] = kv
			if len(revision) > 17 {
				delete(keys, string(kv.Key))
			}
			return err
		})
	}))
	return keys
}
