package db

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/histories"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
)

const dbHistoryHelp = `Shows every revision of a key that is still stored: when it was created, updated and
deleted, and the sizes of its values, never the values. For a Kubernetes object,
"etcdkit kube history" also shows who changed what.

etcd does not store when a key was written. A change log (see "etcdkit
snapshot archive") contains these times, accurate to about a second. Without a
change log, a change is only known to be older than the backup that contains it.
As REPO/@TIME, a time in the history selects a state that includes its change.

` + sources.Help + `
With a repository, the history covers all its backups and its change log.
"live" is the live cluster.

Exit codes: 0 shown; 1 the key was not found; 2 wrong usage; 4 a source or a
revision cannot be read.`

// prefixHistoryLimit is the default of --limit.
const prefixHistoryLimit = 50

func newDBHistoryCmd(a *app.App) *cobra.Command {
	var o histories.Options
	var filter changelog.Filter
	var prefix bool
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgSource, app.ArgSourceKey).Lists(),
		Use:         "history SOURCE KEY", Short: "Show when a key was written and deleted", Long: dbHistoryHelp,
		Example: "  etcdkit db history s3://backups/prod/ /config/app\n  etcdkit db history s3://backups/prod/ /config/ --prefix --deleted\n" +
			"  etcdkit db history live /config/app -o json",
		Args: cobra.ExactArgs(2),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			switch {
			case filter.Limit < 0:
				return cli.Usagef("invalid --limit %d: want 0 or more", filter.Limit)
			case prefix:
				filter.Prefix = []byte(args[1])
				return runPrefixHistory(ctx, &histories.Reader{Options: &o, App: a}, args[0], filter)
			case filter.Deleted || filter.Limit != prefixHistoryLimit:
				return cli.Usagef("--deleted and --limit require --prefix")
			}
			return runDBHistory(ctx, a, &o, args[0], args[1])
		}),
	}
	cmd.Flags().BoolVar(&prefix, "prefix", false, "show each revision in the change log that wrote or deleted keys beginning with KEY")
	cmd.Flags().BoolVar(&filter.Deleted, "deleted", false, "with --prefix, show only deletions")
	cmd.Flags().IntVar(&filter.Limit, "limit", prefixHistoryLimit, "with --prefix, show only the newest N revisions; 0 for all")
	o.Flags.Bind(cmd)
	o.BindTimeout(cmd)
	o.BindConsistency(cmd)
	return cmd
}

func runDBHistory(ctx context.Context, a *app.App, o *histories.Options, source, key string) error {
	o.From = sources.LiveOr(source)
	r := &histories.Reader{Options: o, App: a}
	r.History.Opaque, r.History.Selection = true, objects.Selection{Key: key, Name: key}
	if err := r.ReadAll(ctx); err != nil {
		return app.Unread(err)
	}
	events := r.History.Events(key)
	if len(events) == 0 {
		err := fmt.Errorf("key %q was not found in %s", key, source)
		if r.HasLog {
			err = hint.With(err, "show the changes of all keys that begin with it:%s", hint.Command("etcdkit", "db", "history", r.Source.Whole().String(), key, "--prefix"))
		}
		return r.OrIncomplete(hint.With(err, "list the keys:%s", hint.Command("etcdkit", "db", "keys", source)))
	}
	if err := a.Print(keyHistoryResult(key, events)); err != nil {
		return err
	}
	if last := events[len(events)-1]; last.Action == objects.Deleted && last.Source == histories.LogSource {
		noteBeforeDeletion(a, r.Source.Ref, last.Revision)
	}
	return r.OrIncomplete(nil)
}

// keyEvent is a change of a key, for programs.
type keyEvent struct {
	Action     string     `json:"action"`             // created, updated or deleted
	Revision   int64      `json:"revision"`           // 0 if it is unknown
	After      int64      `json:"after,omitempty"`    // an unknown revision is newer than this one
	Before     int64      `json:"before,omitempty"`   // an unknown revision is not newer than this one
	LogIndex   uint64     `json:"logIndex,omitempty"` // of a request in the write-ahead log, which etcd may have refused
	Source     string     `json:"source,omitempty"`   // where it was found
	Earliest   *time.Time `json:"earliest,omitempty"` // bounds the time
	Latest     *time.Time `json:"latest,omitempty"`
	ValueBytes int        `json:"valueBytes"`
	Rewritten  bool       `json:"rewritten"` // the value is the same as before
	Missing    int64      `json:"missing"`   // number of revisions before this one that are not stored
	MayMiss    bool       `json:"mayMiss"`   // further revisions may be missing before this one
}

func keyHistoryResult(key string, events []objects.Event) output.Result {
	view := struct {
		Key    string     `json:"key"`
		Events []keyEvent `json:"events"` // oldest first
	}{Key: output.Printable(key)}
	var rows [][]string
	for _, e := range events {
		view.Events = append(view.Events, keyEvent{
			Action: string(e.Action), Revision: e.Revision, After: e.After, Before: e.Before, LogIndex: e.LogIndex, Source: e.Source,
			Earliest: histories.TimeOrNil(e.Earliest), Latest: histories.TimeOrNil(e.Latest), ValueBytes: e.Size, Rewritten: e.Rewritten, Missing: e.Missing, MayMiss: e.MayMiss,
		})
		h := histories.Event{
			Revision: e.Revision, After: e.After, Before: e.Before, LogIndex: e.LogIndex, Rewritten: e.Rewritten, Missing: e.Missing, MayMiss: e.MayMiss,
		}
		size := "-"
		if e.Action != objects.Deleted {
			size = output.Bytes(int64(e.Size))
		}
		rows = append(rows, []string{h.RevisionCell(), string(e.Action), between(e.Earliest, e.Latest), size, h.Details()})
	}
	return output.Result{JSON: view, Table: func() ([]string, [][]string) { return []string{"revision", "action", "time", "size", "notes"}, rows }}
}

// between describes a time that is between two others, which are zero if they are unknown. The later one is
// rounded up, so it includes the change if it is used as a moment.
func between(earliest, latest time.Time) string {
	from, to := output.Time(earliest), output.Time(changelog.RoundUp(latest))
	switch {
	case earliest.IsZero() && latest.IsZero():
		return "unknown"
	case earliest.IsZero():
		return "before " + to
	case latest.IsZero():
		return "after " + from
	case latest.Sub(earliest) < objects.LogPrecision:
		return to
	case from[:len(time.DateOnly)] == to[:len(time.DateOnly)]:
		return from[:len(time.DateTime)] + " to" + to[len(time.DateOnly):]
	}
	return from + " to " + to
}
