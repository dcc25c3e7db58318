// Package logfiles finds the logs of etcd's members in the paths of a command line, and reads them.
package logfiles

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// StandardInput is the path for the input of the command.
const StandardInput = "-"

// Log is the log of one member.
type Log struct {
	Label  string   // for the report: the name of the member, or of its file
	Member string   // its name, or "" if that is unknown
	Files  []string // the oldest first
}

// A candidate is a file that may be a part of a Log.
type candidate struct {
	path string
	etcdlog.Identity
}

// Find returns the logs in files and directories. The files of one member in a directory become one log. With
// joinsFiles, so do those that are named one by one.
func Find(ctx context.Context, a *app.App, paths []string, joinsFiles bool) (logs []Log, err error) {
	var candidates []candidate
	for i, path := range paths {
		if path == "" {
			return nil, cli.Usagef("FILE is empty")
		}
		if slices.Contains(paths[:i], path) {
			return nil, cli.Usagef("%s is given twice", path)
		}
		info, err := os.Stat(path)
		var found []candidate
		switch {
		case path == StandardInput || err != nil: // reading it reports the error
			found, err = []candidate{{path: path}}, nil
		case info.IsDir():
			found, err = search(ctx, a, path)
		case info.Mode().IsRegular() && joinsFiles:
			c, _ := identify(ctx, path) // reading it reports the error
			found = []candidate{c}
		default: // a pipe can be read only once
			found = []candidate{{path: path}}
		}
		if err != nil {
			return nil, err
		}
		candidates = append(candidates, found...)
	}
	return join(candidates), nil
}

// search returns the files below a directory that an etcd server has written. It follows no link, because a link in a
// bundle can lead to the files of this machine.
func search(ctx context.Context, a *app.App, dir string) (found []candidate, _ error) {
	// The status of a pod quotes the end of an earlier log, and etcd's own files can quote anything.
	notLogs := []string{".yaml", ".yml", ".json", ".db", ".wal", ".snap"}
	err := filepath.WalkDir(dir+string(filepath.Separator), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || slices.Contains(notLogs, filepath.Ext(path)) {
			return err
		}
		c, err := identify(ctx, path)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, etcdlog.ErrArchive):
			a.Warn("%s was not read: it is an archive, which you can unpack", path)
		case c.IsServer:
			found = append(found, c)
		case errors.Is(err, fs.ErrPermission):
			return err
		}
		return nil
	})
	if err == nil && found == nil {
		err = cli.CannotTell(hint.With(fmt.Errorf("found no log of etcd in %s", dir), "pass the files themselves; a directory is not searched for links, or for files that end in .json"))
	}
	return found, err
}

func identify(ctx context.Context, path string) (c candidate, _ error) {
	c.path = path
	file, err := regular.Open(path)
	if err != nil {
		return c, err
	}
	defer file.Close()
	skipHole(file)
	c.Identity, err = etcdlog.Identify(ctx, file)
	if isRunOfContainer(filepath.Base(path)) && filepath.Dir(path) != "." {
		c.Keys = append(c.Keys, filepath.Dir(path))
	}
	return c, err
}

// isRunOfContainer recognizes the files in which the kubelet and must-gather keep the runs of one container in one directory.
func isRunOfContainer(name string) bool {
	run, _, isLog := strings.Cut(name, ".log")
	_, err := strconv.ParseUint(run, 10, 64)
	return isLog && (err == nil || run == "current" || run == "previous")
}

// join makes one log of the files that share a key.
func join(candidates []candidate) (logs []Log) {
	var groups [][]candidate
	for _, c := range candidates {
		sharesKey := func(other candidate) bool {
			return slices.ContainsFunc(other.Keys, func(key string) bool { return slices.Contains(c.Keys, key) })
		}
		joined := []candidate{c}
		groups = slices.DeleteFunc(groups, func(group []candidate) bool {
			isSame := slices.ContainsFunc(group, sharesKey)
			if isSame {
				joined = slices.Concat(group, joined)
			}
			return isSame
		})
		groups = append(groups, joined)
	}
	for _, group := range groups {
		slices.SortStableFunc(group, func(a, b candidate) int { return a.begin().Compare(b.begin()) })
		var log Log
		for _, c := range group {
			log.Member, log.Files = cmp.Or(c.Name, log.Member), append(log.Files, c.path)
		}
		logs = append(logs, log)
	}
	for i, log := range logs {
		logs[i].Label = labelOf(log, logs)
	}
	return logs
}

// begin returns where a file belongs among the others. The error for a wrong flag has no time.
func (c candidate) begin() time.Time {
	if c.First.IsZero() && !strings.Contains(filepath.Base(c.path), "previous") {
		return time.Unix(1<<40, 0)
	}
	return c.First
}

// labelOf returns the shortest name that no other log has.
func labelOf(log Log, all []Log) string {
	file := log.Files[len(log.Files)-1]
	isUnique := func(name func(Log) string) bool {
		return !slices.ContainsFunc(all, func(other Log) bool { return other.Files[0] != log.Files[0] && name(other) == name(log) })
	}
	switch {
	case file == StandardInput:
		return nameOf(file)
	case log.Member != "" && isUnique(func(l Log) string { return l.Member }):
		return log.Member
	case isUnique(func(l Log) string { return filepath.Base(l.Files[len(l.Files)-1]) }):
		return filepath.Base(file)
	}
	return file
}

// nameOf returns a path for a sentence.
func nameOf(path string) string {
	if path == StandardInput {
		return "standard input"
	}
	return path
}
