package etcddisk

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/smalldisk"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func isUsed(root machine.Root, dir, data, wal string) bool {
	return (&Finder{Root: root, NodeDirs: func() (string, string) { return data, wal }}).EtcdOn(dir) != freespace.Nobody
}

// inContainer returns a machine that shows the locks of a process, but no process. Unlike /proc/locks, the files of a
// process do not change while they are read.
func inContainer(t *testing.T, pid int) machine.Root {
	t.Helper()
	names, err := filepath.Glob(fmt.Sprintf("/proc/%d/fdinfo/*", pid))
	must(t, err)
	var locks strings.Builder
	for _, name := range names {
		text, _ := os.ReadFile(name) // it may have been closed
		for line := range strings.Lines(string(text)) {
			if lock, ok := strings.CutPrefix(line, "lock:\t"); ok {
				locks.WriteString(lock)
			}
		}
	}
	return machinetest.New(t, fstest.MapFS{"proc/locks": {Data: []byte(locks.String())}})
}

func TestOnlyTheDisksOfARunningEtcdAreUsed(t *testing.T) {
	t.Parallel()
	disk, member := smalldisk.WithEtcd(t)
	other, container := smalldisk.New(t), inContainer(t, member.PID())
	overlay := t.TempDir()
	for _, name := range []string{"lower", "upper", "work"} {
		must(t, os.Mkdir(filepath.Join(disk.Dir, name), 0o700))
	}
	need.Granted(t, need.Mounts, unix.Mount("overlay", overlay, "overlay", 0, fmt.Sprintf("lowerdir=%[1]s/lower,upperdir=%[1]s/upper,workdir=%[1]s/work", disk.Dir)))
	t.Cleanup(func() { must(t, unix.Unmount(overlay, unix.MNT_DETACH)) })
	for name, tc := range map[string]struct{ got, want bool }{
		"its disk":                           {isUsed(disk.Machine, disk.Dir, "", ""), true},
		"its disk, from a container":         {isUsed(container, disk.Dir, "", ""), true},
		"an overlay on its disk":             {isUsed(disk.Machine, overlay, "", ""), true},
		"the database of the node, apart":    {isUsed(container, other.Dir, other.Dir, disk.Dir), true},
		"another disk":                       {isUsed(disk.Machine, other.Dir, "", ""), false},
		"the disk of a node that is stopped": {isUsed(disk.Machine, other.Dir, other.Dir, other.Dir), false},
	} {
		if tc.got != tc.want {
			t.Errorf("%s: got %t", name, tc.got)
		}
	}
	member.Kill()
	if isUsed(disk.Machine, disk.Dir, disk.Dir, disk.Dir) {
		t.Error("an etcd that has ended still uses its disk")
	}
}

func TestTheLocksOfOtherProgramsAreNoEtcd(t *testing.T) {
	t.Parallel()
	disk := smalldisk.New(t)
	dir, err := dirfd.Open(disk.Dir)
	must(t, err)
	defer dir.Close()
	for _, name := range []string{"a", "b"} {
		own, err := scratch.OpenOrCreate(dir, name)
		must(t, err)
		t.Cleanup(func() { must(t, own.Close()) })
		if _, err := fileutil.TryLockFile(filepath.Join(disk.Dir, name), os.O_RDWR, 0o600); err == nil {
			t.Error("an earlier release, which locks the whole file, gets the lock, too")
		}
	}
	for i, name := range []string{"c", "d"} {
		foreign, err := fileutil.TryLockFile(filepath.Join(disk.Dir, name), os.O_RDWR|os.O_CREATE, 0o600)
		must(t, err)
		t.Cleanup(func() { must(t, foreign.Close()) })
		if isUsed(disk.Machine, disk.Dir, "", "") || (i == 0 && isUsed(inContainer(t, os.Getpid()), disk.Dir, "", "")) {
			t.Errorf("two locks of etcdkit and %d of another program count as an etcd", i+1)
		}
	}
}

func TestOnlyTheRootOfTheMachineCountsAsRoot(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		uid, uidMap string
		want        freespace.User
	}{
		{"0", "         0          0 4294967295\n", freespace.Root},
		{"998", "         0          0 4294967295\n", freespace.Ordinary},
		{"0", "         0       1000          1\n", freespace.Ordinary},
	} {
		root := fstest.MapFS{
			"proc/7/status":  {Data: []byte("Name:\tetcd\nUid:" + strings.Repeat("\t"+tc.uid, 4) + "\nGid:\t0\t0\t0\t0\n")},
			"proc/7/uid_map": {Data: []byte(tc.uidMap)},
		}
		if got := userOf(machine.ProcessOf(root, 7)); got != tc.want {
			t.Errorf("%+v: got %d", tc, got)
		}
	}
}

func TestTheDatasetsOfAPoolShareItsSpace(t *testing.T) {
	t.Parallel()
	mounts := machine.Self(fstest.MapFS{"proc/self/mountinfo": {Data: []byte(`30 1 0:40 / /tank rw - zfs tank rw,xattr
31 1 0:41 / /var/lib/etcd rw - zfs tank/k8s/etcd rw,xattr
32 1 0:42 / /backups rw - zfs tank/backups rw,xattr
33 1 0:43 / /other rw - zfs tank2/backups rw,xattr
34 1 0:44 / /tmp rw - tmpfs tank rw
`)}}).Mounts()
	for device, want := range map[string]string{"0:42": "0:40 0:41", "0:43": "", "0:44": ""} {
		if got := strings.Join(poolOf(device, mounts), " "); got != want {
			t.Errorf("%s: got %q, want %q", device, got, want)
		}
	}
}

func FuzzWholeFileLocks(f *testing.F) {
	f.Add("1: OFDLCK ADVISORY  WRITE -1 fe:01:1234 0 EOF\n1: -> OFDLCK ADVISORY  WRITE -1 fe:01:1235 0 EOF\n")
	f.Fuzz(func(t *testing.T, text string) {
		if locks := wholeFileLocks(text); len(locks) > strings.Count(text, "OFDLCK") {
			t.Errorf("%d locks", len(locks))
		}
	})
}
