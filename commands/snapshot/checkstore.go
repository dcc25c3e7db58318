package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func newSnapshotCheckStoreCmd(a *app.App) *cobra.Command {
	var f sources.RepoFlags
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgRepository),
		Use:         "check-store [REPO]",
		Short:       "Check that a repository supports everything that backups need",
		Long: `Writes, reads, lists and deletes small test objects in REPO, uploads one in
parts and aborts another upload. For each step that fails, the output names the
missing permission or feature. If backups work without it, the step is skipped,
and the output says what that means. Existing objects are not changed.

` + sources.DefaultRepositoryHelp + `

Exit codes: 0 no step failed; 2 wrong usage or configuration; 3 a permission
or feature is missing; 4 REPO is unreachable.`,
		Example: "  etcdkit snapshot check-store s3://backups/prod/ \\\n      --s3-endpoint https://s3.example.com",
		Args: func(cmd *cobra.Command, args []string) error {
			if a.Line != nil && !strings.Contains(strings.Join(a.Line, " "), " check-") { // a success must not suggest that the backups were verified
				return cli.Usage(hint.With(errors.New(`"snapshot check" is ambiguous`),
					"to check the backups:\n  etcdkit snapshot verify REPO --all\nto check the permissions of the store:\n  etcdkit snapshot check-store REPO"))
			}
			return cobra.MaximumNArgs(1)(cmd, args)
		},
		RunE: a.Run(func(ctx context.Context, args []string) error {
			location, err := f.OrDefault(a, args)
			if err != nil {
				return err
			}
			if err := cmp.Or(f.RefuseLocalTarget(location), sources.Refuse(a, location, sources.Targets)); err != nil {
				return err
			}
			located, err := f.Locate(a, location)
			if err != nil {
				return err
			}
			repo, err := located.Open(ctx, a)
			if err != nil {
				return sources.Unreachable(err)
			}
			checks, err := repository.CheckStore(ctx, repo, a.Now)
			if errors.Is(err, repository.ErrStoreLacks) {
				err = cli.Verdict(err)
			}
			if len(checks) > 0 {
				err = errors.Join(a.Print(checkStoreResult(repo.URL(), checks)), err)
			}
			return sources.Unreachable(err)
		}),
	}
	f.BindS3(cmd, "")
	return cmd
}

func checkStoreResult(url string, checks []repository.Check) output.Result {
	ok, width := true, 5
	for _, c := range checks {
		ok, width = ok && c.Result != repository.ResultBad, max(width, len(c.Result))
	}
	return output.Result{
		JSON: struct {
			Repository string             `json:"repository"`
			OK         bool               `json:"ok"`
			Checks     []repository.Check `json:"checks"`
		}{url, ok, checks},
		Routine: ok,
		Simple: func(w io.Writer) {
			for _, c := range checks {
				output.State(w, fmt.Sprintf("%-*s ", width, c.Result))
				fmt.Fprint(w, c.Name)
				if c.Detail != "" {
					fmt.Fprintf(w, ": %s", c.Detail)
				}
				fmt.Fprintln(w)
			}
		},
		Table: func() ([]string, [][]string) {
			rows := make([][]string, len(checks))
			for i, c := range checks {
				rows[i] = []string{c.Name, string(c.Result), c.Detail}
			}
			return []string{"step", "result", "detail"}, rows
		},
	}
}
