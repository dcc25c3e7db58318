package etcdlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// ErrNoLog means that the node has no journal, log file or pod log of etcd.
var ErrNoLog = errors.New("found no messages of etcd on this machine")

// leadIn is how much of the log before Since is read, to know whether the first new leader was planned.
const leadIn = time.Minute

// ReadNode reads the log of the node's etcd: the file that --log-outputs names, the journal, or the files of the pod.
// root has the files of the node. ReadNode returns where the log is, also with an error.
func (r *Reader) ReadNode(ctx context.Context, root machine.Root, n distro.Node) (source string, err error) {
	if name := n.LogFile(); name != "" {
		return name, r.readFiles(ctx, root, withRotated(root, strings.TrimPrefix(name, "/")))
	}
	if n.Journal != "" {
		return "the journal of " + n.Journal, r.readJournal(ctx, root, n.Journal)
	}
	var names []string
	for _, log := range distro.PodLogs(root) {
		names = append(names, log.Name)
	}
	if len(names) > 0 {
		return "/" + path.Dir(names[len(names)-1]), r.readFiles(ctx, root, names)
	}
	if _, err := fs.ReadDir(root, "var/log/pods"); errors.Is(err, fs.ErrPermission) {
		return "/var/log/pods", fs.ErrPermission
	}
	return "", ErrNoLog
}

// withRotated returns a file and the older ones that etcd (etcd-TIME.log) or logrotate (etcd.log.1, etcd.log-DATE)
// has made of it, the oldest first.
func withRotated(root fs.FS, name string) []string {
	folder := path.Dir(name)
	base := path.Base(name)
	prefixes := []string{base + ".", base + "-", strings.TrimSuffix(base, path.Ext(base)) + "-2"}
	entries, _ := fs.ReadDir(root, folder) // the file itself may be readable nevertheless
	var older []fs.FileInfo
	for _, entry := range entries {
		isRotated := slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(entry.Name(), prefix) })
		if info, err := entry.Info(); err == nil && isRotated {
			older = append(older, info)
		}
	}
	slices.SortStableFunc(older, func(a, b fs.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	var names []string
	for _, info := range older {
		names = append(names, path.Join(folder, info.Name()))
	}
	return append(names, name)
}

func (r *Reader) readFiles(ctx context.Context, root fs.FS, names []string) error {
	if r.VisitEarlier != nil {
		r.readEarlierFile(ctx, root, names)
	}
	for i, name := range names {
		err := r.readFile(ctx, root, name, r.Since.Add(-leadIn))
		wasRotatedAway := errors.Is(err, fs.ErrNotExist) && i < len(names)-1
		if err != nil && !wasRotatedAway {
			return err
		}
	}
	return nil
}

// earlier returns a reader that only serves VisitEarlier.
func (r *Reader) earlier() *Reader {
	return &Reader{Since: r.Since, Visit: func(Event) {}, VisitEarlier: r.VisitEarlier}
}

// readEarlierFile reads the end of the newest file that readFile skips because of its age.
func (r *Reader) readEarlierFile(ctx context.Context, root fs.FS, names []string) {
	for _, name := range slices.Backward(names) {
		info, err := fs.Stat(root, name)
		if err != nil || !info.ModTime().Before(r.Since.Add(-leadIn)) {
			continue
		}
		if !strings.HasSuffix(name, ".gz") { // it would have to be read whole
			_ = r.earlier().readFile(ctx, root, name, info.ModTime()) // then nothing is known about that time
		}
		return
	}
}

func (r *Reader) readFile(ctx context.Context, root fs.FS, name string, from time.Time) error {
	info, err := fs.Stat(root, name)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() || info.ModTime().Before(from) { // a pipe would block
		return nil
	}
	file, err := root.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	if at, ok := file.(io.ReaderAt); ok && !strings.HasSuffix(name, ".gz") {
		offset := offsetBefore(ctx, at, info.Size(), from)
		r.isRest = offset > 0 // it is in the middle of a line
		return r.Read(ctx, io.NewSectionReader(at, offset, info.Size()-offset))
	}
	return r.Read(ctx, file)
}

// offsetBefore returns an offset at which the messages of a file are older than a time, or 0.
// It tries distances from the end that double, so a large file costs little more than its recent part.
func offsetBefore(ctx context.Context, file io.ReaderAt, size int64, t time.Time) int64 {
	const sample = 64 << 10
	for distance := int64(1 << 20); distance < size; distance *= 2 {
		isOlder := false
		probe := Reader{isRest: true, Visit: func(e Event) { isOlder = e.Time.Before(t) }}
		if probe.Read(ctx, io.NewSectionReader(file, size-distance, sample)) == nil && isOlder {
			return size - distance
		}
	}
	return 0
}

func journalctl(ctx context.Context, root machine.Root, args ...string) *exec.Cmd {
	return root.Command(ctx, "journalctl", slices.Concat(args, []string{"--quiet", "--no-pager"})...)
}

// readJournal asks for the bare messages, which is the fastest format. They contain their own times.
func (r *Reader) readJournal(ctx context.Context, root machine.Root, unit string) error {
	args := []string{"--unit", unit, "--output", "cat", "--all"}
	from := max(0, r.Since.Add(-leadIn).Unix())
	if r.VisitEarlier != nil {
		last := []string{fmt.Sprintf("--until=@%d", from), "--reverse", "--lines", "100"}
		out, _ := journalctl(ctx, root, slices.Concat(args, last)...).Output() // the next call reports an error
		lines := strings.Split(string(out), "\n")
		slices.Reverse(lines)
		_ = r.earlier().Read(ctx, strings.NewReader(strings.Join(lines, "\n")))
	}
	if !r.Since.IsZero() {
		args = append(args, fmt.Sprintf("--since=@%d", from))
	}
	cmd := journalctl(ctx, root, args...)
	var complaint strings.Builder
	cmd.Stderr = &complaint
	cmd.WaitDelay = time.Second
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	before := r.Lines
	readErr := r.Read(ctx, out)
	_ = out.Close() // this ends a journalctl that has more to write
	err = cmd.Wait()
	switch {
	case readErr != nil:
		return readErr
	case r.Lines == before && isJournalHidden(ctx, root):
		return cmp.Or(context.Cause(ctx), fs.ErrPermission)
	case err != nil:
		return fmt.Errorf("journalctl: %w: %s", err, strings.TrimSpace(complaint.String()))
	}
	return nil
}

// isJournalHidden reports whether this user sees no message of the system at all. journalctl shows a user only
// the files that it can open, so a unit without messages looks the same as a lack of permission.
func isJournalHidden(ctx context.Context, root machine.Root) bool {
	if os.Geteuid() <= 0 {
		return false
	}
	last, _ := journalctl(ctx, root, "--system", "--lines", "1").Output() // it fails if it can open no file
	return len(last) == 0
}
