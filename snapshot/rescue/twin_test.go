package rescue_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// kind describes a twin.
type kind struct {
	name     string
	etcd     string // path of the program
	members  int
	restored bool // the cluster was restored from a backup of its other life
	auth     bool
}

// twin is what the members of a real cluster had on their disks after each request, and what they served then.
type twin struct {
	kind
	moments []*moment
	backups []backup // in their order
	// other is the end of an earlier cluster with the same IDs and other data, and otherBackups are its backups.
	other        *moment
	otherBackups []backup
	isolated     *moment // its first member is a leader that was cut off and has entries that were never committed
}

type backup struct {
	bytes  []byte
	moment int
}

type moment struct {
	state
	disks []disk
}

// disk contains the files of a member.
type disk struct{ db, wal []byte }

// state is what clients see.
type state struct {
	revision int64
	keys     map[string]*mvccpb.KeyValue
	leases   string
	auth     string
}

// unreadAuth stands for users and roles that are not compared.
const unreadAuth = "unread"

func (s state) difference(want state) string {
	if s.auth == unreadAuth {
		s.auth = want.auth
	}
	if s.revision != want.revision || s.leases != want.leases || s.auth != want.auth || len(s.keys) != len(want.keys) {
		return fmt.Sprintf("revision %d, %d keys, leases %x, auth %x; want %d, %d, %x, %x", s.revision, len(s.keys), short(s.leases), short(s.auth),
			want.revision, len(want.keys), short(want.leases), short(want.auth))
	}
	for key, w := range want.keys {
		got := s.keys[key]
		if !bytes.Equal(got.GetValue(), w.Value) || got.GetModRevision() != w.ModRevision || got.GetCreateRevision() != w.CreateRevision || got.GetVersion() != w.Version || got.GetLease() != w.Lease {
			return fmt.Sprintf("%s has revision %d, or another value or lease; want revision %d", key, got.GetModRevision(), w.ModRevision)
		}
	}
	return ""
}

func short(text string) []byte {
	sum := sha256.Sum256([]byte(text))
	return sum[:3]
}

// must returns the result of a call, or fails the test: must(os.Open(path))(t).
func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return v
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// stateOf asks a member. If before is set, users and roles have not changed since.
func stateOf(ctx context.Context, t *testing.T, c *clientv3.Client, before *state) state {
	all := must(c.Get(ctx, "/", clientv3.WithPrefix()))(t)
	s := state{revision: all.Header.Revision, keys: map[string]*mvccpb.KeyValue{}}
	for _, kv := range all.Kvs {
		s.keys[string(kv.Key)] = kv
		if before != nil && before.keys[string(kv.Key)].GetModRevision() == kv.ModRevision {
			s.keys[string(kv.Key)] = before.keys[string(kv.Key)] // saves memory
		}
	}
	var leases []clientv3.LeaseID
	for _, l := range must(c.Leases(ctx))(t).Leases {
		leases = append(leases, l.ID)
	}
	slices.Sort(leases)
	s.leases = fmt.Sprint(leases)
	if before != nil {
		s.auth = before.auth
		return s
	}
	for _, name := range must(c.UserList(ctx))(t).Users {
		s.auth += fmt.Sprintln("user", name, must(c.UserGet(ctx, name))(t).Roles)
	}
	for _, name := range must(c.RoleList(ctx))(t).Roles {
		s.auth += "role " + name
		for _, p := range must(c.RoleGet(ctx, name))(t).Perm {
			s.auth += fmt.Sprintf(" %d %s %s", p.PermType, p.Key, p.RangeEnd)
		}
	}
	return s
}

// cluster is the running cluster of a twin.
type cluster struct {
	kind
	t       *testing.T
	dir     string
	clients []string // addresses
	peers   []string
	flags   []string // further ones, for each member
	running []*process.Process
	root    []*clientv3.Client // of each member
	limited *clientv3.Client   // may only write Pods
	random  *rand.Rand
	moments []*moment
	backups []backup
	leases  []clientv3.LeaseID
}

