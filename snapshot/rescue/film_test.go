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

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/process"
)

// film is the disks of a real cluster at many moments, and the ledger of a watch. Its members have raft snapshots.
// An accident damages a frame, or mixes the blocks of several frames.
type film struct {
	*cluster
	frames   []frame          // a few requests apart
	stills   map[string]frame // special moments
	ledger   []*clientv3.Event
	entries  map[int64]uint64 // the index of the entry that has made a revision
	leaseLog []leaseSet
	saved    []savedBackup
	old      []byte // a backup that the WAL does not reach
	recent   []byte // one that it reaches

	isPurged    bool // new frames lack the first segment of the WAL
	watch       clientv3.WatchChan
	now         map[string]*mvccpb.KeyValue
	revision    int64
	masterLease clientv3.LeaseID
}

type frame struct {
	revision int64
	images   []image // of each member
	saved    int     // so many backups of the film are older
}

// leaseSet is the leases after a grant or a revocation.
type leaseSet struct {
	Revision int64
	IDs      []clientv3.LeaseID // sorted
}

type savedBackup struct {
	Name         string
	Bytes        []byte
	IsReached    bool // the WAL of each later frame has every write since
	MayBeRefused bool // it is from before a restore, so the rescue need not take anything from it
}

// newCluster starts an empty cluster with a ledger.
func newCluster(t *testing.T, k kind, seed int) *film {
	c := &cluster{kind: k, t: t, dir: t.TempDir(), random: rand.New(rand.NewPCG(uint64(seed), uint64(short(k.name)[0])))}
	if k.members > 1 {
		c.flags = calmTimers
	}
	c.running, c.root = make([]*process.Process, k.members), make([]*clientv3.Client, k.members)
	for range k.members {
		c.clients, c.peers = append(c.clients, porttest.Reserve(t)), append(c.peers, "http://"+porttest.Reserve(t))
	}
	for i := range k.members {
		c.start(i)
	}
	c.connectAll()
	if k.auth {
		c.record(true)
		c.enableAuth(t.Context())
	}
	return &film{
		cluster: c, stills: map[string]frame{}, entries: map[int64]uint64{}, now: map[string]*mvccpb.KeyValue{},
		revision: 1, watch: c.watchAfter(0, 1),
	}
}

func (c *cluster) watchAfter(member int, revision int64) clientv3.WatchChan {
	return c.root[member].Watch(c.t.Context(), "/", clientv3.WithPrefix(), clientv3.WithRev(revision+1))
}

// age writes, takes the backups, and fills the first segment of the WAL.
func (f *film) age(requests int) {
	f.write(requests)
	f.old = f.backup()
	f.write(requests / 2)
	f.fillSegment()
	f.write(100)
	f.recent = f.backup()
	f.write(50)
}

// fillSegment sends large requests that change nothing, until each member has begun the second segment of its WAL.
func (f *film) fillSegment() {
	for member := range f.members {
		for len(must(filepath.Glob(filepath.Join(f.dataDir(member), "member", "wal", "*.wal")))(f.t)) < 2 {
			f.sendInVain(1_400_000)
			repeatAfterTimeout(f.t, func() error { // until the member has logged it
				_, err := f.root[member].Get(f.t.Context(), "/")
				return err
			})
		}
	}
	f.isPurged = true
}

// sendInVain adds an entry that changes nothing.
func (f *film) sendInVain(size int) {
	never := clientv3.Compare(clientv3.Version("/never"), "=", 1)
	repeatAfterTimeout(f.t, func() error {
		_, err := f.root[0].Txn(f.t.Context()).If(never).Then(clientv3.OpPut("/never", strings.Repeat("x", size))).Commit()
		return err
	})
}

// repeatAfterTimeout is for requests that change nothing. On a busy machine, large entries can cost a cluster its leader.
func repeatAfterTimeout(t *testing.T, request func() error) {
	const tries = 10
	err := request()
	for i := 1; i < tries && err != nil && strings.Contains(err.Error(), "request timed out"); i++ {
		err = request()
	}
	check(t, err)
}

func (f *film) backup() []byte {
	return must(io.ReadAll(must(f.root[0].Snapshot(f.t.Context()))(f.t)))(f.t)
}

