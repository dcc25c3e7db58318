package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace/usage"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

const kubeDuHelp = `Shows what fills the database: the space that Kubernetes objects use, by resource,
namespace, field manager or object. Without --from, reads all keys of the live
cluster.

SIZE is the space of the objects as they are now. HISTORY is that of older revisions
and deletions; a compaction and a defragmentation free it. For a live cluster, it is
an estimate: older revisions count with the size of the newest one, and deleted
objects are missing. TOTAL is the sum of both, and QUOTA is the share of the quota that it uses.

The field manager is the one that wrote the object last. For encrypted objects, it
requires --encryption-config.

` + sources.Help + `

Exit codes: 0 shown; 1 failed; 2 wrong usage; 3 damaged or not a database; 4 the
source is unreadable, locked, or has no Kubernetes objects.`

// kubeDuFlags are the flags of kube du.
type kubeDuFlags struct {
	by, quota string
	top       int
	short     bool // the list must fit on a small terminal
	from      string
	prefixes  []string
	config    string
}

func newKubeDuCmd(a *app.App) *cobra.Command {
	d := &sources.Database{App: a}
	var f kubeDuFlags
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Lists(),
		Use:         "du", Short: "Show what fills the database, by resource, namespace, manager or object", Long: kubeDuHelp,
		Example: "  etcdkit kube du\n  etcdkit kube du --by manager --from @main\n  etcdkit kube du --by object --top 50 --from backup.db --quota 8GiB",
		Args:    cobra.NoArgs,
	}
	cmd.RunE = a.Run(func(ctx context.Context, _ []string) error {
		f.short = a.OutTTY && !cmd.Flags().Changed("top")
		return runKubeDu(ctx, d, f)
	})
	d.Bind(cmd)
	d.BindConsistency(cmd)
	fs := cmd.Flags()
	fs.StringVar(&f.by, "by", "resource", "what to group the objects by: resource, namespace, manager or object")
	fs.IntVar(&f.top, "top", 20, "number of groups and objects to list; a terminal shows fewer by default")
	fs.StringVar(&f.quota, "quota", "", "quota of the database, such as 8GiB (default that of the live members)")
	fs.StringVar(&f.from, "from", "", "read this SOURCE instead of the live cluster: a file, a data directory, or a backup")
	fs.StringSliceVar(&f.prefixes, "etcd-prefix", nil, "etcd prefix of the Kubernetes objects, such as /registry (default found from the keys)")
	sources.BindEncryptionConfig(cmd, &f.config)
	return cmd
}

