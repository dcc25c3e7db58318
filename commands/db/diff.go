package db

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/listing"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/etcd/etcdlock"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/output"
)

const dbDiffHelp = `Lists the keys that B has and A lacks (added), that A has and B lacks (removed), and
whose values differ (changed). Shows the sizes and the revisions of the values,
never the values. A key that was written again with the same value counts as equal.
The locks of etcdkit (` + etcdlock.Prefix + `) are compared only if --prefix names them.

` + sources.HelpOfTwo + `

Exit codes: 0 equal; 2 wrong usage, or a revision does not exist; 3 A and B
differ; 4 A or B cannot be read, or is damaged.`

type dbDiffOptions struct {
	sources.Flags
	prefix string
	revs   [2]int64
}

func newDBDiffCmd(a *app.App) *cobra.Command {
	var o dbDiffOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().PrintsRange().Takes(app.ArgSourceOrLive, app.ArgSourceOrLive).FlagTakes("prefix", app.ArgSourceKey).Lists(),
		Use:         "diff A B", Short: "List the keys that differ between two databases", Long: dbDiffHelp,
		Example: "  etcdkit db diff backup.db live\n  etcdkit db diff backup.db backup.db --rev 1000 --prefix /config/",
		Args:    cobra.ExactArgs(2),
		RunE:    a.Run(func(ctx context.Context, args []string) error { return o.run(ctx, a, args[0], args[1]) }),
	}
	o.Bind(cmd)
	o.BindTimeout(cmd)
	o.BindConsistency(cmd)
	cmd.Flags().StringVar(&o.prefix, "prefix", "", "compare only keys with this prefix")
	cmd.Flags().Int64Var(&o.revs[0], sources.RevisionOfA, 0, "")
	sources.BindRevisionOfB(cmd, &o.revs[1])
	return cmd
}

func (o *dbDiffOptions) run(ctx context.Context, a *app.App, names ...string) (err error) {
	var sides [2]keyspace.Side
	var open [2]*sources.Keyspace
	for i, name := range names {
		if o.revs[i] < 0 {
			return cli.Usagef("revision %d: a revision cannot be negative", o.revs[i])
		}
		o.Revision = o.revs[i]
		open[i], err = o.OpenKeys(ctx, a, sources.LiveOr(name))
		if err != nil {
			return sources.ErrorOf(name, err)
		}
		defer func() { err = errors.Join(err, open[i].Close()) }()
		sides[i] = keyspace.Side{Source: open[i].Named(), Range: keyspace.Range{Prefix: o.prefix, Revision: o.revs[i]}}
	}
	var found sources.Differences
	err = diffStream(ctx, sides, &found).Print(a)
	if err != nil {
		return app.Unread(err)
	}
	sources.NoteLogs(ctx, a, open[:]...)
	return found.Verdict(a, "key", "")
}

// keyChange is a key that differs, for programs.
type keyChange struct {
	Change    string       `json:"change"` // added, removed or changed
	Key       string       `json:"key"`
	KeyBase64 []byte       `json:"keyBase64,omitempty"` // set if the key is not valid UTF-8
	Before    *keyRevision `json:"before,omitempty"`    // in A
	After     *keyRevision `json:"after,omitempty"`     // in B
}

func diffStream(ctx context.Context, sides [2]keyspace.Side, found *sources.Differences) listing.Result[keyChange] {
	return listing.Result[keyChange]{
		Each: func(fn func(keyChange) error) error {
			_, err := keyspace.Diff(ctx, sides[0], sides[1], func(before, after *keyspace.Record) error {
				if isIgnoredLock(cmp.Or(before, after).Key, sides[0].Range.Prefix) {
					return nil
				}
				change := keyChangeOf(before, after, sides[0].Range.Prefix)
				found.Count(change.Change)
				return fn(change)
			})
			return err
		},
		Text:     keyChange.text,
		Paint:    output.Changes,
		Header:   []string{"change", "key", "bytes in A", "revision in A", "bytes in B", "revision in B"},
		Optional: []string{"revision in A", "revision in B", "bytes in A", "bytes in B"},
		Row: func(c keyChange) []string {
			return append(append([]string{c.Change, c.Key}, c.Before.cells()...), c.After.cells()...)
		},
	}
}

// isIgnoredLock reports whether a key is a lock of etcdkit that the user has not asked for. Each
// state in a change log has the lock of its archiver, which is not part of the user's data.
func isIgnoredLock(key []byte, asked string) bool {
	return bytes.HasPrefix(key, []byte(etcdlock.Prefix)) && !strings.HasPrefix(asked, keyspace.OwnPrefix)
}

func keyChangeOf(before, after *keyspace.Record, asked string) keyChange {
	c := keyChange{Change: sources.ChangeChanged}
	if after == nil {
		c.Change = sources.ChangeRemoved
	} else {
		v := viewOfRecord(after, asked)
		c.Key, c.KeyBase64, c.After = v.Key, v.KeyBase64, &v.keyRevision
	}
	if before == nil {
		c.Change = sources.ChangeAdded
	} else {
		v := viewOfRecord(before, asked)
		c.Key, c.KeyBase64, c.Before = v.Key, v.KeyBase64, &v.keyRevision
	}
	return c
}

func (c keyChange) text() string {
	detail := ""
	switch c.Change {
	case sources.ChangeAdded:
		detail = c.After.text()
	case sources.ChangeRemoved:
		detail = c.Before.text()
	default:
		detail = c.Before.text() + "; now " + c.After.text()
	}
	return fmt.Sprintf("%-7s  %s  (%s)", c.Change, output.Printable(c.Key), detail)
}

func (r *keyRevision) text() string {
	return fmt.Sprintf("%s at revision %d", output.Bytes(int64(r.ValueBytes)), r.ModRevision)
}

// cells returns the cells of a table; those of a missing key are empty.
func (r *keyRevision) cells() []string {
	if r == nil {
		return []string{"", ""}
	}
	return []string{fmt.Sprint(r.ValueBytes), fmt.Sprint(r.ModRevision)}
}
