// The benchmarks have a TestMain of their own.
//go:build !bench

package disk_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/tempdir"
)

const (
	envInside = "ETCDKIT_TEST_DISK_INSIDE"
	envUser   = "ETCDKIT_TEST_DISK_USER"   // who measures, after root has prepared
	envListen = "ETCDKIT_TEST_DISK_LISTEN" // an address at which another process of root listens
)

// TestMain measures the folders that the variable names, where there is one:
// the tests below start this program anew in namespaces of its own.
func TestMain(m *testing.M) {
	script, inside := os.LookupEnv(envInside)
	if !inside {
		os.Exit(m.Run())
	}
	prepare, dirs, _ := strings.Cut(script, "\n")
	if out, err := exec.Command("sh", "-ec", prepare).CombinedOutput(); err != nil {
		fmt.Printf("CANNOT PREPARE: %v %s\n", err, out)
		os.Exit(0)
	}
	if address := os.Getenv(envListen); address != "" {
		if err := errors.Join(listenInChild(address), os.Unsetenv(envListen)); err != nil {
			fmt.Println("CANNOT PREPARE:", err)
			os.Exit(0)
		}
	}
	if user, err := strconv.Atoi(os.Getenv(envUser)); err == nil {
		if user == 0 { // a confined root, which may not look into the processes that have more rights
			runtime.LockOSThread()
			if err := unix.Prctl(unix.PR_CAPBSET_DROP, unix.CAP_SYS_PTRACE, 0, 0, 0); err != nil {
				fmt.Println("CANNOT PREPARE:", err)
			}
		}
		// A program that gave up its rights may look into itself only once it has begun anew.
		err := errors.Join(os.Unsetenv(envUser), os.Setenv(envInside, "true\n"+dirs), syscall.Setgroups(nil), syscall.Setgid(user), syscall.Setuid(user))
		fmt.Println("CANNOT PREPARE:", errors.Join(err, syscall.Exec(os.Args[0], os.Args, os.Environ())))
		os.Exit(0)
	}
	for _, dir := range strings.Fields(dirs) {
		opts := quick(dir)
		opts.Rounds, opts.Size, opts.Force = 1, 100*2300, strings.HasPrefix(filepath.Base(dir), "f-")
		report, err := disk.Check(context.Background(), opts)
		fmt.Printf("%s: %v\n", dir, err)
		if report == nil {
			continue
		}
		fmt.Printf("%s: measured, gentle %v, unseen %v\n", dir, report.Gentle, report.UnseenProcesses > 0)
		for _, w := range report.Warnings {
			fmt.Printf("%s: warning %s: %s\n", dir, w.Name, w.Text)
		}
	}
}

// listenInChild leaves a listener to a process that ends with the PID namespace.
func listenInChild(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	socket, err := l.(*net.TCPListener).File()
	if err != nil {
		return err
	}
	child := exec.Command("sleep", "600")
	child.ExtraFiles = []*os.File{socket}
	return errors.Join(child.Start(), socket.Close(), l.Close())
}

// alone returns namespaces in which the processes and ports of other tests are not visible.
func alone() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS}
}

// inside runs TestMain's measurement and returns the lines about each folder.
func inside(t *testing.T, attr *syscall.SysProcAttr, prepare string, dirs ...string) map[string]string {
	t.Helper()
	need.Root(t)
	program := filepath.Join(openDir(t), "disk.test")
	tempdir.InstallProgram(t, program)
	cmd := exec.CommandContext(t.Context(), program)
	cmd.Dir = "/"
	cmd.Env = append(os.Environ(), envInside+"="+strings.ReplaceAll(prepare, "\n", ";")+"\n"+strings.Join(dirs, " "))
	cmd.SysProcAttr = attr
	out, err := cmd.CombinedOutput()
	if errors.Is(err, fs.ErrPermission) || strings.Contains(string(out), "CANNOT PREPARE") {
		need.Granted(t, need.Namespaces, errors.Join(err, errors.New(string(out))))
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
	about := map[string]string{}
	for _, dir := range dirs {
		for line := range strings.Lines(string(out)) {
			if strings.HasPrefix(line, dir+": ") {
				about[dir] += line
			}
		}
	}
	return about
}

// openDir returns a folder that every user may enter.
func openDir(t *testing.T) string {
	t.Helper()
	dir := tempdir.New(t)
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	return dir
}

func wantAbout(t *testing.T, about map[string]string, dir string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(about[dir], w) {
			t.Errorf("%s: %q is missing in\n%s", filepath.Base(dir), w, about[dir])
		}
	}
}

// A real etcd outside of the PID namespace is found by its lock.
func TestAnEtcdInAnotherPIDNamespaceIsFound(t *testing.T) {
	base := openDir(t)
	etcdtest.Start(t, embedded.Options{Dir: base})
	data, err := filepath.Glob(filepath.Join(base, "*", "member"))
	if err != nil || len(data) != 1 {
		t.Fatalf("data directories %v, %v", data, err)
	}
	dir := filepath.Dir(data[0])
	beside := openDir(t)
	about := inside(t, alone(), "mount -t proc proc /proc", dir, data[0], beside)
	wantAbout(t, about, dir, disk.ErrEtcdRunning.Error(), "holds the lock of "+filepath.Join(dir, "member", "snap", "db"))
	wantAbout(t, about, data[0], disk.ErrEtcdRunning.Error())
	wantAbout(t, about, beside, "gentle false")
}

