// Package reference builds the upstream programs that this project is measured
// against: the etcd servers of every supported version, etcdctl, etcdutl, and
// versitygw, an S3 server over a folder. It also builds a Kubernetes control plane.
//
// Each program has a module file of its own, mod/<program>.mod with its .sum,
// whose tool line names the package to build. So no program's dependencies
// move another's, or this module's. The programs of Kubernetes share one.
//
// The programs of the first tier use this module's versions of the libraries that both need, so that Go
// compiles those only once. The price is that they do not have exactly the libraries of upstream's release.
package reference

import (
	"bytes"
	"context"
	"crypto/sha256"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/etcdkit/etcdkit/test/support/need"
)

// A Program is one upstream program at one version, written as name-version.
type Program string

// The programs that can be built. Etcd35, Etcd36 and Etcd37 are the newest
// patches of the supported versions.
const (
	Etcd35    Program = "etcd-3.5.37"
	Etcd36    Program = "etcd-3.6.18"
	Etcd37    Program = "etcd-3.7.5"
	Etcdctl   Program = "etcdctl-3.7.5"
	Etcdutl   Program = "etcdutl-3.7.5"
	Versitygw Program = "versitygw-1.12.0"

	// Etcdctl35 still has the commands for files. Its module file pins the same
	// versions as that of Etcd35, so the two share their compiled packages.
	Etcdctl35 Program = "etcdctl-3.5.37"

	// Kine gives Kubernetes a part of etcd's API over SQLite. Without cgo, it uses an SQLite that was translated to Go.
	Kine Program = "kine-0.18.0"

	// Etcd3515 leaves members behind that come back in 3.6 (etcd-io/etcd#19557).
	// It is not among All: the full tests build it when they need it.
	Etcd3515 Program = "etcd-3.5.15"

	// The programs of Kubernetes are not among All either: to build them takes a
	// quarter of an hour.
	KubeAPIServer         Program = "kube-apiserver-1.37.3"
	KubeControllerManager Program = "kube-controller-manager-1.37.3"
	Kubectl               Program = "kubectl-1.37.3"
)

// EnvDir names the variable that moves the folder in which the programs are
// kept, by default etcdkit/reference in the user's cache folder.
const EnvDir = "ETCDKIT_REFERENCE_DIR"

const (
	buildTimeout = 45 * time.Minute // of one program, cold, on a busy machine
	lockPoll     = 200 * time.Millisecond
)

// A program is its two files: a .mod without its .sum does not build.
//
//go:embed mod/*.mod mod/*.sum
var mods embed.FS

// All returns every program.
func All() []Program { return append(append(OlderServers(), Etcdctl35, Kine), Newest()...) }

// Newest returns the programs that most tests of the first tier need.
func Newest() []Program { return []Program{Etcd37, Etcdctl, Etcdutl, Versitygw} }

// OlderServers returns the supported etcd servers before the newest.
func OlderServers() []Program { return []Program{Etcd35, Etcd36} }

// Servers returns the etcd server of every supported version, oldest first.
func Servers() []Program { return append(OlderServers(), Etcd37) }

// Name returns the program's file name, such as "etcdctl".
func (p Program) Name() string {
	return string(p[:strings.LastIndexByte(string(p), '-')]) + exe()
}

// Version returns the program's version, such as "3.7.5".
func (p Program) Version() string {
	return string(p[strings.LastIndexByte(string(p), '-')+1:])
}

// module returns the name of the program's module file.
func (p Program) module() string {
	if strings.HasPrefix(string(p), "kube") {
		return "kubernetes-" + p.Version()
	}
	return string(p)
}

