package db

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/keyspace/usage"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

const dbDuHelp = `Shows how much space keys use: by prefix and, for Kubernetes, by resource and
namespace. Also counts the leases, and lists the largest and the most revised
keys. History is the space of older revisions and deletions, which a compaction and
a defragmentation would free. Without SOURCE, reads all keys of the live cluster.

For a live cluster, HISTORY is an estimate: older revisions count with the size of
the newest one, and deleted keys are missing. A backup has the exact numbers.

` + sources.Help + `

Exit codes: 0 shown; 1 failed; 2 wrong usage; 3 damaged or not a database; 4 the
file is unreadable or locked.`

func newDBDuCmd(a *app.App) *cobra.Command {
	d := &sources.Database{App: a}
	var o usage.Options
	var limit int
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgSource).FlagTakes("prefix", app.ArgSourceKey).Lists(),
		Use:         "du [SOURCE]", Short: "Show the space that keys use, by prefix, resource and namespace", Long: dbDuHelp,
		Example: "  etcdkit db du\n  etcdkit db du backup.db\n  etcdkit db du /var/lib/etcd --prefix /registry/events/ --depth 3 --top 20",
		Args:    app.Named(cobra.MaximumNArgs(1)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			if o.Depth < 0 || o.Top < 0 || limit < 0 {
				return cli.Usagef("--depth, --top and --limit cannot be negative")
			}
			o.Leases = o.Prefix == "" // a lease belongs to no prefix
			source := strings.Join(args, "")
			u, size, err := d.Measure(ctx, source, o)
			if err != nil {
				return err
			}
			v := usageOf(u)
			v.isLive = source == ""
			if v.isLive && o.Prefix == "" {
				v.uncounted = size.InUseBytes - u.Total.All()
			}
			return a.Print(output.Result{JSON: v, Simple: func(w io.Writer) { v.simple(w, limit) }, Table: v.table})
		}),
	}
	d.Bind(cmd)
	d.BindConsistency(cmd)
	cmd.Flags().StringVar(&o.Prefix, "prefix", "", "include only keys with this prefix")
	cmd.Flags().IntVar(&o.Depth, "depth", 2, "number of slash-separated parts of a key that form its prefix")
	cmd.Flags().IntVar(&o.Top, "top", 10, "number of largest and of most revised keys to list")
	cmd.Flags().IntVar(&limit, "limit", 20, "maximum number of lines of each list in text output; 0 for all")
	return cmd
}

// usageView is what db du shows.
type usageView struct {
	Total       useView   `json:"total"`
	Kubernetes  []string  `json:"kubernetesPrefixes"`
	FirstPrefix string    `json:"kubernetesPrefix"` // the first of kubernetesPrefixes, or ""
	Prefixes    []useView `json:"prefixes"`
	Resources   []useView `json:"resources"`
	Namespaces  []useView `json:"namespaces"`
	Largest     []keyUse  `json:"largestKeys"`
	MostRevised []keyUse  `json:"mostRevisedKeys"`
	Leases      *int      `json:"leases"` // the number of leases; null with --prefix, or if they could not be counted
	sources.ReadRevisions
	isLive    bool
	uncounted int64 // bytes that a live database uses beyond Total
}

type useView struct {
	Name         string `json:"name"`
	Keys         int    `json:"keys"`
	Bytes        int64  `json:"bytes"`
	Revisions    int    `json:"revisions"`
	HistoryBytes int64  `json:"historyBytes"`
}

type keyUse struct {
	Key       string `json:"key"`
	Live      bool   `json:"live"`
	Bytes     int64  `json:"bytes"`
	Revisions int    `json:"revisions"`
}

func usageOf(u *usage.Usage) usageView {
	v := usageView{
		Total: useOf(u.Total), Kubernetes: u.Kubernetes, Leases: u.Leases,
		Prefixes: uses(u.Prefixes), Resources: uses(u.Resources), Namespaces: uses(u.Namespaces),
		Largest: keyUses(u.Largest), MostRevised: keyUses(u.Revised), First: u.First, Last: u.Last,
	}
	v.Total.Name = "all"
	if len(u.Kubernetes) > 0 {
		v.FirstPrefix = u.Kubernetes[0]
	}
	return v
}

