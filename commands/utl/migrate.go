package utl

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

const migrateHelp = `Changes the storage version of a data directory so that another version of etcd
can start with it. Stop etcd first, and migrate every member. A downgrade also
lowers the cluster version. It is refused if the WAL has entries that the older
version cannot read; --force then changes only the storage version.

Exit codes: 0 done; 1 failed; 2 wrong usage.`

type migrateOptions struct {
	dataDir, walDir, target string
	force                   bool
}

func newMigrateCmd(t *tree) *cobra.Command {
	var o migrateOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesStoredData(),
		Use:         "migrate", Short: "Change the storage version of a data directory",
		RunE: t.run(func(ctx context.Context, _ []string) error { return runMigrate(ctx, t, o) }),
	}
	fs := cmd.Flags()
	fs.StringVar(&o.dataDir, "data-dir", "", "data directory to migrate")
	fs.StringVar(&o.target, "target-version", "", "version of etcd that the data directory is for, as X.Y, at least 3.5")
	t.require(cmd, "data-dir", "target-version")
	app.Must(cmd.MarkFlagDirname("data-dir"))
	if t.upstream() { // natively --force is a global flag
		fs.BoolVar(&o.force, "force", false, "set the storage version even if the migration fails; etcd may then be unable to use the data")
	} else {
		fs.StringVar(&o.walDir, "wal-dir", "", "WAL directory, if it is not in the data directory")
		app.Must(cmd.MarkFlagDirname("wal-dir"))
	}
	return t.native(cmd, migrateHelp, "  etcdkit migrate --data-dir /var/lib/etcd --target-version 3.6", cobra.NoArgs)
}

func runMigrate(ctx context.Context, t *tree, o migrateOptions) error {
	for flag, value := range map[string]string{"data-dir": o.dataDir, "target-version": o.target} {
		if err := missing(flag, value); err != nil && !t.upstream() {
			return err
		}
	}
	target, err := dbfile.ParseTarget(o.target)
	if err != nil {
		if t.upstream() {
			return coded(exitBadArgs, err)
		}
		return cli.Usagef("invalid --target-version %q: want a minor version of etcd from 3.5 on, such as 3.6", o.target)
	}
	m, err := dbfile.Migrate(ctx, dbfile.MigrateOptions{
		DataDir: o.dataDir, WALDir: o.walDir, Target: target, Bootable: !t.upstream(), Force: o.force || t.Global.Force, Wait: t.lockWait, Log: t.log(),
	})
	if err != nil || t.upstream() {
		return err
	}
	if m.Forced != nil {
		t.Warn("the storage version was changed by --force despite an error: %v", m.Forced)
	}
	return t.print(output.Result{
		JSON:    migrated{DataDir: o.dataDir, From: m.From, To: m.To, Cluster: m.Cluster, Forced: m.Forced != nil},
		Routine: true,
		Simple: func(w io.Writer) {
			fmt.Fprintf(w, "changed the storage version of %s from %s to %s\n", o.dataDir, m.From, m.To)
			if m.Cluster != "" {
				fmt.Fprintf(w, "changed the cluster version from %s to %s\n", m.Cluster, m.To)
			}
		},
	})
}

type migrated struct {
	DataDir string `json:"dataDir"`
	From    string `json:"from"`
	To      string `json:"to"`
	Cluster string `json:"clusterVersionBefore"` // "" if it was not changed
	Forced  bool   `json:"forced"`
}