func newTwin(t *testing.T, k kind, requests int) *twin {
	c := &cluster{kind: k, t: t, dir: t.TempDir(), random: rand.New(rand.NewPCG(uint64(requests), uint64(short(k.name)[0])))}
	for range k.members {
		c.clients, c.peers = append(c.clients, porttest.Reserve(t)), append(c.peers, "http://"+porttest.Reserve(t))
	}
	c.live(requests/2, nil)
	w := &twin{kind: k, other: c.moments[len(c.moments)-1], otherBackups: c.backups}
	c.stop()
	var from []byte
	if k.restored {
		from = w.otherBackups[len(w.otherBackups)-1].bytes
	}
	c.live(requests, from)
	if k.members > 1 {
		w.isolated = c.isolateLeader()
	}
	c.stop()
	w.moments, w.backups = c.moments, c.backups
	return w
}

func (c *cluster) dataDir(member int) string { return filepath.Join(c.dir, fmt.Sprint("m", member)) }

func (c *cluster) memberFlags(member int) []string {
	var all []string
	for i, peer := range c.peers {
		all = append(all, fmt.Sprintf("m%d=%s", i, peer))
	}
	return []string{"--name", fmt.Sprint("m", member), "--data-dir", c.dataDir(member), "--initial-cluster", strings.Join(all, ","), "--initial-advertise-peer-urls", c.peers[member]}
}

var (
	// singleTimers shorten the start of a single member, which cannot lose its leadership.
	singleTimers = []string{"--heartbeat-interval", "10", "--election-timeout", "100"}
	// calmTimers keep a busy machine from causing elections. A twin needs elections, and has etcd's default timers.
	calmTimers = []string{"--heartbeat-interval", "500", "--election-timeout", "5000"}
)

// start starts a member that commits its database after some writes and never by time, so its files can be copied between two requests.
func (c *cluster) start(member int) {
	flags := append(c.memberFlags(member), "--backend-batch-interval", "1h", "--backend-batch-limit", "9", "--snapshot-count", "60")
	if c.members == 1 {
		flags = append(flags, singleTimers...)
	}
	c.running[member] = startEtcd(c.t, c.etcd, c.dir, c.clients[member], c.peers[member], append(flags, c.flags...))
}

func startEtcd(t *testing.T, program, dir, client, peer string, flags []string) *process.Process {
	flags = append(flags, "--listen-client-urls", "http://"+client, "--advertise-client-urls", "http://"+client, "--listen-peer-urls", peer, "--bcrypt-cost", "4", "--unsafe-no-fsync")
	return process.Start(t, process.Command{Path: program, Args: flags, Env: []string{}, Log: filepath.Join(dir, "etcd.log")})
}

// connect waits until a member serves. It logs in if the member requires that.
func connect(t *testing.T, p *process.Process, address, user string) (c *clientv3.Client) {
	p.Await(func(ctx context.Context) bool { return isListening(ctx, address) })
	cfg := clientv3.Config{Endpoints: []string{address}, DialTimeout: time.Minute}
	c = etcdtest.ClientOf(t, cfg)
	p.Await(func(ctx context.Context) bool {
		_, err := c.Get(ctx, "/")
		if err != nil && strings.Contains(err.Error(), "user name is empty") {
			cfg.Username, cfg.Password = user, "password"
			c, err = etcdtest.ClientOf(t, cfg), nil
		}
		return err == nil
	})
	return c
}

func (c *cluster) stop() {
	for i, p := range c.running {
		p.Kill()
		check(c.t, os.RemoveAll(c.dataDir(i)))
	}
}

func etcdutlRestore(t *testing.T, snapshot string, flags ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), reference.Path(t, reference.Etcdutl), append([]string{"snapshot", "restore", snapshot}, flags...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("etcdutl refuses the snapshot: %v\n%s", err, out)
	}
}

