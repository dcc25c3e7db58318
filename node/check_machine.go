package node

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-semver/semver"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

// startFaults reads the node once for each plan.
func (m *Machine) startFaults(ctx context.Context, p *Plan) thisnode.StartFaults {
	if p.faults == nil {
		p.faults = new(thisnode.FindStartFaults(ctx, m.Root, m.withClientTLS(), m.Now()))
	}
	return *p.faults
}

// withClientTLS returns the node with the certificates that this run will show to its member.
func (m *Machine) withClientTLS() distro.Node {
	n := m.Node
	n.TLS = m.Client.TLS
	return n
}

// kubeletRuns refuses to rely on a kubelet that would start no pod.
func (m *Machine) kubeletRuns(ctx context.Context, p *Plan) error {
	if !m.startFaults(ctx, p).IsKubeletInactive {
		return nil
	}
	return hint.With(refuse("the kubelet does not run, so it would start no static pod"),
		"start it, and run the command again:%s\nif it ends at once, read its messages:%s",
		hint.Command("systemctl", "start", "kubelet"), hint.Command("journalctl", "-n", "50", "-u", "kubelet"))
}

// reachesOwnPeerPort refuses a rejoin whose start of etcd could never end, because that step waits for an answer there.
func (j *joining) reachesOwnPeerPort(ctx context.Context, _ *Plan) error {
	getsThrough := func(peerURL string) bool {
		return !etcd.IsBlocked(ctx, func(ctx context.Context) error {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", etcd.HostPort(peerURL))
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}
	if j.job.IsDone(distro.SetAside) || slices.ContainsFunc(j.PeerURLs, getsThrough) {
		return nil
	}
	return hint.With(refuse("no connection gets through to %s, the peer URL of this node", j.PeerURLs[0]),
		"allow its TCP port in the firewall, or correct the URL if this node has a new address; then run the command again")
}

// canHold checks that etcd will be able to start with the data of a source.
func (m *Machine) canHold(source Source) precondition {
	return func(ctx context.Context, p *Plan) error {
		if p.Job.IsDone(distro.RestoreData) {
			return nil
		}
		if source.Contents == nil { // it is the data that etcd uses now
			return judgeRoom(p, m.roomFor(p.Job, datadir.Size(m.data().Database())), source.Paths...)
		}
		if err := judgeRoom(p, m.roomFor(p.Job, source.Contents.Bytes), source.Paths...); err != nil {
			return err
		}
		if p.Job.Procedure == Rebuild { // the manifest of the backup selects the version
			return nil
		}
		return m.versionsFor(ctx, "the source", source.Contents.BootsIn).judge(p)
	}
}

// canHoldCluster checks that etcd will be able to start with the data of the voters.
func (j *joining) canHoldCluster(ctx context.Context, p *Plan) error {
	if j.job.IsDone(distro.SetAside) {
		return nil
	}
	var status *clientv3.StatusResponse
	err := withClient(ctx, j.voters, func(client *clientv3.Client) error {
		ctx, cancel := context.WithTimeout(ctx, j.Timeout)
		defer cancel()
		var failure error
		for _, endpoint := range j.voters.Endpoints { // any of them can be the leader that sends its database
			one, err := client.Status(ctx, endpoint)
			if err != nil {
				failure = err
			} else if status == nil || one.DbSize > status.DbSize {
				status = one
			}
		}
		return failure
	})
	if status == nil {
		p.warn("cannot check the size and the version of the cluster's data: %v", err)
		return context.Cause(ctx)
	}
	if err := judgeRoom(p, j.roomFor(j.job, status.DbSize)); err != nil {
		return err
	}
	// The storage version is that of the oldest member. etcd 3.5 reports none.
	needed := minorOf(status.StorageVersion)
	if needed == "" {
		needed = minorOf(status.Version)
	}
	return j.versionsFor(ctx, "the cluster", []string{needed}).refuseOlder(p)
}

// walBytes is what etcd reserves for its WAL at the start: the first file, and the next one.
const walBytes = 2 * 64 << 20

// room is the space that new data needs on one filesystem, beside the old data.
type room struct {
	folder     string
	need, free int64
	err        error    // why free is unknown
	setAside   []string // data of earlier jobs there
}

// roomFor measures the filesystems of the data directory and of the WAL, for a database of this size.
func (m *Machine) roomFor(job *Job, databaseBytes int64) []room {
	data := m.measure(job, m.data().Member, databaseBytes)
	if m.WALDir == "" {
		data.need += walBytes
		return []room{data}
	}
	return []room{data, m.measure(job, m.WALDir, walBytes)}
}

// measure returns the room beside a folder of etcd, which need not exist. It counts what the user of etcd can write.
func (m *Machine) measure(job *Job, folder string, need int64) room {
	r := room{folder: filepath.Dir(folder), need: need, setAside: datadir.SetAside(folder)}
	for !exists(r.folder) {
		r.folder = filepath.Dir(r.folder)
	}
	uid := os.Geteuid()
	if ids := m.dataOwner(); ids != nil {
		uid = ids.UID
	}
	free, err := freespace.Of(r.folder, freespace.UserOf(uid))
	r.err = err
	r.free = free + datadir.Size(job.staged(folder)) // what an interrupted run has left is deleted first
	return r
}

// judgeRoom refuses new data that does not fit. Its advice deletes no directory that has one of the paths of the source.
func judgeRoom(p *Plan, rooms []room, source ...string) error {
	for _, r := range rooms {
		if r.err != nil {
			p.warn("the free space in %s was not checked: %v", r.folder, r.err)
			continue
		}
		if r.free >= r.need {
			continue
		}
		next := "free " + output.Bytes(r.need-r.free) + " on that disk, or enlarge it; the present data of etcd stays there"
		unused := slices.DeleteFunc(slices.Clone(r.setAside), func(old string) bool {
			return slices.ContainsFunc(source, func(path string) bool { return isWithin(path, old) })
		})
		if len(unused) > 0 {
			next += "\nif you no longer need the data that was set aside earlier, delete it:" + hint.Command(append([]string{"rm", "-r"}, unused...)...)
		}
		return hint.With(refuse("%s has %s free, but the new data needs %s", r.folder, output.Bytes(r.free), output.Bytes(r.need)), "%s", next)
	}
	return nil
}

// isWithin reports whether a path is a directory or lies below it, as it is written or through links. Its end need not exist,
// like the name of a backup.
func isWithin(path, dir string) bool {
	wanted, err := os.Stat(dir)
	if err != nil || path == "" {
		return false
	}
	path, _ = filepath.Abs(path) // "" matches nothing
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil && os.SameFile(info, wanted) {
			return true
		}
		if target, err := filepath.EvalSymlinks(path); err == nil && target != path && isWithin(target, dir) {
			return true
		}
	}
	return false
}

// versions are minor versions of etcd, such as 3.6. An unknown one is "".
type versions struct {
	subject   string   // what has the new data
	bootsIn   []string // those that can start with the new data, the oldest first
	installed string   // that of this node
	ofOwnData string   // the installed one is at least this
}

func (m *Machine) versionsFor(ctx context.Context, subject string, bootsIn []string) versions {
	v := versions{subject: subject, bootsIn: bootsIn, installed: thisnode.EtcdVersion(ctx, m.Root, m.Node)}
	if v.installed != "" {
		return v
	}
	m.files().ReadNewest(ctx, func(db *mvccdb.DB) bool {
		if state, err := db.State(ctx); err == nil {
			v.ofOwnData = minorOf(state.ClusterVersion)
		}
		return v.ofOwnData != ""
	})
	return v
}

// judge refuses data that is newer than the etcd of the node, and warns of data that is too old for one upgrade.
func (v versions) judge(p *Plan) error {
	if len(v.bootsIn) == 0 {
		p.warn("the version of etcd was not checked, because %s has one that etcdkit does not know", v.subject)
		return nil
	}
	if len(v.bootsIn) > 1 && thisnode.IsOlder(v.bootsIn[len(v.bootsIn)-1], v.installed) {
		p.warn("%s is for etcd %s, but this node has %s; etcd upgrades its data by only one minor version, so it may not start",
			v.subject, strings.Join(v.bootsIn, " or "), v.installed)
	}
	return v.refuseOlder(p)
}

func (v versions) refuseOlder(p *Plan) error {
	needed := v.bootsIn[0]
	if thisnode.IsOlder(v.installed, needed) {
		return hint.With(refuse("%s needs etcd %s, but this node has %s", v.subject, needed, v.installed),
			"install etcd %s on this node, or set its image in the static pod manifest, whose tag counts as the version; etcd cannot read the data of a newer version", needed)
	}
	hasRunSuchData := v.ofOwnData != "" && !thisnode.IsOlder(v.ofOwnData, needed)
	if v.installed == "" && !hasRunSuchData {
		p.warn("the version of this node's etcd is unknown; %s needs at least %s", v.subject, needed)
	}
	return nil
}

// minorOf returns 3.6 for 3.6.4, and "" for an invalid version.
func minorOf(version string) string {
	v, err := semver.NewVersion(version)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%d.%d", v.Major, v.Minor)
}
