package thisnode

import (
	"context"
	"errors"
	"io"
	"os/exec"
	"path"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// programTime limits a question to another program of the node.
const programTime = 5 * time.Second

// isKubeletInactive reports whether systemd says that the kubelet of the node below root does not run.
func isKubeletInactive(ctx context.Context, root machine.Root) bool {
	const inactive = 3
	kubelet := distro.KubeletOf(root)
	if kubelet.Manager != distro.Systemd {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, programTime)
	defer cancel()
	exit, ok := errors.AsType[*exec.ExitError](root.Command(ctx, "systemctl", "is-active", "--quiet", kubelet.Unit()).Run())
	return ok && exit.ExitCode() == inactive
}

// EtcdVersion returns the minor version of the etcd that a node would start, such as 3.6, or "" if it is unknown.
func EtcdVersion(ctx context.Context, root machine.Root, n distro.Node) string {
	if n.Etcd.Manager == distro.Systemd {
		return programVersion(ctx, root.Path(n.Etcd.UnitProgram(root)))
	}
	if len(n.SettingsFiles) == 0 {
		return ""
	}
	manifest, _ := readEnd(root, n.SettingsFiles[0]) // without it, the version is unknown
	return imageVersion(string(manifest))
}

// imageVersion returns the minor version of etcd in its manifest, or "".
func imageVersion(manifest string) string {
	return submatch(`(?m)^[ -]*image: ["']?\S*etcd:v?(3\.\d+)\.`, manifest)
}

// programVersion asks etcd itself. It runs no script, which could start a container, and no file of another user.
func programVersion(ctx context.Context, program string) string {
	if !path.IsAbs(program) || path.Base(program) != "etcd" {
		return ""
	}
	if ids := owner.Of(program); ids == nil || ids.UID != 0 {
		return ""
	}
	if !isBinary(program) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, programTime)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "--version")
	cmd.Env = []string{}
	out, _ := cmd.Output() // without an answer, the version is unknown
	return submatch(`etcd Version: (3\.\d+)\.`, string(out))
}

func isBinary(program string) bool {
	const magic = "\x7fELF"
	f, err := regular.Open(program)
	if err != nil {
		return false
	}
	defer f.Close()
	beginning, _ := io.ReadAll(io.LimitReader(f, int64(len(magic)))) // a part is not the magic
	return string(beginning) == magic
}

// FailureSince returns the message with which the etcd of a node has ended after a time, with its cause and the next
// step. It returns nil if etcd has not ended, or runs again.
func FailureSince(ctx context.Context, root machine.Root, n distro.Node, since time.Time) error {
	last := lastFailure(readRuns(ctx, root, Known{Node: n})).withFile(lastFailure(etcdlog.FileRuns(root, n)))
	if last.text == "" || last.isPast {
		return nil
	}
	if last.time.Before(since) { // its cause may have been repaired
		return nil
	}
	why, next := "", hint.Steps{readMessages(n)}
	if cause, isKnown := causeOf(last.text); isKnown {
		why = cause.What
		next = append(hint.Steps{{Why: cause.Next}}, next...)
	}
	return hint.With(errors.New(strings.TrimPrefix(why+"; "+last.String(), "; ")), "%s", next)
}
