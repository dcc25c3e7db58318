package commands

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/progress"
)

const dbDiffHelp = `Lists the keys that B has and A lacks (added), that A has and B lacks (removed), and
whose values differ (changed). Shows the sizes and the revisions of the values,
never the values. A key that was written again with the same value counts as equal.

` + twoSourcesHelp + `

Exit codes: 0 equal; 2 wrong usage, or a revision does not exist; 3 A and B
differ; 4 A or B cannot be read, or is damaged.`

type dbDiffOptions struct {
	sourceFlags
	prefix string
	revs   [2]int64
}

func newDBDiffCmd(a *app.App) *cobra.Command {
	var o dbDiffOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgSourceOrLive, app.ArgSourceOrLive).FlagTakes("prefix", app.ArgSourceKey),
		Use:         "diff A B", Short: "List the keys that differ between two databases", Long: dbDiffHelp,
		Example: "  etcdkit db diff backup.db live\n  etcdkit db diff backup.db backup.db --rev 1000 --prefix /config/",
		Args:    cobra.ExactArgs(2),
		RunE:    a.Run(func(ctx context.Context, args []string) error { return o.run(ctx, a, args[0], args[1]) }),
	}
	o.bind(cmd)
	o.bindTimeout(cmd)
	o.bindConsistency(cmd)
	cmd.Flags().StringVar(&o.prefix, "prefix", "", "compare only keys with this prefix")
	cmd.Flags().Int64Var(&o.revs[0], revisionOfA, 0, "")
	bindRevisionOfB(cmd, &o.revs[1])
	return cmd
}

func (o *dbDiffOptions) run(ctx context.Context, a *app.App, names ...string) (err error) {
	var sides [2]keyspace.Side
	var open [2]*openKeys
	for i, name := range names {
		if o.revs[i] < 0 {
			return cli.Usagef("revision %d: a revision cannot be negative", o.revs[i])
		}
		o.revision = o.revs[i]
		if open[i], err = o.keys(ctx, a, liveOr(name), progress.Discard); err != nil {
			return sourceError(name, err)
		}
		defer func() { err = errors.Join(err, open[i].Close()) }()
		sides[i] = keyspace.Side{Source: open[i].named(), Range: keyspace.Range{Prefix: o.prefix, Revision: o.revs[i]}}
	}
	var found differences
	err = diffStream(ctx, sides, &found).print(a)
	if err != nil {
		return app.Unread(err)
	}
	noteLogs(ctx, a, open[:]...)
	return found.verdict(a, "key", "")
}

// keyChange is a key that differs, for programs.
type keyChange struct {
	Change    string       `json:"change"` // added, removed or changed
	Key       string       `json:"key"`
	KeyBase64 []byte       `json:"keyBase64,omitempty"` // set if the key is not valid UTF-8
	Before    *keyRevision `json:"before,omitempty"`    // in A
	After     *keyRevision `json:"after,omitempty"`     // in B
}

func diffStream(ctx context.Context, sides [2]keyspace.Side, found *differences) stream[keyChange] {
	return stream[keyChange]{
		each: func(fn func(keyChange) error) error {
			_, err := keyspace.Join(ctx, sides[0], sides[1], func(before, after *keyspace.Record) error {
				if before != nil && after != nil && bytes.Equal(before.Value, after.Value) {
					return nil
				}
				change := keyChangeOf(before, after, sides[0].Range.Prefix)
				found.count(change.Change)
				return fn(change)
			})
			return err
		},
		text:     keyChange.text,
		paint:    output.Changes,
		header:   []string{"change", "key", "bytes in A", "revision in A", "bytes in B", "revision in B"},
		optional: []string{"revision in A", "revision in B", "bytes in A", "bytes in B"},
		row: func(c keyChange) []string {
			return append(append([]string{c.Change, c.Key}, c.Before.cells()...), c.After.cells()...)
		},
	}
}

func keyChangeOf(before, after *keyspace.Record, asked string) keyChange {
	c := keyChange{Change: changeChanged}
	if after == nil {
		c.Change = changeRemoved
	} else {
		v := viewOfRecord(after, asked)
		c.Key, c.KeyBase64, c.After = v.Key, v.KeyBase64, &v.keyRevision
	}
	if before == nil {
		c.Change = changeAdded
	} else {
		v := viewOfRecord(before, asked)
		c.Key, c.KeyBase64, c.Before = v.Key, v.KeyBase64, &v.keyRevision
	}
	return c
}

func (c keyChange) text() string {
	detail := ""
	switch c.Change {
	case changeAdded:
		detail = c.After.text()
	case changeRemoved:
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