// live runs a new cluster, which is empty or restored from a backup.
func (c *cluster) live(requests int, from []byte) {
	ctx := c.t.Context()
	c.running, c.root, c.moments, c.backups, c.leases = make([]*process.Process, c.members), make([]*clientv3.Client, c.members), nil, nil, nil
	for i := range c.members {
		if path := filepath.Join(c.dir, "backup.db"); from != nil {
			check(c.t, os.WriteFile(path, from, 0o600))
			etcdutlRestore(c.t, path, c.memberFlags(i)...)
		}
		c.start(i)
	}
	c.connectAll()
	c.record(true)
	for i := range requests {
		changesAuth := c.request(ctx)
		c.record(changesAuth)
		switch i {
		case requests / 8:
			if c.auth && from == nil {
				c.enableAuth(ctx)
			}
		case requests / 4, requests * 3 / 4:
			c.backups = append(c.backups, backup{must(io.ReadAll(must(c.root[0].Snapshot(ctx))(c.t)))(c.t), len(c.moments) - 1})
		case requests / 2: // a new term
			c.running[0].Kill()
			c.start(0)
			c.connectAll()
			c.record(false)
		}
	}
}

func (c *cluster) connectAll() {
	for i, p := range c.running {
		c.root[i] = connect(c.t, p, c.clients[i], "root")
	}
	c.limited = connect(c.t, c.running[0], c.clients[0], "pods")
}

func (c *cluster) enableAuth(ctx context.Context) {
	root := c.root[0]
	for _, step := range []func(){
		func() { must(root.RoleAdd(ctx, "pods"))(c.t) },
		func() {
			must(root.RoleGrantPermission(ctx, "pods", "/registry/pods/", "/registry/pods0", clientv3.PermissionType(clientv3.PermReadWrite)))(c.t)
		},
		func() { must(root.RoleAdd(ctx, "root"))(c.t) },
		func() { must(root.UserAdd(ctx, "pods", "password"))(c.t) },
		func() { must(root.UserGrantRole(ctx, "pods", "pods"))(c.t) },
		func() { must(root.UserAdd(ctx, "root", "password"))(c.t) },
		func() { must(root.UserGrantRole(ctx, "root", "root"))(c.t) },
		func() { must(root.AuthEnable(ctx))(c.t); c.connectAll() },
	} {
		step()
		c.record(true)
	}
}

// request sends one request like those of Kubernetes. Some of them fail.
func (c *cluster) request(ctx context.Context) (changesAuth bool) {
	r, client, now := c.random, c.root[0], c.moments[len(c.moments)-1].state
	key := fmt.Sprintf("/registry/%s/ns-%d/o-%d", []string{"pods", "configmaps", "leases"}[r.IntN(3)], r.IntN(3), r.IntN(12))
	if live := slices.Sorted(maps.Keys(now.keys)); len(live) > 0 && r.IntN(2) == 0 {
		key = live[r.IntN(len(live))]
	}
	value := make([]byte, 30+r.IntN(500))
	if r.IntN(25) == 0 {
		value = make([]byte, 5000+r.IntN(6000))
	}
	for i := range value {
		value[i] = byte(r.Uint32())
	}
	expected := now.keys[key].GetModRevision()
	if r.IntN(8) == 0 { // an outdated view
		expected = c.moments[r.IntN(len(c.moments))].keys[key].GetModRevision()
	}
	guarded := func(op clientv3.Op) error {
		_, err := client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", expected)).Then(op).Else(clientv3.OpGet(key)).Commit()
		return err
	}
	var err error
	switch n := r.IntN(100); {
	case n < 40:
		err = guarded(clientv3.OpPut(key, string(value)))
	case n < 44:
		client = c.limited
		err = guarded(clientv3.OpPut(key, string(value)))
	case n < 52:
		err = guarded(clientv3.OpDelete(key))
	case n < 55:
		_, err = client.Put(ctx, key, "the same value")
	case n < 58:
		_, err = client.Txn(ctx).Then(clientv3.OpPut(key, string(value)), clientv3.OpPut(key+"-b", string(value[:20])), clientv3.OpDelete(key+"-c")).Commit()
	case n < 59:
		_, err = client.Delete(ctx, key[:len(key)-1], clientv3.WithPrefix())
	case n < 77 || len(c.leases) == 0:
		c.leases = append(c.leases, must(client.Grant(ctx, 3600))(c.t).ID)
	case n < 88:
		key, expected = fmt.Sprintf("/registry/events/ns-0/e-%x", value[:4]), 0
		err = guarded(clientv3.OpPut(key, string(value), clientv3.WithLease(c.leases[max(0, len(c.leases)-1-r.IntN(4))])))
	case n < 92:
		_, err = client.Revoke(ctx, c.leases[max(0, len(c.leases)-1-r.IntN(6))])
	case n < 94:
		_, err = client.Compact(ctx, max(1, now.revision-int64(r.IntN(3)*r.IntN(20))), clientv3.WithCompactPhysical())
	default:
		role := fmt.Sprint("role-", r.IntN(4))
		if _, err = client.RoleAdd(ctx, role); err != nil {
			_, err = client.RoleGrantPermission(ctx, role, key, key+"/", clientv3.PermissionType(clientv3.PermRead))
		}
		changesAuth = true
	}
	if err != nil && (strings.Contains(err.Error(), "timed out") || !strings.Contains(err.Error(), "etcdserver: ")) {
		c.t.Fatal(err)
	}
	return changesAuth
}

