package superset

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/etcdkit/etcdkit/test/support/baddisk"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/smalldisk"
)

const offline = "snapshot-status restore defrag-dir migrate"

var quickConditions = []condition{
	{
		name: "requests", arrange: recordRequests, onlyLink: true,
		commands: "get get-prefix get-stale get-limit watch put del del-prefix txn lock lease member-list add-learner remove-learner " +
			"alarm-list health status defrag compaction save",
	},
	{
		name: "requests-with-login", commands: "get-prefix put del-prefix", start: withUser(clientv3.PermReadWrite), onlyLink: true,
		arrange: func(r *trial) { login(r); recordRequests(r) },
	},

	{name: "user-of-one-directory", commands: "get-prefix put del del-prefix txn", start: withUser(clientv3.PermReadWrite), arrange: login},
	{name: "write-only-user", commands: "put del", start: withUser(clientv3.PermWrite), arrange: login},
	{name: "write-only-destination", commands: "mirror", arrange: func(r *trial) {
		r.destination = func(to *cluster) string { to.enableAuth(clientv3.PermWrite); return "--dest-user=app:pw" }
	}},
	{name: "names-like-kubernetes", commands: "put del", arrange: func(r *trial) { r.put(prefix + "namespaces/a"); r.put(prefix + "secrets/a") }},
	{name: "grpc-proxy", commands: "add-learner remove-learner", start: behindGRPCProxy},

	{name: "missing-password-file", commands: offline, arrange: func(r *trial) {
		r.configure("context: old\ncontexts:\n  old:\n    endpoints: [" + r.endpoints + "]\n    user: ops\n    password: file:gone\n")
	}},
	{name: "unknown-config-key", commands: "get restore", arrange: func(r *trial) { r.configure("newerKey: 1\n") }},
	{name: "format-table", commands: "lock", arrange: variable("ETCDCTL_WRITE_OUT=table")},
	{name: "format-fields", commands: "save defrag compaction", arrange: variable("ETCDCTL_WRITE_OUT=fields")},
	{name: "invalid-endpoints", commands: "snapshot-status restore", arrange: variable("ETCDCTL_ENDPOINTS=,,ftp://")},
	{name: "trailing-comma", commands: "get put", arrange: func(r *trial) { r.endpoints += "," }},

	{name: "files", commands: "save-over-fifo save-over-symlink save-over-unknown-file save-beside-json restore-beside-json"},
	{name: "long-name", commands: "save", arrange: func(r *trial) { r.file = strings.Repeat("n", 236) + ".db" }},
	{name: "owner-with-group-root", commands: "defrag-dir migrate", arrange: asNobody},
	{name: "unlistable-directory", commands: "save restore", arrange: func(r *trial) { asNobody(r); r.must(os.Chmod(r.dir, 0o300)) }},
	{name: "small-disk", commands: "restore defrag-dir-with-less-room-than-its-size", arrange: func(r *trial) {
		r.disk = smalldisk.New(r)
		r.disk.Leave(120 << 20) // less than two WAL files
		r.dir = r.disk.Dir
	}},
	{name: "disk-without-size", commands: "save restore defrag-dir", arrange: func(r *trial) {
		need.Granted(r, need.Mounts, syscall.Mount("ramfs", r.dir, "ramfs", 0, "mode=700"))
		r.Cleanup(func() { r.must(syscall.Unmount(r.dir, syscall.MNT_DETACH)) })
	}},
	{name: "only-reserved-blocks", commands: "restore defrag-dir", arrange: leaveOnlyReservedBlocks},
}

// outage is longer than each default timeout of a request.
const outage = 8 * time.Second

var slowConditions = []condition{
	{name: "slow-reader", commands: "get-across-compaction get-across-freeze"},
	{name: "slow-reader-3.6", commands: "get-across-compaction get-across-freeze", start: func(t *testing.T) *cluster {
		return startCluster(t, etcdtest.ServerOptions{Program: reference.Etcd36})
	}},
	{name: "just-cut-off-member", commands: "get-stale-30-times", start: threeMembers, arrange: func(r *trial) { cutOffFollower(r) }},
	{name: "cut-off-member", commands: "get-stale-30-times", start: threeMembers, arrange: func(r *trial) {
		m := cutOffFollower(r)
		etcdtest.Until(r, "the member has lost its leader", func(ctx context.Context) bool {
			status, err := r.admin.Status(ctx, m.Endpoint)
			return err == nil && status.Leader == 0
		})
	}},
	{name: "tunnel", commands: "add-learner remove-learner add-voter remove-voter", start: func(t *testing.T) *cluster {
		unreachable := []string{"http://" + porttest.Reserve(t), "http://" + porttest.Reserve(t), "http://" + porttest.Reserve(t)}
		return startCluster(t, etcdtest.ServerOptions{Members: 3, Advertise: unreachable})
	}},
	{name: "distant-members", commands: "mirror-12-seconds", arrange: func(r *trial) {
		// Changes overtake the short answers, as they do if the nearest member serves the watch.
		r.endpoints = faultproxy.StartGRPC(r, r.endpoints, faultproxy.GRPCHooks{
			Before: func(context.Context, faultproxy.Call) error { return nil },
			Answered: func(bytes int) {
				if bytes < 100 {
					time.Sleep(300 * time.Millisecond)
				}
			},
		})
	}},
	{name: "long-defragmentation", commands: "save", arrange: defragmentSlowly},
	{name: "frozen-member", commands: "get defrag save", arrange: freeze},
	{name: "starting-etcd", commands: "health put watch save", arrange: startLate},
	{name: "locked-directory", commands: "save", arrange: func(r *trial) {
		dir, err := os.Open(r.dir)
		r.must(err)
		r.Cleanup(func() { _ = dir.Close() })
		r.must(syscall.Flock(int(dir.Fd()), syscall.LOCK_EX))
	}},
}

