package utl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// ExtendEtcdctl adds to the etcdctl tree what 3.6 moved to etcdutl: snapshot status, snapshot
// restore and defrag --data-dir. They work as in 3.5, and are hidden, so help and completion stay
// those of 3.7. The result replaces report, and also reports their errors.
func ExtendEtcdctl(root *cobra.Command, report func(error) int, env *cli.Env, line []string) func(error) int {
	t := &tree{App: app.New("etcdctl", cli.Upstream, env), etcdctl35: true}
	// root.Commands would sort them, which changes the order of suggestions.
	if cmd, _, err := root.Find([]string{"snapshot"}); err == nil && cmd != root {
		extendSnapshot(t, cmd, line)
	}
	if cmd, _, err := root.Find([]string{"defrag"}); err == nil && cmd != root {
		extendDefrag(t, cmd)
	}
	return func(err error) int {
		if t.cmd == nil {
			return report(err)
		}
		return t.report(err)
	}
}

func extendSnapshot(t *tree, group *cobra.Command, line []string) {
	for _, cmd := range []*cobra.Command{newRestoreCmd(t), newStatusCmd(t)} {
		cmd.Hidden = true
		cmd.RunE = t.moved("Deprecated: Use `etcdutl snapshot "+cmd.Name()+"` instead.", cmd.RunE)
		group.AddCommand(cmd)
	}
	if slices.Contains(line, "s") { // it still means save; a permanent alias would appear in completion scripts
		app.KeepAbbreviations(group, "restore", "status")
		group.SetUsageTemplate(strings.ReplaceAll(group.UsageTemplate(), "gt (len .Aliases) 0", "false"))
	}
}

func extendDefrag(t *tree, cmd *cobra.Command) {
	dir := cmd.Flags().String("data-dir", "", "defragment this data directory of a stopped etcd, instead of members")
	app.Must(cmd.Flags().MarkHidden("data-dir"))
	const notice = "Use `etcdutl defrag` instead. The --data-dir is going to be decomissioned in v3.6." //nolint:misspell // upstream's words
	members := cmd.RunE
	offline := t.moved(notice, t.run(func(ctx context.Context, _ []string) error { return defrag35(ctx, t, *dir) }))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *dir == "" {
			return members(cmd, args)
		}
		return offline(cmd, args)
	}
}

// moved runs the body of an etcdutl command in etcdctl, after the notice of 3.5. Signals kill
// etcdctl, but these commands first remove their unfinished files.
func (t *tree) moved(notice string, body func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		ctx, stop := t.EndOn(cmd.Context())
		defer stop()
		cmd.SetContext(ctx)
		t.Global.WriteOut = cmd.Flag("write-out").Value.String()
		fmt.Fprintf(t.Err, "%s\n\n", notice)
		return body(cmd, args)
	}
}

// defrag35 waits until etcd has stopped, and says so after a second.
func defrag35(ctx context.Context, t *tree, dir string) error {
	_, err := dbfile.Defragment(ctx, dir, time.Second, t.log())
	if errors.Is(err, dbfile.ErrLocked) {
		fmt.Fprintf(t.Err, "waiting for etcd to close and release its lock on %q. To defrag a running etcd instance, omit --data-dir.\n", dbfile.PathIn(dir))
		_, err = dbfile.Defragment(ctx, dir, 0, t.log())
	}
	return err
}

// printStatus35 prints a status without the version. In 3.5, every record of every bucket counts as a key.
func printStatus35(t *tree, r *mvccdb.Report) error {
	s := dbStatus(r).totals
	s.TotalKey = 0
	for _, b := range r.Buckets {
		s.TotalKey += b.Elements
	}
	if t.Format == output.Table {
		_, err := io.WriteString(t.Out, table35(s.header(), s.row()))
		return err
	}
	return t.print(output.Result{
		JSON:   s,
		Simple: func(w io.Writer) { fmt.Fprintln(w, strings.Join(s.row(), ", ")) },
		Fields: s.fields,
	})
}

// table35 draws one row in ASCII, because scripts cut it at "|".
func table35(header, row []string) string {
	rule, titles, cells := []string{""}, []string{""}, []string{""}
	for i, title := range header {
		width := max(len(title), len(row[i]))
		centered := strings.Repeat(" ", (width-len(title))/2) + strings.ToUpper(title)
		rule = append(rule, strings.Repeat("-", width+2))
		titles = append(titles, fmt.Sprintf(" %-*s ", width, centered))
		cells = append(cells, fmt.Sprintf(" %*s ", width, row[i]))
	}
	return fmt.Sprintf("%[1]s+\n%[2]s|\n%[1]s+\n%[3]s|\n%[1]s+\n", strings.Join(rule, "+"), strings.Join(titles, "|"), strings.Join(cells, "|"))
}
