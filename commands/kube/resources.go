package kube

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"sort"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

const kubeResourcesHelp = `Lists the resources that have objects in etcd, with their short names and the
number of their objects. --all adds the built-in and custom resources without
objects.

Exit codes: 0 shown; 1 failed; 2 wrong usage, or the revision is not available; 3
the SOURCE is damaged; 4 the SOURCE is unreadable, or has no Kubernetes objects.`

func newKubeResourcesCmd(a *app.App) *cobra.Command {
	var f sources.KubeFlags
	var all, namespaced, noHeaders bool
	var group, sortBy string
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().FlagTakes("api-group", app.ArgText).FlagTakes("sort-by", app.ArgText),
		Use:         "api-resources", Short: "List the stored resources and their short names", Long: kubeResourcesHelp,
		Example: "  etcdkit kube api-resources\n  etcdkit kube api-resources --namespaced -o name --from backup.db",
		Args:    cobra.NoArgs,
	}
	fs := cmd.Flags()
	cmd.RunE = a.Run(func(ctx context.Context, _ []string) error {
		if sortBy != "" && sortBy != "name" && sortBy != "kind" {
			return cli.Usagef("invalid --sort-by %q: want name or kind", sortBy)
		}
		return f.With(ctx, a, f.From, func(s *sources.Objects) error {
			found, err := s.Resources(ctx, func(err error) { a.Warn("%v", err) })
			if err != nil {
				return err
			}
			v := resourcesView{Resources: []resourceView{}}
			for _, r := range found {
				excluded := (fs.Changed("namespaced") && r.Namespaced != namespaced) || (fs.Changed("api-group") && r.Group != group)
				if !excluded && (r.Objects > 0 || (all && len(r.Served) > 0)) {
					v.Resources = append(v.Resources, resourceView{
						r.GroupResource.Resource, r.Group, r.Stored, r.Kind, append([]string{}, r.ShortNames...), r.Namespaced, r.Objects,
					})
				}
			}
			return a.Print(v.result(sortBy, noHeaders))
		})
	})
	f.Bind(cmd, true)
	fs.BoolVar(&all, "all", false, "also list resources without objects")
	fs.BoolVar(&namespaced, "namespaced", false, "list only resources in namespaces; with =false, only the others")
	fs.StringVar(&group, "api-group", "", "list only resources of this group, such as apps")
	fs.StringVar(&sortBy, "sort-by", "", "sort by name or kind (default by group)")
	fs.BoolVar(&noHeaders, "no-headers", false, "omit the titles of the columns")
	return app.Formats(cmd, output.Simple, output.Table, output.Wide, output.YAML, output.JSON, output.Name)
}

// resourcesView is what kube api-resources shows.
type resourcesView struct {
	Resources []resourceView `json:"resources"`
}

type resourceView struct {
	Name       string   `json:"name"`
	Group      string   `json:"group"`
	Version    string   `json:"version"`
	Kind       string   `json:"kind"`
	ShortNames []string `json:"shortNames"`
	Namespaced bool     `json:"namespaced"`
	Objects    int      `json:"objects"`
}

// result sorts the resources.
func (v resourcesView) result(sortBy string, noHeaders bool) output.Result {
	sort.SliceStable(v.Resources, func(i, j int) bool {
		a, b := v.Resources[i], v.Resources[j]
		return (sortBy == "name" && a.Name < b.Name) || (sortBy == "kind" && a.Kind < b.Kind)
	})
	optional := []string{"kind", "apiversion", "namespaced"}
	return output.Result{JSON: v, Table: v.table, Optional: optional, Other: map[output.Format]func(io.Writer) error{output.Name: v.names}, Simple: func(w io.Writer) {
		header, all := v.table()
		rows := output.NewRows(w, header...)
		rows.NoHeader, rows.Optional = noHeaders, optional
		for _, row := range all {
			_ = rows.Add(row) // w keeps its first error
		}
		_ = rows.Flush()
		rows.Footer("")
	}}
}

func (v resourcesView) table() (header []string, rows [][]string) {
	for _, r := range v.Resources {
		rows = append(rows, []string{
			r.Name, cmp.Or(strings.Join(r.ShortNames, ","), "-"), cmp.Or(path.Join(r.Group, r.Version), "-"),
			strconv.FormatBool(r.Namespaced), cmp.Or(r.Kind, "-"), strconv.Itoa(r.Objects),
		})
	}
	return []string{"name", "shortnames", "apiversion", "namespaced", "kind", "objects"}, rows
}

func (v resourcesView) names(w io.Writer) error {
	for _, r := range v.Resources {
		if _, err := fmt.Fprintln(w, output.Printable(kube.GroupResource{Group: r.Group, Resource: r.Name}.String())); err != nil {
			return err
		}
	}
	return nil
}