func threeMembers(t *testing.T) *cluster {
	return startCluster(t, etcdtest.ServerOptions{Members: 3, PeerProxies: true})
}

func withUser(permission authpb.Permission_Type) func(*testing.T) *cluster {
	return func(t *testing.T) *cluster { return oneMember(t).enableAuth(permission) }
}

func login(r *trial) { variable("ETCDCTL_USER=app:pw")(r) }

func variable(setting string) func(*trial) {
	return func(r *trial) { r.env = append(r.env, setting) }
}

func (r *trial) configure(text string) {
	dir := filepath.Join(r.home, ".config", "etcdkit")
	r.must(os.MkdirAll(dir, 0o700))
	r.must(os.WriteFile(filepath.Join(dir, "config.yaml"), []byte(text), 0o600))
}

func behindGRPCProxy(t *testing.T) *cluster {
	c, address, dir := oneMember(t), porttest.Reserve(t), t.TempDir()
	proxy := process.Start(t, process.Command{Path: reference.Path(t, reference.Etcd37), Log: filepath.Join(dir, "log"), Args: []string{
		"grpc-proxy", "start", "--endpoints", c.endpoints, "--listen-addr", address, "--advertise-client-url", address, "--data-dir", dir,
	}})
	proxy.Await(func(context.Context) bool { return strings.Contains(proxy.Log(), "started gRPC proxy") })
	c.endpoints = address
	return c
}

func asNobody(r *trial) {
	const nobody = 65534
	need.Root(r)
	r.user = &syscall.Credential{Uid: nobody, Gid: nobody}
	r.must(os.Chown(r.dir, nobody, nobody))
	r.must(os.Chown(r.home, nobody, nobody))
}

// leaveOnlyReservedBlocks fills an ext4 disk, apart from the 200 MiB that only root may use.
func leaveOnlyReservedBlocks(r *trial) {
	r.dir = baddisk.New(r.T, 4096).Dir
	var disk syscall.Statfs_t
	r.must(syscall.Statfs(r.dir, &disk))
	logs, err := os.Create(r.path("logs"))
	r.must(err)
	defer logs.Close()
	r.must(syscall.Fallocate(int(logs.Fd()), 0, 0, int64(disk.Bavail)*4096))
}

// cutOffFollower leaves a member behind the others, with all keys of the prefix.
func cutOffFollower(r *trial) *etcdtest.Server {
	status, err := r.admin.Status(r.Context(), r.endpoints)
	r.must(err)
	var follower *etcdtest.Server
	for _, m := range r.Members[1:] {
		client := etcdtest.Client(r, m.Endpoint)
		etcdtest.Until(r, "the member has caught up", func(ctx context.Context) bool {
			resp, err := client.Get(ctx, prefix)
			if err == nil && resp.Header.MemberId != status.Leader {
				follower = m
			}
			return err == nil
		})
	}
	follower.CutPeers()
	r.Cleanup(follower.MendPeers)
	r.put("/other")
	r.endpoints = strings.Join(r.Endpoints(), ",")
	return follower
}

// later ends a fault after the outage. The trial waits for that.
func (r *trial) later(end func()) {
	done := make(chan struct{})
	time.AfterFunc(outage, func() { defer close(done); end() })
	r.Cleanup(func() { <-done })
}

func freeze(r *trial) {
	r.Members[0].Pause()
	r.later(r.Members[0].Resume)
}

func startLate(r *trial) {
	r.Members[0].Stop()
	r.later(r.Members[0].Start)
}

// defragmentSlowly holds up a real defragmentation: it cannot close the old database while a snapshot is being sent.
func defragmentSlowly(r *trial) {
	r.timeouts = nil
	etcdtest.Fill(r, r.admin, prefix, 300, 10_000)
	small := grpc.WithStaticStreamWindowSize(64 << 10)
	reader := etcdtest.ClientOf(r, clientv3.Config{Endpoints: r.Endpoints(), DialOptions: []grpc.DialOption{small}})
	_, err := reader.SnapshotWithVersion(r.Context())
	r.must(err)
	go func() { _, _ = r.admin.Defragment(r.Context(), r.Members[0].Endpoint) }() // the metric shows that it runs
	etcdtest.Until(r, "the defragmentation has begun", func(ctx context.Context) bool {
		metrics, _ := r.Members[0].Get(ctx, "/metrics")
		return strings.Contains(metrics, "etcd_disk_defrag_inflight 1")
	})
	r.later(func() { _ = reader.Close() })
}
