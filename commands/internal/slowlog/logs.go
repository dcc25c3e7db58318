package slowlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/diagnosis/etcdlog"
	"github.com/etcdkit/etcdkit/internal/diagnosis/slowlog"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

const standardInput = "-"

// logs reads the logs of the members into one analysis.
type logs struct {
	app        *app.App
	since      time.Time
	analysis   *slowlog.Analysis
	sources    []source
	histograms []slowlog.Histogram
}

// analyze reads the files, or else the log of this node.
func analyze(ctx context.Context, a *app.App, files []string, since time.Time) (findings, error) {
	a.SaveMemory()
	l := logs{app: a, since: since, analysis: slowlog.NewAnalysis()}
	var err error
	if len(files) > 0 {
		err = l.readFiles(ctx, files)
	} else {
		err = l.readDefault(ctx)
	}
	if ctx.Err() != nil {
		return findings{}, context.Cause(ctx)
	}
	if err != nil {
		return findings{}, err
	}
	report, hasEvents := l.analysis.Report()
	if !hasEvents {
		return findings{}, cli.CannotTell(hint.With(fmt.Errorf("found no message of etcd since %s", output.Time(l.since)), "pass an earlier --since"))
	}
	return findings{Sources: l.sources, Report: report, Histograms: append([]slowlog.Histogram{}, l.histograms...)}, nil
}

// readDefault reads the log of this node, or standard input. On a node, it does not read a pipe: ssh gives every
// command one, which never ends.
func (l *logs) readDefault(ctx context.Context) error {
	input := inputMode(l.app.In)
	if input.IsRegular() {
		return l.readFiles(ctx, []string{standardInput})
	}
	isPipe := input&fs.ModeNamedPipe != 0
	err := l.readNode(ctx)
	switch {
	case errors.Is(err, etcdlog.ErrNoLog) && isPipe:
		l.app.Note("this machine has no messages of etcd; reading standard input")
		return l.readFiles(ctx, []string{standardInput})
	case errors.Is(err, etcdlog.ErrNoLog):
		return cli.CannotTell(hint.With(err, "run the command on a node of the cluster, or pass the messages of its members:%s", hint.Command("etcdkit", "slowlog", "FILE")))
	case isPipe:
		l.app.Note("standard input was not read; to read it, pass - as the FILE")
	}
	return err
}

func inputMode(in io.Reader) fs.FileMode {
	if file, ok := in.(interface{ Stat() (fs.FileInfo, error) }); ok {
		if info, err := file.Stat(); err == nil {
			return info.Mode()
		}
	}
	return fs.ModeIrregular
}

// findNode returns the etcd of this machine, whichever cluster the settings select. It can return a node of which
// little is known, because the files of a pod are found without it.
func (l *logs) findNode() (distro.Node, error) {
	global := l.app.Global
	if global.Typed("endpoints") || global.Typed("context") {
		l.app.Note("slowlog reads the messages on this machine; --endpoints and --context only select the cluster for --report")
	}
	if global.Discover == "none" {
		return distro.Node{}, etcdlog.ErrNoLog
	}
	node, err := distro.Find(l.app.Machine, global.Discover)
	if err != nil && global.Discover != distro.Auto {
		return node, cli.Usage(err)
	}
	return node, nil
}

func (l *logs) readNode(ctx context.Context) error {
	node, err := l.findNode()
	if err != nil {
		return err
	}
	since := l.since
	if since.IsZero() {
		since = l.app.Now().Add(-24 * time.Hour)
	}
	reader := etcdlog.Reader{Since: since, Visit: l.analysis.Member(cmp.Or(node.MemberName, "this node"))}
	place, err := reader.ReadNode(ctx, l.app.Machine, node)
	switch {
	case errors.Is(err, etcdlog.ErrNoLog):
		return err
	case errors.Is(err, fs.ErrPermission):
		return hint.With(fmt.Errorf("read %s: %w", place, err), "run etcdkit as root")
	case err != nil:
		return fmt.Errorf("read %s: %w", place, err)
	case reader.Lines.Understood == 0:
		err = fmt.Errorf("found no message of etcd in %s since %s", place, output.Time(since))
		return cli.CannotTell(hint.With(err, "pass an earlier --since, and run etcdkit as root"))
	}
	l.histograms, err = readHistograms(ctx, node)
	if err != nil && ctx.Err() == nil {
		l.app.Note("the metrics of this member were not read: %v", err)
	}
	l.since = since
	l.sources = append(l.sources, sourceOf(place, reader.Lines))
	return nil
}

func (l *logs) readFiles(ctx context.Context, files []string) error {
	for i, file := range files {
		if file == "" {
			return cli.Usagef("FILE is empty")
		}
		if slices.Contains(files[:i], file) {
			return cli.Usagef("%s is given twice", file)
		}
	}
	for _, file := range files {
		name := memberName(file, files)
		reader := etcdlog.Reader{Since: l.since, Visit: l.analysis.Member(name)}
		err := l.readFile(ctx, &reader, file)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			l.app.Warn("%s is cut off; only its beginning was read", name)
		} else if err != nil {
			return err
		}
		if reader.IsReversed() {
			return cli.Usage(hint.With(fmt.Errorf("%s has its newest messages first", name), "run journalctl without -r or logcli with --forward, or reverse the lines with tac"))
		}
		l.sources = append(l.sources, sourceOf(name, reader.Lines))
	}
	return l.checkUnderstood()
}

func (l *logs) readFile(ctx context.Context, reader *etcdlog.Reader, name string) error {
	if name == standardInput {
		return reader.Read(ctx, l.app.Input())
	}
	file, err := os.Open(name) //nolint:gosec,forbidigo // the user names the file, which can be the pipe of <(kubectl logs)
	if err != nil {
		return err
	}
	defer file.Close()
	defer context.AfterFunc(ctx, func() { _ = file.Close() })() // this ends a read from a pipe
	err = reader.Read(ctx, file)
	if _, hasName := errors.AsType[*fs.PathError](err); err != nil && !hasName {
		return fmt.Errorf("read %s: %w", name, err)
	}
	return err
}

// memberName returns the name of a file without its folder, unless that is ambiguous.
func memberName(file string, all []string) string {
	if file == standardInput {
		return "standard input"
	}
	hasSameName := func(other string) bool { return other != file && filepath.Base(other) == filepath.Base(file) }
	if slices.ContainsFunc(all, hasSameName) {
		return file
	}
	return filepath.Base(file)
}

// checkUnderstood fails if no file has a message of etcd, and warns of single files without one.
func (l *logs) checkUnderstood() error {
	if slices.ContainsFunc(l.sources, func(s source) bool { return s.Understood > 0 }) {
		for _, s := range l.sources {
			if s.Understood == 0 {
				l.app.Warn("%s has no message of etcd", s.Name)
			}
		}
		return nil
	}
	err := fmt.Errorf("found no message of etcd in %s of %s", output.Count(int(totalLines(l.sources).Unknown), "line"), sourceNames(l.sources))
	return cli.CannotTell(hint.With(err, "pass the messages of an etcd server of 3.5 or later, as text or JSON (not CSV), plain or compressed with gzip; "+
		"join indented messages with jq -c; etcd 3.4 needs --logger=zap"))
}
