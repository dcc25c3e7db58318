package health

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/content"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// NewCheckConsistencyCmd returns the command "check consistency".
func NewCheckConsistencyCmd(a *app.App) *cobra.Command {
	var opts content.ConsistencyOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Lists(),
		Use:         "consistency",
		Short:       "Compare the data of all members, and list the keys that differ",
		Long: `Compares the hashes of the members' data at one revision and one compact
revision. If the hashes differ twice, it reads the live keys of every member at
that revision, lists the keys that differ, and names the members that disagree
with the majority. Values are shown only as a size and a hash.

Exit codes: 0 all members hold the same data; 2 wrong usage; 3 the members
differ; 4 not all members could be compared.`,
		Example: "  etcdkit check consistency\n  etcdkit check consistency -o json --max-differences 1000",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, _ []string) error {
			opts.Timeout = a.Global.CommandTimeout
			access, endpoints, err := a.Access(ctx, nil)
			if err != nil {
				return err
			}
			found, err := content.CheckConsistency(ctx, access, endpoints, opts)
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			for i, suspect := range found.Suspects {
				if node := a.OwnNode(ctx); node.ReplacesMembers() {
					found.Suspects[i].Next = "replace it; " + node.ToReplace(suspect.Member).String()
				}
				found.Suspects[i].Next = a.NextStep(found.Suspects[i].Next)
			}
			for i := range found.Differences {
				found.Differences[i].Key = kube.ShownKey([]byte(found.Differences[i].Key))
			}
			return errors.Join(a.Print(consistencyView(found, err == nil)), app.Judged(err))
		}),
	}
	cmd.Flags().IntVar(&opts.MaxDifferences, "max-differences", content.DefaultMaxDifferences, "maximum number of differing keys to list")
	cmd.Flags().BoolVar(&opts.Only, "only-endpoints", false, "compare only the given endpoints, not the other members")
	return cmd
}

func consistencyView(c content.Consistency, ok bool) output.Result {
	return output.Result{
		JSON: struct {
			content.Consistency
			OK bool `json:"ok"` // true exactly if the exit code is 0
		}{c, ok},
		Routine:  ok,
		Simple:   func(w io.Writer) { consistencyWords(w, c) },
		Optional: []string{"compact revision", "endpoint", "revision", "error"},
		Shared:   map[string]string{"revision": "revision", "compact revision": "compact revision"},
		Table: func() ([]string, [][]string) {
			var rows [][]string
			for _, m := range c.Members {
				compacted := "-"
				if m.CompactRevision > 0 {
					compacted = fmt.Sprint(m.CompactRevision)
				}
				rows = append(rows, []string{m.Member, m.Endpoint, fmt.Sprintf("%08x", m.Hash), fmt.Sprint(m.Revision), compacted, m.Error})
			}
			slices.SortStableFunc(rows, slices.Compare)
			return []string{"member", "endpoint", "hash", "revision", "compact revision", "error"}, rows
		},
	}
}

func consistencyWords(w io.Writer, c content.Consistency) {
	if c.Result == cluster.HashesSingle {
		fmt.Fprintln(w, "SINGLE MEMBER: nothing to compare")
		return
	}
	if c.Result == "" { // refused before anything was asked
		return
	}
	if c.Result == cluster.HashesEqual && len(c.Gaps) > 0 {
		output.Paint(w, output.Warning, "PARTLY COMPARED")
		fmt.Fprint(w, ": the members that answered agree")
	} else {
		output.State(w, strings.ToUpper(string(c.Result)))
	}
	if c.Revision > 0 {
		fmt.Fprintf(w, " at revision %d", c.Revision)
	}
	fmt.Fprintln(w)
	if c.Ahead != "" {
		output.Text(w, 0, c.Ahead)
	}
	members := slices.Clone(c.Members)
	sort.SliceStable(members, func(i, j int) bool { return members[i].Member < members[j].Member })
	for _, m := range members {
		if m.Error != "" {
			output.Text(w, 4, fmt.Sprintf("  %s: %s", m.Member, m.Error))
			continue
		}
		fmt.Fprintf(w, "  %s: hash %08x, %s\n", m.Member, m.Hash, output.Compacted(m.CompactRevision))
	}
	for _, g := range c.Gaps {
		output.Text(w, 2, "not compared: "+g.Describe())
	}
	if c.Result == cluster.HashesDiffer {
		printDifferingKeys(w, c)
	}
}

// printDifferingKeys lists what each member has of these keys, and the members that disagree with the majority.
func printDifferingKeys(w io.Writer, c content.Consistency) {
	if len(c.Differences) == 0 {
		output.Text(w, 2, fmt.Sprintf("no difference in %s: only old revisions or deleted keys differ", output.Count(int(c.Keys), "live key")))
	}
	for _, d := range c.Differences {
		fmt.Fprintln(w, strconv.Quote(d.Key))
		for _, v := range d.Members {
			if !v.Present {
				fmt.Fprintf(w, "  %s: absent\n", v.Member)
				continue
			}
			output.Text(w, 4, fmt.Sprintf("  %s: revision %d, version %d, created at %d, lease %x, %s with hash %s", v.Member, v.ModRevision, v.Version, v.CreateRevision, v.Lease, output.Count(v.ValueBytes, "byte"), v.ValueSHA256))
		}
	}
	if c.Truncated {
		fmt.Fprintln(w, "more keys differ: list them with --max-differences")
	}
	if len(c.Differences) > 0 && len(c.Suspects) == 0 {
		fmt.Fprintln(w, "no majority of the voters has the same data")
		output.Advice(w, "  next: ", "start any voter that is down, and compare again; otherwise, restore all members from one backup or data directory:"+hint.Topic("recovery"))
	}
	for _, s := range c.Suspects {
		fmt.Fprintf(w, "%s disagrees with the majority in %d of %s\n", s.Member, s.Keys, output.Count(int(c.Keys), "key"))
		output.Advice(w, "  next: ", s.Next)
	}
}
