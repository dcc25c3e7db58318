package smalldisk

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/baddisk"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// Disk is a tmpfs.
type Disk struct {
	Dir string
	// Machine is empty, but shows the real processes and locks. Discovery must be off there.
	Machine machine.Root

	t testing.TB
}

// New mounts a disk with ample room. It skips the test if that is not permitted.
func New(t testing.TB) *Disk {
	t.Helper()
	return mount(t, t.TempDir())
}

// WithEtcd returns a disk on which a member runs, which has allocated its next WAL file.
func WithEtcd(t testing.TB) (*Disk, *etcdtest.Server) {
	t.Helper()
	servers := etcdtest.NewServers(t, etcdtest.ServerOptions{})
	m := servers.Members[0]
	d := mount(t, m.DataDir)
	servers.Start()
	d.AwaitNextWAL(m)
	return d, m
}

// OnlyForRoot returns a directory on an ext4 with this many free bytes for every user, and about 300 MB more for root.
func OnlyForRoot(t *testing.T, free int64) string {
	t.Helper()
	d := &Disk{Dir: baddisk.New(t, 5800).Dir, t: t}
	filler, err := os.Create(filepath.Join(d.Dir, "filler"))
	d.must(err)
	defer filler.Close()
	d.must(unix.Fallocate(int(filler.Fd()), 0, 0, d.Free()-free))
	return d.Dir
}

// AwaitNextWAL waits until a member has allocated the file that follows its current WAL file.
func (d *Disk) AwaitNextWAL(m *etcdtest.Server) {
	d.t.Helper()
	etcdtest.Until(d.t, "etcd has allocated its next WAL file", func(context.Context) bool {
		names, _ := filepath.Glob(filepath.Join(m.DataDir, "member", "wal", "*.tmp")) // the pattern is valid
		var st unix.Stat_t
		return len(names) > 0 && unix.Stat(names[0], &st) == nil && st.Size >= freespace.ReserveBytes/2
	})
}

func mount(t testing.TB, dir string) *Disk {
	t.Helper()
	d := &Disk{Dir: dir, Machine: machinetest.New(t), t: t}
	machinetest.Share(t, d.Machine, "/proc")
	d.must(os.MkdirAll(dir, 0o700))
	need.Granted(t, need.Mounts, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1g,mode=700"))
	t.Cleanup(func() { d.must(unix.Unmount(dir, unix.MNT_DETACH)) })
	return d
}

// Environ returns the variables that put a command on the machine of the disk.
func (d *Disk) Environ() []string {
	return append(machinetest.Environ(d.Machine), "ETCDKIT_DISCOVER=none")
}

// Free returns the free bytes.
func (d *Disk) Free() int64 {
	d.t.Helper()
	free, err := freespace.Of(d.Dir, freespace.Ordinary)
	d.must(err)
	return free
}

// Leave resizes the disk so that this many bytes are free.
func (d *Disk) Leave(free int64) {
	d.t.Helper()
	var st unix.Statfs_t
	d.must(unix.Statfs(d.Dir, &st))
	used := int64(st.Blocks-st.Bfree) * int64(st.Bsize) //nolint:unconvert // the type differs between architectures
	d.must(unix.Mount("tmpfs", d.Dir, "tmpfs", unix.MS_REMOUNT, fmt.Sprint("size=", used+free)))
}

func (d *Disk) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}