// record adds a moment.
func (c *cluster) record(changedAuth bool) {
	ctx, m := c.t.Context(), new(moment)
	var before *moment
	if len(c.moments) > 0 {
		before = c.moments[len(c.moments)-1]
	}
	if changedAuth {
		m.state = stateOf(ctx, c.t, c.root[0], nil)
	} else {
		m.state = stateOf(ctx, c.t, c.root[0], &before.state)
	}
	for i := range c.members {
		must(c.root[i].Get(ctx, "/"))(c.t) // waits until the member has applied everything
		d := c.copyDisk(i)
		if before != nil && bytes.Equal(d.db, before.disks[i].db) {
			d.db = before.disks[i].db // saves memory
		}
		m.disks = append(m.disks, d)
	}
	c.moments = append(c.moments, m)
}

// copyDisk reads the files of a member until they no longer change.
func (c *cluster) copyDisk(member int) (d disk) {
	const unused = 16 << 10 // bytes; no value has so many zeros
	for {
		f := must(os.Open(filepath.Join(c.dataDir(member), "member", "wal", firstSegment)))(c.t)
		var now disk
		for piece := make([]byte, unused); len(now.wal) == 0 || len(bytes.TrimRight(piece, "\x00")) > 0; now.wal = append(now.wal, piece...) {
			must(io.ReadFull(f, piece))(c.t)
		}
		check(c.t, f.Close())
		now.db = must(os.ReadFile(filepath.Join(c.dataDir(member), "member", "snap", "db")))(c.t)
		if bytes.Equal(now.db, d.db) && bytes.Equal(now.wal, d.wal) {
			return d
		}
		d = now
	}
}

// isolateLeader lets the first member lead and log writes that no other member receives. The others then go on without it.
func (c *cluster) isolateLeader() *moment {
	ctx := c.t.Context()
	first := must(c.root[0].Status(ctx, c.clients[0]))(c.t)
	for i, client := range c.root {
		if s := must(client.Status(ctx, c.clients[i]))(c.t); i > 0 && s.Leader == s.Header.MemberId {
			must(pb.NewMaintenanceClient(client.ActiveConnection()).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: first.Header.MemberId}))(c.t)
		}
	}
	c.record(false)
	c.running[1].Kill()
	c.running[2].Kill()
	brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	_, _ = c.root[0].Put(brief, "/never-committed", "x")
	c.running[0].Kill()
	stale := c.copyDisk(0)
	c.start(1)
	c.start(2)
	client := connect(c.t, c.running[1], c.clients[1], "root")
	must(client.Put(ctx, "/after-the-election", "x"))(c.t)
	must(connect(c.t, c.running[2], c.clients[2], "root").Get(ctx, "/"))(c.t)
	return &moment{state: stateOf(ctx, c.t, client, nil), disks: []disk{stale, c.copyDisk(1), c.copyDisk(2)}}
}
