// Package machine is how etcdkit reaches the computer on which it runs: its system paths, programs, processes,
// sockets and cgroups. A path that the user has typed does not belong here, and neither do the files of this process.
package machine

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"os/exec"
	"strings"
)

// Root is the root directory of a machine. As an fs.FS, it has the files of that machine.
//
// The zero value is a machine that has nothing, and to which nothing can be written. So code that was not given a
// machine cannot harm the real one.
type Root string

// Local is the real machine.
const Local Root = "/"

// Variable replaces Local with another root. It is for tests and the demo, and is not a supported interface.
const Variable = "INTERNAL_ETCDKIT_ROOT"

// nowhere stands for the zero Root. There is no process 0, and not even root can create this directory.
const nowhere Root = "/proc/0"

// Path returns where this process finds a path of the machine. A relative path stays as it is, and so does one
// that is below the root already.
func (r Root) Path(name string) string {
	prefix := strings.TrimSuffix(string(cmp.Or(r, nowhere)), "/")
	if !strings.HasPrefix(name, "/") || strings.HasPrefix(name+"/", prefix+"/") {
		return name
	}
	return prefix + name
}

// Command is exec.CommandContext for a program of the machine. One that PATH finds outside the root counts as missing.
func (r Root) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	if r.Path(cmd.Path) != cmd.Path {
		cmd.Err = &exec.Error{Name: program, Err: exec.ErrNotFound}
	}
	return cmd
}

// Open implements fs.FS.
func (r Root) Open(name string) (fs.File, error) { return os.DirFS("/").Open(r.inLocal(name)) }

// Stat implements fs.StatFS.
func (r Root) Stat(name string) (fs.FileInfo, error) { return fs.Stat(os.DirFS("/"), r.inLocal(name)) }

// ReadDir implements fs.ReadDirFS. Unlike Open, it does not wait at a pipe.
func (r Root) ReadDir(name string) ([]fs.DirEntry, error) { return os.ReadDir(r.Path("/" + name)) }

// Lstat implements fs.ReadLinkFS.
func (r Root) Lstat(name string) (fs.FileInfo, error) { return os.Lstat(r.Path("/" + name)) }

// ReadLink implements fs.ReadLinkFS.
func (r Root) ReadLink(name string) (string, error) { return os.Readlink(r.Path("/" + name)) }

// inLocal is Path for the names of package fs, which have no leading slash.
func (r Root) inLocal(name string) string { return strings.TrimSuffix(r.Path("/" + name)[1:], "/.") }
