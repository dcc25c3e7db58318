package rescue_test

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/process"
)

// series is the films of one cluster, and of the clusters that continue it.
type series map[string]*film

// Names of films.
const (
	purged        = "purged WAL"                  // the cluster was empty at first, and the first segment of its WAL is purged
	restored      = "restored"                    // one member; the WAL is whole
	bumped        = "restored with a bump"        // likewise
	onceAhead     = "once ahead"                  // one member, which has started with a database that was ahead of its WAL
	forced        = "forced"                      // one of three members after --force-new-cluster
	diverged      = "diverged"                    // three members; the ledger is that of the first one
	divergedPeers = "diverged, the other members" // only their ledger
)

// Names of stills.
const (
	young        = "young"         // the WAL begins with the empty cluster
	fullDisk     = "full disk"     // the first segment is full, and the second could not be allocated
	quiet        = "quiet"         // the WAL has no write, or none since the start
	churned      = "churned"       // a restored member, whose WAL is long
	beforeDefrag = "before defrag" // the database has every write
	afterDefrag  = "after defrag"
	beforeForce  = "before force" // the three members of the old cluster
)

// Names of backups from before a restore.
const (
	olderBackup    = "before-the-restored-one"
	restoredBackup = "restored"
	undoneBackup   = "undone-by-the-restore"
)

func newSeries(t *testing.T, k kind, seed int) series {
	f := newCluster(t, k, seed)
	s := series{purged: f}
	f.write(450)
	f.old = f.save("old", false)
	f.write(200)
	f.stills[young] = f.look()
	f.fillSegment()
	if k.members == 1 {
		f.stills[fullDisk] = f.lookAtFirstSegment()
	}
	for range 70 { // enough for a raft snapshot, without which etcd would not purge the segment
		f.sendInVain(1)
	}
	f.stills[quiet] = f.look()
	f.write(80)
	f.recent = f.save("recent", true)
	f.write(40)
	f.roll(60)
	f.defragment()
	if k.members > 1 {
		if !strings.HasPrefix(k.name, "3.7") {
			s[diverged], s[divergedPeers] = f.diverge()
		}
		f.stop()
		s[forced] = f.forceNewCluster()
		return s
	}
	latest, ahead := f.backup(), f.databaseAhead()
	f.stop()
	s[restored], s[bumped], s[onceAhead] = f.restore(latest, 0), f.restore(latest, 1_000_000_000), f.startAhead(ahead)
	return s
}

// save takes a backup that accidents may give to the rescue.
func (f *film) save(name string, isReached bool) []byte {
	f.saved = append(f.saved, savedBackup{Name: name, Bytes: f.backup(), IsReached: isReached})
	return f.saved[len(f.saved)-1].Bytes
}

// roll adds frames.
func (f *film) roll(frames int) {
	for range frames {
		f.write(1 + f.random.IntN(10))
		f.shoot()
	}
}

// lookAtFirstSegment returns what a member leaves if it cannot allocate its second segment: it has cut the first one at its last record.
func (f *film) lookAtFirstSegment() frame {
	m := imageOf(f.t, f.dataDir(0)).without(f.t, "wal/0000000000000001-*")
	return frame{revision: f.revision, images: []image{m}, saved: len(f.saved)}
}

func (f *film) defragment() {
	f.backup() // commits the database, as the defragmentation does first
	f.stills[beforeDefrag] = f.look()
	for member, client := range f.root {
		must(client.Defragment(f.t.Context(), f.clients[member]))(f.t)
	}
	f.stills[afterDefrag] = f.look()
}

// branch returns a film that continues the ledger with what a member sees.
func (f *film) branch(member int) *film {
	return &film{
		cluster: f.cluster, ledger: slices.Clone(f.ledger), entries: maps.Clone(f.entries), leaseLog: slices.Clone(f.leaseLog),
		isPurged: f.isPurged, watch: f.watchAfter(member, f.revision), now: maps.Clone(f.now), revision: f.revision,
	}
}

// diverge sends a transaction with a put and a read at a compacted revision. In etcd 3.5 and 3.6, only the member that
// has to answer carries out the read. So this member refuses the transaction, and the others write.
func (f *film) diverge() (first, others *film) {
	const key = "/registry/configmaps/ns-0/diverged"
	ctx := f.t.Context()
	f.note(must(f.root[0].Put(ctx, key, "before"))(f.t).Header)
	f.compactAll(ctx)
	first, others = f.branch(0), f.branch(1)
	_, err := f.root[0].Txn(ctx).Then(clientv3.OpPut(key, "after"), clientv3.OpGet(key, clientv3.WithRev(f.revision-1))).Commit()
	if err == nil || string(must(f.root[1].Get(ctx, key))(f.t).Kvs[0].Value) != "after" {
		f.t.Fatalf("the members have not diverged: %v", err)
	}
	delete(first.now, key) // the writer leaves it alone
	first.write(70)
	first.shoot()
	others.await(must(f.root[1].Get(ctx, "/"))(f.t).Header.Revision)
	return first, others
}