func runKubeDu(ctx context.Context, d *sources.Database, f kubeDuFlags) (err error) {
	if f.top < 1 {
		return cli.Usagef("invalid --top %d: must be at least 1", f.top)
	}
	if groupsOf(f.by, &usage.Usage{}) == nil {
		return cli.Usagef("invalid --by %q: want resource, namespace, manager or object", f.by)
	}
	opener, done, err := sources.OpenerOf(ctx, d.App, f.config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	o := usage.Options{Top: f.top, Kubernetes: sources.EtcdPrefixes(f.prefixes), Writer: objects.WriterOf(ctx, opener)}
	quota := int64(0)
	if f.quota != "" {
		quota, err = flagvalue.ParseBytes(f.quota)
		if err != nil {
			return cli.Usagef("--quota: %w", err)
		}
	}
	u, size, err := d.Measure(ctx, f.from, o)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(u.Resources, func(r usage.Use) bool { return kube.Purpose(r.Name) == "" }) {
		return cli.CannotTell(hint.With(sources.ErrNotKubernetes, "if Kubernetes uses another prefix, set it with --etcd-prefix; for other keys:\n  etcdkit db du"))
	}
	size.QuotaBytes = cmp.Or(quota, size.QuotaBytes)
	v := kubeUsageOf(u, size, f)
	return d.App.Print(output.Result{JSON: v, Simple: v.simple, Table: v.table, Optional: minorUsage()})
}

// groupsOf returns the groups that --by selects, or nil if its value is invalid.
func groupsOf(by string, u *usage.Usage) []usage.Use {
	var groups []usage.Use
	switch by {
	case "resource":
		groups = u.Resources
	case "namespace":
		groups = u.Namespaces
	case "manager":
		groups = u.Managers
	case "object":
		for _, k := range u.Heaviest {
			use := usage.Use{Name: nameOfKey(u.Kubernetes, k.Key), Revisions: k.Revisions, HistoryBytes: k.HistoryBytes}
			if k.Live {
				use.Keys, use.Bytes = 1, k.Bytes
			} else {
				use.HistoryBytes += k.Bytes
			}
			groups = append(groups, use)
		}
	default:
		return nil
	}
	return append([]usage.Use{}, groups...)
}

// nameOfKey returns the name of an object for people, or the key if it does not belong to an object.
func nameOfKey(prefixes []string, key string) string {
	if k, ok := kube.Locate(prefixes, []byte(key)); ok {
		return objects.ObjectName(k)
	}
	return kube.ShownKey([]byte(key))
}

// kubeUsage is what kube du shows.
type kubeUsage struct {
	Database sources.DatabaseSize `json:"database"`
	Prefixes []string             `json:"kubernetesPrefixes"`
	Total    kubeUse              `json:"total"`
	By       string               `json:"by"`
	Groups   []kubeUse            `json:"groups"`
	Largest  []largeObject        `json:"largestObjects"`
	sources.ReadRevisions
	more  int  // groups that are not shown
	short bool // the list must fit on a small terminal
}

type kubeUse struct {
	Name         string  `json:"name"`
	Note         string  `json:"note,omitempty"` // what a name stands for that is not a resource
	Keys         int     `json:"keys"`
	Bytes        int64   `json:"bytes"`
	ManagedBytes int64   `json:"managedFieldsBytes"`
	Revisions    int     `json:"revisions"`
	HistoryBytes int64   `json:"historyBytes"`
	QuotaShare   float64 `json:"quotaShare"` // 0 if the quota is unknown
}

type largeObject struct {
	Name         string `json:"name"`
	Bytes        int64  `json:"bytes"`        // as it is now
	HistoryBytes int64  `json:"historyBytes"` // of older revisions and deletions
}

func kubeUsageOf(u *usage.Usage, size sources.DatabaseSize, f kubeDuFlags) kubeUsage {
	v := kubeUsage{
		Database: size, Prefixes: u.Kubernetes, By: f.by, Groups: []kubeUse{}, Largest: []largeObject{}, First: u.First, Last: u.Last, short: f.short,
	}
	v.Total = v.use(u.Total)
	v.Total.Name = "all"
	groups := groupsOf(f.by, u)
	if f.by != "object" {
		groups = append(groups, otherKeys(u)...)
	}
	for i, g := range groups {
		if i == f.top {
			v.more = len(groups) - f.top
			break
		}
		use := v.use(g)
		if f.by == "resource" {
			use.Note = kube.Purpose(g.Name)
		}
		v.Groups = append(v.Groups, use)
	}
	for _, k := range u.Heaviest[:min(len(u.Heaviest), maxLargest)] {
		o := largeObject{nameOfKey(u.Kubernetes, k.Key), k.Bytes, k.HistoryBytes}
		if !k.Live {
			o.Bytes, o.HistoryBytes = 0, k.Bytes+k.HistoryBytes
		}
		v.Largest = append(v.Largest, o)
	}
	return v
}

const (
	maxLargest = 10 // objects below the groups
	// On a terminal of 24 lines, the first rows must not scroll away.
	shortGroups, shortObjects, shortLargest = 8, 16, 5
)

// shortened returns what fits on a small terminal.
func (v kubeUsage) shortened() kubeUsage {
	groups := shortGroups
	if v.By == "object" {
		groups = shortObjects
	}
	if n := len(v.Groups); n > groups {
		v.Groups, v.more = v.Groups[:groups], v.more+n-groups
	}
	v.Largest = v.Largest[:min(len(v.Largest), shortLargest)]
	return v
}

// otherKeys returns the space of the keys that do not belong to Kubernetes.
func otherKeys(u *usage.Usage) []usage.Use {
	rest := u.Total
	rest.Name = objects.OtherKeys
	for _, r := range u.Resources {
		rest.Keys -= r.Keys
		rest.Bytes -= r.Bytes
		rest.Revisions -= r.Revisions
		rest.HistoryBytes -= r.HistoryBytes
	}
	rest.ManagedBytes = 0
	if rest.Revisions == 0 {
		return nil
	}
	return []usage.Use{rest}
}

func (v kubeUsage) use(u usage.Use) kubeUse {
	use := kubeUse{
		Name: u.Name, Keys: u.Keys, Bytes: u.Bytes, ManagedBytes: u.ManagedBytes, Revisions: u.Revisions, HistoryBytes: u.HistoryBytes,
	}
	if q := v.Database.QuotaBytes; q > 0 {
		use.QuotaShare = float64(u.All()) / float64(q)
	}
	return use
}

// table returns the total and the groups. The first number is the one by which they are
// sorted. Without a share of the quota, that column is omitted.
func (v kubeUsage) table() (header []string, rows [][]string) {
	header = []string{v.By, "total", "size", "history", "keys", "revisions", "managed fields", "quota"}
	fillsQuota := false
	for _, u := range append([]kubeUse{v.Total}, v.Groups...) {
		name := cmp.Or(u.Name, "(no namespace)")
		if u.Note != "" {
			name += " (" + u.Note + ")"
		}
		managed, quota := "-", formatShare(u.QuotaShare)
		if u.ManagedBytes > 0 {
			managed = formatShare(float64(u.ManagedBytes) / float64(u.Bytes))
		}
		fillsQuota = fillsQuota || quota != formatShare(0)
		rows = append(rows, []string{
			name, output.Bytes(u.Bytes + u.HistoryBytes), output.Bytes(u.Bytes), output.Bytes(u.HistoryBytes),
			strconv.Itoa(u.Keys), strconv.Itoa(u.Revisions), managed, quota,
		})
	}
	if fillsQuota {
		return header, rows
	}
	last := len(header) - 1
	for i := range rows {
		rows[i] = rows[i][:last]
	}
	return header[:last], rows
}

// minorUsage are the columns of kube du that a narrow terminal omits first.
func minorUsage() []string { return []string{"managed fields", "revisions", "keys", "quota"} }

func (v kubeUsage) simple(w io.Writer) {
	if v.short {
		v = v.shortened()
	}
	size := v.Database
	line := "database: " + output.Bytes(size.Bytes)
	if size.QuotaBytes > 0 {
		line += fmt.Sprintf(", %s of the quota of %s", formatShare(float64(size.Bytes)/float64(size.QuotaBytes)), output.Bytes(size.QuotaBytes))
	}
	if size.InUseBytes > 0 {
		line += fmt.Sprintf("; %s in use", output.Bytes(size.InUseBytes))
	}
	output.Text(w, 2, line)
	header, rows := v.table()
	output.Columns(w, header, rows, minorUsage()...)
	if v.more > 0 {
		fmt.Fprintf(w, "%s; --top sets how many are shown, such as --top 100\n", output.Count(v.more, "more row"))
	}
	if v.By == "object" {
		return
	}
	fmt.Fprintln(w, "\nlargest objects, with their history")
	for _, o := range v.Largest {
		line := fmt.Sprintf("  %s: %s", output.Printable(o.Name), output.Bytes(o.Bytes+o.HistoryBytes))
		if o.HistoryBytes > 0 {
			line += fmt.Sprintf(" (history: %s)", output.Bytes(o.HistoryBytes))
		}
		output.Text(w, 4, line)
	}
}

// formatShare returns a share such as 7.5%.
func formatShare(share float64) string { return fmt.Sprintf("%.1f%%", 100*share) }