func useOf(u usage.Use) useView {
	return useView{Name: u.Name, Keys: u.Keys, Bytes: u.Bytes, Revisions: u.Revisions, HistoryBytes: u.HistoryBytes}
}

func uses(all []usage.Use) []useView {
	list := make([]useView, len(all))
	for i, u := range all {
		list[i] = useOf(u)
	}
	return list
}

func keyUses(all []usage.KeyUse) []keyUse {
	list := make([]keyUse, len(all))
	for i, k := range all {
		list[i] = keyUse{Key: kube.ShownKey([]byte(k.Key)), Live: k.Live, Bytes: k.Bytes, Revisions: k.Revisions}
	}
	return list
}

// table returns the total and the prefixes.
func (v usageView) table() (header []string, rows [][]string) {
	for _, u := range append([]useView{v.Total}, v.Prefixes...) {
		rows = append(rows, u.row())
	}
	return usageHeader("prefix"), rows
}

// usageHeader returns the titles of the cells of row. The first number is the one by which
// groups are sorted.
func usageHeader(group string) []string {
	return []string{group, "total", "size", "history", "keys", "revisions"}
}

func (u useView) row() []string {
	name := u.Name
	if name == "" {
		name = "(none)"
	}
	return []string{
		name, output.Bytes(u.Bytes + u.HistoryBytes), output.Bytes(u.Bytes), output.Bytes(u.HistoryBytes),
		strconv.Itoa(u.Keys), strconv.Itoa(u.Revisions),
	}
}

func (v usageView) simple(w io.Writer, limit int) {
	rows := [][]string{v.Total.row()}
	section := func(title string, all []useView) {
		if len(all) == 0 {
			return
		}
		rows = append(rows, []string{title, "", "", "", "", ""})
		for i, u := range all {
			if i == limit && limit > 0 {
				rows = append(rows, []string{fmt.Sprintf("  and %d more", len(all)-limit), "", "", "", "", ""})
				break
			}
			row := u.row()
			row[0] = "  " + row[0]
			rows = append(rows, row)
		}
	}
	section("by prefix", v.Prefixes)
	section("by resource", v.Resources)
	section("by namespace", v.Namespaces)
	header, rows := output.DefaultColumns(w, usageHeader("name"), rows, "size", "revisions")
	output.Columns(w, header, rows, "keys", "history")
	if v.isLive {
		fmt.Fprintln(w)
		output.Text(w, 2, "HISTORY is an estimate, and omits deleted keys; db du of a backup counts them")
	}
	if v.uncounted > 0 {
		output.Text(w, 2, "deleted keys and etcd's overhead use about "+output.Bytes(v.uncounted)+" more")
	}
	if v.Leases != nil && *v.Leases > 0 {
		fmt.Fprintf(w, "\n%s, not included in these sizes\n", output.Count(*v.Leases, "lease"))
	}
	keyLines(w, "largest keys", v.Largest)
	keyLines(w, "most revised keys", v.MostRevised)
}

// keyLines lists keys after their numbers, so that a long key does not split a row.
func keyLines(w io.Writer, title string, keys []keyUse) {
	fmt.Fprintf(w, "\n%s (size, revisions)\n", title)
	digits := 0
	for _, k := range keys {
		digits = max(digits, len(strconv.Itoa(k.Revisions)))
	}
	lines := make([]string, len(keys))
	for i, k := range keys {
		state := ""
		if !k.Live {
			state = ", deleted"
		}
		lines[i] = fmt.Sprintf("  %8s  %*d  %q%s", output.Bytes(k.Bytes), digits, k.Revisions, k.Key, state)
	}
	output.Lines(w, lines)
}