// shoot adds a frame.
func (f *film) shoot() frame {
	f.frames = append(f.frames, f.look())
	return f.frames[len(f.frames)-1]
}

// look returns the present frame.
func (f *film) look() frame {
	f.await(must(f.root[0].Get(f.t.Context(), "/"))(f.t).Header.Revision)
	now := frame{revision: f.revision, saved: len(f.saved)}
	for member, client := range f.root {
		must(client.Get(f.t.Context(), "/"))(f.t) // the member has applied everything
		now.images = append(now.images, f.steadyImage(member))
	}
	return now
}

// steadyImage reads the files of a member until its database has not changed meanwhile, so a kill could leave them.
func (f *film) steadyImage(member int) image {
	var purged []string
	if f.isPurged {
		purged = []string{firstSegment}
	}
	for {
		m := imageOf(f.t, f.dataDir(member), purged...)
		if bytes.HasPrefix(must(os.ReadFile(filepath.Join(f.dataDir(member), "member", database)))(f.t), m[database].bytes()) {
			return m
		}
	}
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

// hadLeases reports whether the cluster had exactly these leases at some time during a revision. It may have had
// further ones for which mayLack holds.
func (f *film) hadLeases(revision int64, ids []clientv3.LeaseID, mayLack func(clientv3.LeaseID) bool) bool {
	areThese := func(had []clientv3.LeaseID) bool {
		return slices.Equal(ids, slices.DeleteFunc(slices.Clone(had), func(id clientv3.LeaseID) bool { return !slices.Contains(ids, id) && mayLack(id) }))
	}
	var before []clientv3.LeaseID
	for _, set := range f.leaseLog {
		if set.Revision < revision {
			before = set.IDs
		} else if set.Revision == revision && areThese(set.IDs) {
			return true
		}
	}
	return areThese(before)
}

// write sends requests like those of Kubernetes, with frequent compactions.
func (f *film) write(requests int) {
	for range requests {
		f.send(f.t.Context())
	}
}

// send sends a request, which may fail.
func (f *film) send(ctx context.Context) {
	r, client := f.random, f.root[0]
	key := fmt.Sprintf("/registry/%s/ns-%d/o-%d", []string{"pods", "configmaps", "secrets", "rolebindings"}[r.IntN(4)], r.IntN(3), r.IntN(75))
	n := r.IntN(100)
	switch {
	case n < 15:
		key = fmt.Sprint("/registry/leases/kube-node-lease/n-", r.IntN(8))
	case n < 40 && len(f.now) > 0:
		key = slices.Sorted(maps.Keys(f.now))[r.IntN(len(f.now))]
	}
	value := f.newValue()
	put := clientv3.OpPut(key, value)
	switch {
	case n >= 30 && n < 40:
		f.sendGuarded(ctx, clientv3.OpDelete(key))
	case n < 75:
		f.sendGuarded(ctx, put)
	case n < 78:
		f.renewMasterLease(ctx)
	case n < 79:
		f.note(must(client.Delete(ctx, key[:len(key)-1], clientv3.WithPrefix()))(f.t).Header)
	case n < 80:
		isNew := []clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(key), "=", 0)}
		f.note(must(client.Txn(ctx).Then(clientv3.OpTxn(isNew, []clientv3.Op{put}, []clientv3.Op{clientv3.OpDelete(key + "-b")})).Commit())(f.t).Header)
	case n < 83:
		f.note(must(client.Txn(ctx).Then(put, clientv3.OpPut(key+"-b", value[:20])).Commit())(f.t).Header)
	case n < 87 || len(f.leases) == 0:
		f.leases = append(f.leases, f.grant(ctx))
	case n < 95:
		f.sendGuarded(ctx, clientv3.OpPut("/registry/events/ns-0/e-"+value[:8], value, clientv3.WithLease(f.leases[len(f.leases)-1])))
	case n < 97:
		f.revoke(ctx, f.leases[0])
		f.leases = f.leases[1:]
	default:
		_, _ = client.Compact(ctx, max(1, f.revision-int64(r.IntN(2)*r.IntN(30))), clientv3.WithCompactPhysical()) // it may be compacted already
	}
}

