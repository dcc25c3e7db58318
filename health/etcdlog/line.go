package etcdlog

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"time"
)

// Line is a line of a log, for a reader that needs more than its Event. Its strings are overwritten after the visit.
type Line struct {
	Number int64 // in its file, from 1
	// Message is what etcd's logger has written. Its Text is "" for other lines, and its Time may then be zero.
	Message
	// Plain is a line that etcd's logger has not written, such as a panic of the Go runtime. It lacks the journal's prefix.
	Plain string
	// Program is the name of the program that has printed Plain, if the journal says so. It is "" for a program that only
	// passes on what etcd prints.
	Program string
	// Stamp is the time in the journal's prefix of Plain, or zero. It has neither a zone nor a year, so only differences count.
	Stamp time.Time
	// IsText means that Message is in the text format of etcd 3.4. Its Time then has an unknown zone, and maybe no year.
	IsText bool
}

// Fatal returns the message and the error of a line after which etcd ends, or "".
func (l *Line) Fatal() string {
	if l.Text == "" {
		return FatalText(l.Plain)
	}
	if l.Text == "creating peer listener failed" { // people quote this error, and cut off the fatal one after it
		return l.Field("error")
	}
	return l.fatalText()
}

// Identity is what the beginning of a log says about its member.
type Identity struct {
	IsServer bool // an etcd server has written it, and not another program with the same format
	Name     string
	// Keys are each the same in all logs of this member, and in no other. There may be none.
	Keys  []string
	First time.Time // of the first line that has a time
}

// Identify reads as much of a log as it takes to recognize its member.
func Identify(ctx context.Context, log io.Reader) (id Identity, err error) {
	reading, enough := context.WithCancel(ctx)
	defer enough()
	hasID := false
	r := Reader{Visit: func(Event) {}}
	r.VisitLine = func(l *Line) {
		if id.First.IsZero() {
			id.First = l.Time
		}
		id.IsServer = id.IsServer || l.IsText || l.isOfServer() || strings.Contains(l.Plain, "etcd [flags]") // the usage after a wrong flag
		// Each etcd that starts without settings has the same name and ID.
		if name := l.Field("name"); l.Text == startMessage && id.Name == "" && name != "default" {
			id.Name = strings.Clone(name)
			id.Keys = append(id.Keys, name+" at "+l.fields.value("listen-peer-urls"))
		}
		if member := l.Field("local-member-id"); member != "" && !hasID {
			hasID = true
			if member != "8e9e05c52164694d" {
				id.Keys = append(id.Keys, strings.Clone(member))
			}
			enough()
		}
	}
	err = r.Read(reading, log)
	if hasID && ctx.Err() == nil {
		return id, nil
	}
	return id, err
}

// isOfServer looks at the package that has written a message. The gRPC proxy shares etcdmain with the server.
func (m Message) isOfServer() bool {
	caller := cmp.Or(m.caller, m.fields.raw("caller"))
	isIn := func(prefix string) bool { return strings.HasPrefix(caller, prefix) }
	return m.logger == "raft" || slices.ContainsFunc([]string{"etcdserver/", "etcdmain/etcd.go", "embed/", "rafthttp/", "mvcc/", "wal/", "txn/", "traceutil/"}, isIn)
}