// sequel starts a single member from the directory that prepare writes. Its ledger begins with the part of f that the member has kept.
func (f *film) sequel(bump int64, prepare func(*cluster)) *film {
	t := f.t
	c := &cluster{kind: f.kind, t: t, dir: t.TempDir(), random: f.random, clients: []string{porttest.Reserve(t)}, peers: f.peers}
	c.members = 1
	c.running, c.root = make([]*process.Process, 1), make([]*clientv3.Client, 1)
	prepare(c)
	c.start(0)
	c.connectAll()
	served := stateOf(t.Context(), f.t, c.root[0], nil)
	kept := served.revision - bump
	s := &film{
		cluster: c, stills: map[string]frame{}, entries: maps.Clone(f.entries), saved: slices.Clone(f.saved),
		ledger:   slices.DeleteFunc(slices.Clone(f.ledger), func(e *clientv3.Event) bool { return e.Kv.ModRevision > kept }),
		leaseLog: slices.DeleteFunc(slices.Clone(f.leaseLog), func(set leaseSet) bool { return set.Revision > kept }),
		watch:    c.watchAfter(0, served.revision), now: served.keys, revision: served.revision,
	}
	maps.DeleteFunc(s.entries, func(revision int64, _ uint64) bool { return revision > kept })
	if untrue := (state{revision: served.revision, keys: served.keys}).difference(s.stateAt(served.revision)); untrue != "" {
		t.Fatalf("the new cluster does not continue the ledger: %s", untrue)
	}
	for _, l := range must(c.root[0].Leases(t.Context()))(f.t).Leases {
		c.leases = append(c.leases, l.ID)
	}
	slices.Sort(c.leases)
	s.noteLeases(slices.Clone(c.leases))
	return s
}

// restore lets upstream's etcdutl restore the recent backup with the same flags, so the member keeps its ID.
func (f *film) restore(latest []byte, bump int64) *film {
	s := f.sequel(bump, func(c *cluster) {
		flags := c.memberFlags(0)
		if bump > 0 {
			flags = append(flags, "--bump-revision", strconv.FormatInt(bump, 10), "--mark-compacted")
		}
		etcdutlRestore(f.t, fileWith(f.t, f.recent), flags...)
	})
	defer s.stop()
	clear(s.entries)
	s.saved = []savedBackup{
		{Name: olderBackup, Bytes: f.old, MayBeRefused: true},
		{Name: restoredBackup, Bytes: f.recent, IsReached: bump == 0}, // it lacks the bump
		{Name: undoneBackup, Bytes: latest, MayBeRefused: true},
	}
	s.stills[quiet] = s.look()
	s.write(100)
	s.save("recent", true)
	s.write(40)
	s.roll(30)
	s.churn(600)
	s.write(10)
	s.stills[churned] = s.look()
	s.defragment()
	return s
}

// databaseAhead returns a directory whose WAL lacks the last write of its database.
func (f *film) databaseAhead() image {
	before := f.look()
	must(f.root[0].Put(f.t.Context(), "/registry/configmaps/ns-0/only-in-the-database", f.newValue()))(f.t)
	f.backup()
	return before.images[0].with(f.t, "snap/db", f.look().images[0])
}

// startAhead starts such a directory. The empty entry of the new term takes the place of the missing one, and the member is healthy again.
func (f *film) startAhead(m image) *film {
	s := f.sequel(0, func(c *cluster) { m.write(c.t, c.dataDir(0)) })
	defer s.stop()
	for i := range s.saved {
		s.saved[i].IsReached = false
	}
	s.write(40)
	s.roll(6)
	return s
}

func (f *film) forceNewCluster() *film {
	before := f.frames[len(f.frames)-1]
	s := f.sequel(0, func(c *cluster) {
		before.images[0].write(c.t, c.dataDir(0))
		c.flags = []string{"--force-new-cluster"}
	})
	defer s.stop()
	s.stills[beforeForce] = before
	s.stills[quiet] = s.look()
	s.roll(20)
	return s
}
