package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

const kubeWritersHelp = `Shows what is written to the live cluster now, and by whom. Watches all keys for
the time in --for, and ranks resources, namespaces, field managers and objects by
their writes. Ctrl-C shows what was counted until then.

etcd does not store who deleted an object, so deletions are listed under the manager
(deletions). Encrypted objects are listed under (encrypted), unless you set
--encryption-config.

Exit codes: 0 shown; 1 failed; 2 wrong usage; 4 no Kubernetes objects found.`

// writersFlags are the flags of kube writers.
type writersFlags struct {
	period   time.Duration
	watch    bool
	top      int
	prefixes []string
	config   string
}

func newKubeWritersCmd(a *app.App) *cobra.Command {
	var f writersFlags
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Lists(),
		Use:         "writers", Short: "Show what is written now, by resource, namespace, manager and object", Long: kubeWritersHelp,
		Example: "  etcdkit kube writers\n  etcdkit kube writers --for 5s --watch\n  etcdkit kube writers --for 5m --top 50 -o json",
		Args:    cobra.NoArgs,
		RunE:    a.Run(func(ctx context.Context, _ []string) error { return runKubeWriters(ctx, a, f) }),
	}
	fs := cmd.Flags()
	fs.DurationVar(&f.period, "for", 30*time.Second, "how long to count writes")
	fs.BoolVar(&f.watch, "watch", false, "continue until Ctrl-C, and show new lists after each period")
	fs.IntVar(&f.top, "top", 10, "length of each list")
	fs.StringSliceVar(&f.prefixes, "etcd-prefix", nil, "etcd prefix of the Kubernetes objects, such as /registry (default found from the keys)")
	sources.BindEncryptionConfig(cmd, &f.config)
	return cmd
}

func runKubeWriters(ctx context.Context, a *app.App, f writersFlags) (err error) {
	if f.period <= 0 || f.top < 1 {
		return cli.Usagef("--for and --top must be greater than 0")
	}
	opener, done, err := sources.OpenerOf(ctx, a, f.config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	keys, err := new(sources.Flags).OpenKeys(ctx, a, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, keys.Close()) }()
	prefixes := sources.EtcdPrefixes(f.prefixes)
	if prefixes == nil {
		prefixes, err = sources.FindPrefixes(ctx, a, keys)
	}
	if err != nil {
		return err
	}
	w := objects.NewWrites(prefixes, a.Now())
	w.Writer = objects.WriterOf(ctx, opener)
	watching, stop := context.WithCancel(ctx)
	failed := make(chan error, 1)
	go func() { failed <- CountWrites(watching, keys, w) }()
	if !f.watch {
		a.Note("counting writes for %s; Ctrl-C shows the result at once", output.Duration(f.period))
	}
	err = showWriters(ctx, a, f, w, failed)
	stop()
	return err
}

// CountWrites adds every change to w until ctx ends or the watch fails.
func CountWrites(ctx context.Context, keys *sources.Keyspace, w *objects.Writes) error {
	return keys.Live.Follow(ctx, keyspace.Range{}, func(r *keyspace.Record) error { w.Add(r); return nil })
}

// showWriters prints the rates after each period, until the watch fails.
func showWriters(ctx context.Context, a *app.App, f writersFlags, w *objects.Writes, failed <-chan error) error {
	a.Endless() // Ctrl-C also shortens a single period
	tick := time.NewTicker(f.period)
	defer tick.Stop()
	for {
		var ended error
		select {
		case ended = <-failed:
			if ctx.Err() == nil {
				return fmt.Errorf("watch all keys: %w", ended)
			}
			ended = context.Cause(ctx)
		case <-ctx.Done():
			ended = context.Cause(ctx)
		case <-tick.C:
		}
		if a.OutTTY && f.watch {
			output.Raw(a.Out, "\x1b[H\x1b[2J")
		}
		v := writersOf(w.Take(a.Now()), f.top)
		err := a.Print(output.Result{JSON: v, Simple: v.simple, Table: v.table})
		if ended != nil || err != nil || !f.watch {
			return errors.Join(ended, err)
		}
	}
}

// writersView is what kube writers shows.
type writersView struct {
	Began      time.Time   `json:"began"`
	Seconds    float64     `json:"seconds"`
	Total      writeRate   `json:"total"`
	Resources  []writeRate `json:"resources"`
	Namespaces []writeRate `json:"namespaces"`
	Managers   []writeRate `json:"managers"`
	Objects    []writeRate `json:"objects"`
}

type writeRate struct {
	Name    string  `json:"name"`
	Writes  int     `json:"writes"`
	Created int     `json:"created"`
	Deleted int     `json:"deleted"`
	Bytes   int64   `json:"bytes"`
	PerSec  float64 `json:"writesPerSecond"`
	Flow    float64 `json:"bytesPerSecond"`
}

func writersOf(r *objects.Rates, top int) writersView {
	seconds := r.Period.Seconds()
	rate := func(r objects.Rate) writeRate {
		return writeRate{r.Name, r.Writes, r.Created, r.Deleted, r.Bytes, float64(r.Writes) / seconds, float64(r.Bytes) / seconds}
	}
	list := func(rates []objects.Rate) []writeRate {
		all := make([]writeRate, min(len(rates), top))
		for i := range all {
			all[i] = rate(rates[i])
		}
		return all
	}
	v := writersView{
		Began: r.Began, Seconds: seconds, Total: rate(r.Total),
		Resources: list(r.Resources), Namespaces: list(r.Namespaces), Managers: list(r.Managers), Objects: list(r.Objects),
	}
	v.Total.Name = "all"
	return v
}

// table returns the total and the resources.
func (v writersView) table() (header []string, rows [][]string) {
	for _, r := range append([]writeRate{v.Total}, v.Resources...) {
		rows = append(rows, r.row(""))
	}
	return writersHeader(), rows
}

func writersHeader() []string {
	return []string{"name", "writes/s", "bytes/s", "writes", "created", "deleted"}
}

func (r writeRate) row(indent string) []string {
	return []string{
		indent + cmp.Or(r.Name, "(no namespace)"), fmt.Sprintf("%.1f", r.PerSec), output.Bytes(int64(r.Flow)),
		strconv.Itoa(r.Writes), strconv.Itoa(r.Created), strconv.Itoa(r.Deleted),
	}
}

func (v writersView) simple(w io.Writer) {
	rows := [][]string{v.Total.row("")}
	for _, section := range []struct {
		title string
		rates []writeRate
	}{{"by resource", v.Resources}, {"by namespace", v.Namespaces}, {"by field manager", v.Managers}, {"by object", v.Objects}} {
		if len(section.rates) == 0 {
			continue
		}
		rows = append(rows, []string{section.title, "", "", "", "", ""})
		for _, r := range section.rates {
			rows = append(rows, r.row("  "))
		}
	}
	output.Columns(w, writersHeader(), rows, "deleted", "created", "writes", "bytes/s")
}
