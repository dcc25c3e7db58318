package logfiles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// ErrSeveralMembers means that a log was read to its end, but is not that of a single member.
var ErrSeveralMembers = errors.New("the messages of several members")

// Read passes the files of a log to a reader, and returns what they show about starts, quorum and other clusters.
// With searches, it also looks for known messages in the lines of other programs.
func (l Log) Read(ctx context.Context, a *app.App, reader *etcdlog.Reader, searches bool) ([]thisnode.LogProblem, error) {
	var tracker thisnode.LogTracker
	reader.VisitLine = tracker.Add
	if searches {
		reader.VisitText = tracker.Search
	}
	for _, file := range l.Files {
		tracker.File = nameOf(file)
		reader.SkipRepeats()
		err := readFile(ctx, a, reader, file)
		switch {
		case errors.Is(err, etcdlog.ErrArchive):
			return nil, cli.CannotTell(hint.With(err, "unpack it, and pass the directory"))
		case errors.Is(err, etcdlog.ErrNotText):
			return nil, cli.CannotTell(hint.With(err, "pass a log; if a rotation has left zeros in it, remove them with tr -d '\\0'"))
		case errors.Is(err, io.ErrUnexpectedEOF):
			a.Warn("%s is cut off; only its beginning was read", filepath.Base(tracker.File))
		case err != nil:
			return nil, err
		}
	}
	if reader.IsReversed() {
		return nil, cli.Usage(hint.With(fmt.Errorf("%s has its newest messages first", l.Label), "run journalctl without -r or logcli with --forward, or reverse the lines with tac"))
	}
	if tracker.IsOfSeveralMembers() {
		return nil, cli.Usage(hint.With(fmt.Errorf("%s has %w", tracker.File, ErrSeveralMembers), "pass a file for each member, or a directory with them"))
	}
	return tracker.Problems(l.Member, l.Label), nil
}

func readFile(ctx context.Context, a *app.App, reader *etcdlog.Reader, name string) error {
	in := a.Input()
	if name != StandardInput {
		file, err := os.Open(name) //nolint:gosec,forbidigo // the user names the file, which can be the pipe of <(kubectl logs)
		if err != nil {
			return err
		}
		defer file.Close()
		defer context.AfterFunc(ctx, func() { _ = file.Close() })() // this ends a read from a pipe
		skipHole(file)
		in = file
	}
	err := reader.Read(ctx, in)
	if _, hasName := errors.AsType[*fs.PathError](err); err != nil && !hasName {
		return fmt.Errorf("read %s: %w", nameOf(name), err)
	}
	return err
}

// skipHole skips the zeros with which a log begins after logrotate has truncated it below a running program.
func skipHole(file *os.File) {
	if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
		_, _ = file.Seek(regular.NextData(file, 0), io.SeekStart) // otherwise they are read
	}
}

// NotUnderstood returns the failure for logs without a message of etcd.
func NotUnderstood(lines int64, labels string) error {
	err := fmt.Errorf("found no message of etcd in %s of %s", output.Count(int(lines), "line"), labels)
	return cli.CannotTell(hint.With(err, "pass the messages of an etcd server, as text or JSON (not CSV), plain or compressed with gzip; "+
		"join indented messages with jq -c; for slowlog, etcd 3.4 needs --logger=zap"))
}