// Path returns the path of the program, and builds it if no test has yet. It
// fails the test if that is not possible.
func Path(t testing.TB, p Program) string {
	t.Helper()
	need.FirstTier(t)
	if p == Etcd34 {
		return packagedPath(t)
	}
	path, err := Build(t.Context(), p)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Build returns the path of the program, and builds it unless it is in the
// cache already. Any number of processes may ask at once: one builds.
func Build(ctx context.Context, p Program) (string, error) {
	return BuildWith(ctx, p, func(string) {})
}

// BuildWith is Build, and calls step with each module that is downloaded and each package that is compiled.
func BuildWith(ctx context.Context, p Program, step func(string)) (string, error) {
	if p == Etcd34 {
		return fetchPackaged(ctx)
	}
	files, err := filesOf(p)
	if err != nil {
		return "", err
	}
	root, err := cacheDir()
	if err != nil {
		return "", fmt.Errorf("build %s: %w", p, err)
	}
	dir := filepath.Join(root, string(p)+"-"+files.key())
	path := filepath.Join(dir, p.Name())
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if err := os.MkdirAll(root, 0o755); err != nil {
		return "", fmt.Errorf("build %s: %w", p, err)
	}
	ctx, cancel := context.WithTimeout(ctx, buildTimeout)
	defer cancel()
	unlock, err := lock(ctx, dir+".lock")
	if err != nil {
		return "", fmt.Errorf("build %s: wait for another build of the same program: %w", p, err)
	}
	defer unlock()
	if _, err := os.Stat(path); err == nil {
		return path, nil // the process before us built it
	}
	if err := files.build(ctx, p, dir, step); err != nil {
		return "", fmt.Errorf("build %s: %w", p, err)
	}
	return path, nil
}

// moduleFiles are the two files that pin a program.
type moduleFiles struct{ mod, sum []byte }

func filesOf(p Program) (moduleFiles, error) {
	mod, err := mods.ReadFile("mod/" + p.module() + ".mod")
	if errors.Is(err, fs.ErrNotExist) {
		return moduleFiles{}, fmt.Errorf("build %s: unknown program; known: %v", p, All())
	}
	if err != nil {
		return moduleFiles{}, err
	}
	sum, err := mods.ReadFile("mod/" + p.module() + ".sum")
	return moduleFiles{mod: mod, sum: sum}, err
}

// key identifies a build by its dependencies, toolchain and platform.
func (f moduleFiles) key() string {
	h := sha256.New()
	h.Write(f.mod)
	h.Write(f.sum)
	fmt.Fprintln(h, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return fmt.Sprintf("%x", h.Sum(nil)[:4])
}

// tool returns the program's package, which a tool line of the module file names.
func (f moduleFiles) tool(p Program) (string, error) {
	for line := range strings.Lines(string(f.mod)) {
		pkg, ok := strings.CutPrefix(strings.TrimSpace(line), "tool ")
		if ok && (p.module() == string(p) || strings.HasSuffix(pkg+exe(), "/"+p.Name())) {
			return pkg, nil
		}
	}
	return "", errors.New("the module file has no tool line for it")
}

// build compiles the program next to dir, and moves it there when it is complete. The caller holds the
// lock, so other files next to dir are leftovers of a killed build.
func (f moduleFiles) build(ctx context.Context, p Program, dir string, step func(string)) error {
	pkg, err := f.tool(p)
	if err != nil {
		return err
	}
	tmp := dir + ".tmp"
	if err := os.RemoveAll(tmp); err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	if err := os.MkdirAll(tmp, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(tmp, "go.mod"), f.mod, 0o644); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(tmp, "go.sum"), f.sum, 0o644); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-v", "-mod=readonly", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", p.Name(), pkg)
	cmd.Dir = tmp
	// Nothing of the caller's build may reach this one, but where modules come from. With the
	// settings of the Makefile, packages that etcdkit also uses are compiled only once.
	cmd.Env = append(os.Environ(), "GOFLAGS=", "GOWORK=off", "CGO_ENABLED=0", "GOOS="+runtime.GOOS, "GOARCH="+runtime.GOARCH)
	out := &lines{each: step}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("go build %s: %w\n%s", pkg, err, bytes.TrimSpace(out.messages))
	}
	return os.Rename(tmp, dir)
}

// lines passes each line on, and keeps those that are not the name of a compiled package.
type lines struct {
	each     func(string)
	rest     []byte // of an incomplete line
	messages []byte
}

func (l *lines) Write(p []byte) (int, error) {
	l.rest = append(l.rest, p...)
	for {
		line, rest, found := bytes.Cut(l.rest, []byte("\n"))
		if !found {
			return len(p), nil
		}
		if bytes.ContainsAny(line, " :") {
			l.messages = append(append(l.messages, line...), '\n')
		}
		l.each(string(line))
		l.rest = rest
	}
}

func cacheDir() (string, error) {
	if dir := os.Getenv(EnvDir); dir != "" {
		return filepath.Abs(dir)
	}
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, "etcdkit", "reference"), nil
}

// lock takes the lock file, waiting until ctx ends.
func lock(ctx context.Context, path string) (unlock func(), err error) {
	for {
		f, err := fileutil.TryLockFile(path, os.O_CREATE|os.O_RDWR, 0o644)
		if err == nil {
			return func() { _ = f.Close() }, nil
		}
		if !errors.Is(err, fileutil.ErrLocked) {
			return nil, err
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(lockPoll):
		}
	}
}

func exe() string {
	if runtime.GOOS == "windows" {
		return ".exe"
	}
	return ""
}
