package rescue_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unique"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/internal/testing/process"
)

// film is the disks of a real cluster at many moments, and the ledger of a watch. Its members have raft snapshots,
// and the first segment of their WALs is purged. An accident mixes the blocks of several frames.
type film struct {
	*cluster
	frames   []frame
	ledger   []*clientv3.Event
	old      []byte // a backup that the WAL does not reach
	recent   []byte // one that it reaches
	watch    clientv3.WatchChan
	now      map[string]*mvccpb.KeyValue
	revision int64
}

type frame struct {
	revision int64
	images   []image // of each member
}

// image contains the files below the folder member.
type image map[string]blocks

// blocks is a file. Equal blocks share their memory, and those at its end may be left out if they are zeros.
type blocks struct {
	size int64
	all  []unique.Handle[string]
}

var zeroBlock = unique.Make(string(make([]byte, pageSize)))

func (b blocks) at(i int) unique.Handle[string] {
	if i < len(b.all) {
		return b.all[i]
	}
	return zeroBlock
}

func (b blocks) bytes() []byte {
	all := make([]byte, 0, len(b.all)*pageSize)
	for _, block := range b.all {
		all = append(all, block.Value()...)
	}
	return all
}

func imageOf(dataDir string) image {
	const unused = 256 // so many blocks of zeros end a file
	m := image{}
	for _, pattern := range []string{"snap/db", "snap/*.snap", "wal/*.wal"} {
		for _, path := range must(filepath.Glob(filepath.Join(dataDir, "member", pattern))) {
			f, err := os.Open(path)
			if err != nil { // purged meanwhile
				continue
			}
			b, piece := blocks{size: must(f.Stat()).Size()}, make([]byte, unused*pageSize)
			for filepath.Base(path) != firstSegment {
				n, _ := io.ReadFull(f, piece)
				if bytes.Count(piece[:n], []byte{0}) == n {
					m[filepath.Join(filepath.Dir(pattern), filepath.Base(path))] = b
					break
				}
				for block := range slices.Chunk(piece[:n], pageSize) {
					b.all = append(b.all, unique.Make(string(block)))
				}
			}
			check(f.Close())
		}
	}
	return m
}

func (m image) write(dataDir string) string {
	for name, b := range m {
		path := filepath.Join(dataDir, "member", name)
		check(os.MkdirAll(filepath.Dir(path), 0o700))
		check(os.WriteFile(path, b.bytes(), 0o600))
		check(os.Truncate(path, b.size))
	}
	return dataDir
}

// newCluster starts an empty cluster with a ledger.
func newCluster(t *testing.T, k kind, seed int) *film {
	c := &cluster{kind: k, t: t, dir: t.TempDir(), random: rand.New(rand.NewPCG(uint64(seed), uint64(short(k.name)[0])))}
	c.running, c.root = make([]*process.Process, k.members), make([]*clientv3.Client, k.members)
	for range k.members {
		c.clients, c.peers = append(c.clients, etcdtest.ReservePort(t)), append(c.peers, "http://"+etcdtest.ReservePort(t))
	}
	for i := range k.members {
		c.start(i)
	}
	c.connectAll()
	if k.auth {
		c.record(true)
		c.enableAuth(t.Context())
	}
	return &film{cluster: c, now: map[string]*mvccpb.KeyValue{}, revision: 1, watch: c.root[0].Watch(t.Context(), "/", clientv3.WithPrefix(), clientv3.WithRev(2))}
}

func newFilm(t *testing.T, k kind, seed int) *film {
	f := newCluster(t, k, seed)
	f.age(500)
	for range 80 {
		f.write(1 + f.random.IntN(10))
		f.shoot()
	}
	f.stop()
	return f
}

// age writes, takes the backups, and fills the first segment of the WAL.
func (f *film) age(requests int) {
	f.write(requests)
	f.old = f.backup()
	f.write(requests / 2)
	never, large := clientv3.Compare(clientv3.Version("/never"), "=", 1), clientv3.OpPut("/never", strings.Repeat("x", 1_400_000))
	for len(must(filepath.Glob(filepath.Join(f.dataDir(0), "member", "wal", "*.wal")))) < 2 {
		must(f.root[0].Txn(f.t.Context()).If(never).Then(large).Commit())
	}
	f.write(100)
	f.recent = f.backup()
	f.write(50)
}