// churn rewrites and deletes a few keys again and again. The compactions leave few records of these requests, so
// little but the WAL shows which revision each one has made.
func (f *film) churn(requests int) {
	ctx, r := f.t.Context(), f.random
	for i := 1; i <= requests; i++ {
		key := fmt.Sprintf("/registry/secrets/ns-%d/o-%d", r.IntN(3), r.IntN(25))
		switch n := r.IntN(100); {
		case n < 8:
			f.renewMasterLease(ctx)
		case n < 18:
			f.sendGuarded(ctx, clientv3.OpPut(fmt.Sprint("/registry/events/ns-1/e-", r.Uint32()), f.newValue()))
		case n < 54:
			f.sendGuarded(ctx, clientv3.OpPut(fmt.Sprint("/registry/leases/kube-node-lease/n-", r.IntN(8)), f.newValue()[:60]))
		case n < 66 && f.now[key] != nil:
			f.sendGuarded(ctx, clientv3.OpDelete(key))
		default:
			f.sendGuarded(ctx, clientv3.OpPut(key, f.newValue()))
		}
		if i%200 == 0 {
			must(f.root[0].Compact(ctx, f.revision-20, clientv3.WithCompactPhysical()))(f.t)
		}
	}
}

// newValue returns a value that no other request has. Some values need several pages.
func (f *film) newValue() string {
	noise := make([]byte, 50+f.random.IntN(900))
	if f.random.IntN(12) == 0 {
		noise = make([]byte, 2000+f.random.IntN(7000))
	}
	for i := range noise {
		noise[i] = byte(f.random.Uint32())
	}
	return base64.URLEncoding.EncodeToString(noise)
}

// sendGuarded sends a transaction that compares the revision of its key. One in ten has an outdated view of the key.
func (f *film) sendGuarded(ctx context.Context, op clientv3.Op) {
	key := string(op.KeyBytes())
	expected := f.now[key].GetModRevision()
	if f.random.IntN(10) == 0 {
		expected = f.stateAt(expected - 1).keys[key].GetModRevision()
	}
	f.note(must(f.root[0].Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", expected)).Then(op).Else(clientv3.OpGet(key)).Commit())(f.t).Header)
}

// renewMasterLease writes the same value with a new lease, like an API server. The previous lease usually ends without a key.
func (f *film) renewMasterLease(ctx context.Context) {
	previous := f.masterLease
	f.masterLease = f.grant(ctx)
	f.sendGuarded(ctx, clientv3.OpPut("/registry/masterleases/192.0.2.1", "the same endpoints", clientv3.WithLease(f.masterLease)))
	if previous != 0 {
		f.revoke(ctx, previous)
	}
}

func (f *film) grant(ctx context.Context) clientv3.LeaseID {
	id := must(f.root[0].Grant(ctx, 36000))(f.t).ID
	f.noteLeases(append(f.liveLeases(), id))
	return id
}

func (f *film) revoke(ctx context.Context, id clientv3.LeaseID) {
	f.note(must(f.root[0].Revoke(ctx, id))(f.t).Header)
	f.noteLeases(slices.DeleteFunc(f.liveLeases(), func(other clientv3.LeaseID) bool { return other == id }))
}

func (f *film) liveLeases() []clientv3.LeaseID {
	if len(f.leaseLog) == 0 {
		return nil
	}
	return slices.Clone(f.leaseLog[len(f.leaseLog)-1].IDs)
}

func (f *film) noteLeases(ids []clientv3.LeaseID) {
	slices.Sort(ids)
	f.leaseLog = append(f.leaseLog, leaseSet{f.revision, ids})
}

// note adds the changes of the last request to the ledger. Nobody else writes, so its entry is the last one that is committed.
func (f *film) note(h *pb.ResponseHeader) {
	if h.Revision > f.revision {
		f.await(h.Revision)
		f.entries[h.Revision] = must(pb.NewMaintenanceClient(f.root[0].ActiveConnection()).Status(f.t.Context(), &pb.StatusRequest{}))(f.t).RaftIndex
	}
}