// Another user cannot look into the processes of root, but sees their names, arguments and ports.
func TestLongWhatReducesTheLoadForAnotherUser(t *testing.T) {
	need.SecondTier(t)
	const user = "12346"
	etcd := filepath.Join(openDir(t), "etcd")
	startEtcd := func(flag string) string {
		return fmt.Sprintf("cp -n /bin/sh %[1]s || :; %[1]s -c 'sleep 600; :' %s >/dev/null 2>&1 & until grep -q etcd /proc/$!/comm; do :; done", etcd, flag)
	}
	for name, tc := range map[string]struct {
		user, prepare, listen string
		want                  []string
	}{
		"other processes":           {user, "sleep 600 >/dev/null 2>&1 &", "", []string{"gentle false, unseen true"}},
		"etcd's files":              {user, "mkdir -m 700 DIR/member", "", []string{"gentle true", "permission denied", "warning reduced"}},
		"an etcd":                   {user, startEtcd("--config-file=x"), "", []string{"gentle true", "is an etcd"}},
		"an etcd on this disk":      {user, startEtcd("--data-dir=DIR"), "", []string{disk.ErrEtcdRunning.Error()}},
		"an etcd on another disk":   {user, startEtcd("--data-dir=/proc/etcd"), ":2379", []string{"gentle false"}},
		"a listener":                {user, ":", ":2380", []string{"gentle true", "port 2380"}},
		"a listener that root sees": {"", ":", ":2380", []string{"gentle false"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := openDir(t)
			t.Setenv(envUser, tc.user)
			t.Setenv(envListen, tc.listen)
			wantAbout(t, inside(t, alone(), "mount -t proc proc /proc; "+strings.ReplaceAll(tc.prepare, "DIR", dir), dir), dir, tc.want...)
		})
	}
}

// AppArmor denies the same look at open files as the missing capability does here.
func TestProcessesThatRootMayNotSeeReduceTheLoad(t *testing.T) {
	need.FirstTier(t)
	dir := openDir(t)
	t.Setenv(envUser, "0")
	about := inside(t, alone(), "mount -t proc proc /proc; sleep 600 >/dev/null 2>&1 &", dir)
	wantAbout(t, about, dir, "gentle true", "even root cannot inspect 1 other process,")
}

// Only root may write to /var/lib, where the folder will be.
func TestAnotherUserMeasuresTheFilesystemOfAMissingFolder(t *testing.T) {
	need.FirstTier(t)
	temp, closed := openDir(t), filepath.Join(openDir(t), "lib")
	dir := filepath.Join(closed, "etcd")
	t.Setenv(envUser, "12346")
	t.Setenv("TMPDIR", temp)
	prepare := fmt.Sprintf("mount -t proc proc /proc; mkdir -m 755 %s", closed)
	wantAbout(t, inside(t, alone(), prepare, dir), dir, "measured, gentle false")
	wantEmpty(t, closed)
}

func TestAnotherUserMeasuresTheFilesystemOfRootsDirectory(t *testing.T) {
	need.FirstTier(t)
	base := openDir(t)
	readable, private, used, mounted := base+"/readable", base+"/private", base+"/used", base+"/mounted"
	t.Setenv(envUser, "12346")
	prepare := "mount -t proc proc /proc; cd " + base + `
mkdir -m 755 readable used; mkdir -m 700 private used/member mounted; mount -t tmpfs -o mode=700 none mounted`
	about := inside(t, alone(), prepare, readable, private, used, mounted)
	wantAbout(t, about, readable, "measured, gentle false")
	wantAbout(t, about, private, "measured, gentle false")
	wantAbout(t, about, used, "measured, gentle true")
	wantAbout(t, about, mounted, disk.ErrCannotMeasure.Error())
}

// Overlays and loop devices are looked through, on real mounts.
func TestMemoryUnderneathIsFound(t *testing.T) {
	need.FirstTier(t)
	base := openDir(t)
	path := func(name string) string { return filepath.Join(base, name) }
	prepare := strings.ReplaceAll(`cd BASE; mkdir mem mem2 lower up work f-ov f-hidden f-disk f-loop f-file
mount -t tmpfs none mem; mount -t tmpfs none mem2; mkdir mem/u mem/w mem2/u mem2/w
mount -t overlay -o lowerdir=BASE/lower,upperdir=BASE/mem/u,workdir=BASE/mem/w none f-ov
mount -t overlay -o lowerdir=BASE/lower,upperdir=BASE/mem2/u,workdir=BASE/mem2/w none f-hidden
mount -t overlay -o lowerdir=BASE/lower,upperdir=BASE/up,workdir=BASE/work none f-disk
mount --move mem2 lower
for at in mem/img img; do truncate -s 16M $at; mkfs.ext4 -q $at; done
mount -o loop mem/img f-loop; mount -o loop img f-file`, "BASE", base)
	about := inside(t, &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}, prepare,
		path("f-ov"), path("f-hidden"), path("f-disk"), path("f-loop"), path("f-file"))
	wantAbout(t, about, path("f-ov"), disk.ErrCannotMeasure.Error(), "overlay over "+path("mem/u")+" (tmpfs), which is in memory")
	wantAbout(t, about, path("f-loop"), disk.ErrCannotMeasure.Error(), "ext4 over "+path("mem/img")+" (tmpfs), which is in memory")
	wantAbout(t, about, path("f-hidden"), "measured", "warning underneath", "not visible from here")
	wantAbout(t, about, path("f-file"), "measured", "warning underneath", path("img"))
	wantAbout(t, about, path("f-disk"), "measured", "warning overlay")
	if strings.Contains(about[path("f-disk")], "warning underneath") {
		t.Errorf("an overlay over a disk: %s", about[path("f-disk")])
	}
}