func (f *film) backup() []byte { return must(io.ReadAll(must(f.root[0].Snapshot(f.t.Context())))) }

// shoot adds a frame.
func (f *film) shoot() frame {
	var now frame
	for i, client := range f.root {
		f.await(must(client.Get(f.t.Context(), "/")).Header.Revision) // the member has applied everything
		now.images = append(now.images, imageOf(f.dataDir(i)))
	}
	now.revision = f.revision
	f.frames = append(f.frames, now)
	return now
}

// await completes the ledger up to a revision.
func (f *film) await(revision int64) {
	for f.revision < revision {
		response, isOpen := <-f.watch
		if !isOpen || response.Err() != nil {
			f.t.Fatalf("the watch has ended: %v", response.Err())
		}
		for _, e := range response.Events {
			f.ledger, f.revision = append(f.ledger, e), e.Kv.ModRevision
			applyEvent(f.now, e)
		}
	}
}

func applyEvent(keys map[string]*mvccpb.KeyValue, e *clientv3.Event) {
	keys[string(e.Kv.Key)] = e.Kv
	if e.Type == clientv3.EventTypeDelete {
		delete(keys, string(e.Kv.Key))
	}
}

// stateAt returns the keys of the ledger at a revision.
func (f *film) stateAt(revision int64) state {
	s := state{revision: revision, keys: map[string]*mvccpb.KeyValue{}}
	for _, e := range f.ledger {
		if e.Kv.ModRevision <= revision {
			applyEvent(s.keys, e)
		}
	}
	return s
}

// write sends requests like those of Kubernetes, with frequent compactions.
func (f *film) write(requests int) {
	for range requests {
		f.await(f.send(f.t.Context()))
	}
}

// send sends a request, which may fail, and returns the revision after it.
func (f *film) send(ctx context.Context) int64 {
	r, client := f.random, f.root[0]
	key := fmt.Sprintf("/registry/%s/ns-%d/o-%d", []string{"pods", "configmaps", "secrets"}[r.IntN(3)], r.IntN(3), r.IntN(100))
	n := r.IntN(100)
	switch {
	case n < 15:
		key = fmt.Sprint("/registry/leases/kube-node-lease/n-", r.IntN(8))
	case n < 40 && len(f.now) > 0:
		key = slices.Sorted(maps.Keys(f.now))[r.IntN(len(f.now))]
	}
	noise := make([]byte, 50+r.IntN(900))
	if r.IntN(12) == 0 {
		noise = make([]byte, 2000+r.IntN(7000))
	}
	for i := range noise {
		noise[i] = byte(r.Uint32())
	}
	value, expected := base64.URLEncoding.EncodeToString(noise), f.now[key].GetModRevision()
	if r.IntN(10) == 0 { // an outdated view
		expected = f.stateAt(expected - 1).keys[key].GetModRevision()
	}
	op := clientv3.OpPut(key, value)
	switch {
	case n >= 30 && n < 40:
		op = clientv3.OpDelete(key)
	case n < 80:
	case n < 83:
		return must(client.Txn(ctx).Then(op, clientv3.OpPut(key+"-b", value[:20])).Commit()).Header.Revision
	case n < 87 || len(f.leases) == 0:
		f.leases = append(f.leases, must(client.Grant(ctx, 36000)).ID)
		return 0
	case n < 95:
		key, expected = "/registry/events/ns-0/e-"+value[:8], 0
		op = clientv3.OpPut(key, value, clientv3.WithLease(f.leases[len(f.leases)-1]))
	case n < 97:
		oldest := f.leases[0]
		f.leases = f.leases[1:]
		return must(client.Revoke(ctx, oldest)).Header.Revision
	default:
		_, _ = client.Compact(ctx, max(1, f.revision-int64(r.IntN(2)*r.IntN(30))), clientv3.WithCompactPhysical()) // it may be compacted already
		return 0
	}
	return must(client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", expected)).Then(op).Else(clientv3.OpGet(key)).Commit()).Header.Revision
}
