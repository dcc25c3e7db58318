package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/upgrade"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// upgradeFlags are the flags of health that check whether the cluster is ready
// for an upgrade.
type upgradeFlags struct {
	to, snapshot, repository string
	repo                     *sources.RepoFlags
}

func (u *upgradeFlags) bind(cmd *cobra.Command) {
	f := cmd.Flags()
	steps := strings.Join(upgrade.Targets(), " or ")
	f.StringVar(&u.to, "upgrade-to", "", "check whether the cluster is ready for an upgrade to "+steps)
	f.StringVar(&u.snapshot, "snapshot", "", "with --upgrade-to: new snapshot file; its members are compared with the member list")
	f.StringVar(&u.repository, "repository", "", "with --upgrade-to: repository (directory, URL or @NAME) that must hold a backup less than one day old")
	u.repo = &sources.RepoFlags{}
	u.repo.BindS3(cmd, "")
	u.repo.BindTrust()
	app.DeclareValues(cmd, "upgrade-to", upgrade.Targets()...)
}

func (u *upgradeFlags) check(watching bool) error {
	for _, minor := range upgrade.Targets() { // people paste the name of a release, such as v3.6.5
		if strings.HasPrefix(strings.TrimPrefix(u.to, "v")+".", minor+".") {
			u.to = minor
		}
	}
	switch {
	case u.to == "" && (u.snapshot != "" || u.repository != ""):
		return cli.Usagef("--snapshot and --repository require --upgrade-to")
	case u.to == "":
		return nil
	case !slices.Contains(upgrade.Targets(), u.to):
		return cli.Usagef("invalid --upgrade-to %q: want %s", u.to, strings.Join(upgrade.Targets(), " or "))
	case watching:
		return cli.Usagef("--upgrade-to cannot be used with --watch")
	}
	return nil
}

// judge adds to the report whether the cluster is ready.
func (u *upgradeFlags) judge(ctx context.Context, a *app.App, report *verdict.Report) error {
	var e upgrade.Evidence
	e.Skipped = "the members stored in the database were not checked: save a snapshot, and pass it with --snapshot"
	if u.snapshot != "" {
		stored, err := storedMembers(ctx, a, u.snapshot)
		if err != nil {
			return err
		}
		e.Stored = stored
	}
	if u.repository != "" {
		e.Backup = u.newestBackup(ctx, a, report.Cluster.IDHex)
	}
	if slices.ContainsFunc(report.Members, func(m cluster.Member) bool { return m.Status != nil && strings.HasPrefix(m.Status.Version, "3.5.") }) {
		e.V2 = v2Keys(ctx, a, report.Members)
	}
	return upgrade.Judge(report, u.to, e)
}

// v2Keys lists the top folder of the v2 API, through the first member that serves it.
func v2Keys(ctx context.Context, a *app.App, members []cluster.Member) upgrade.V2Keys {
	for _, m := range members {
		if !m.Reachable {
			continue
		}
		switch has, isKnown := sources.HasV2Keys(ctx, a, m.Endpoint); {
		case has:
			return upgrade.V2Present
		case isKnown:
			return upgrade.V2Absent
		}
	}
	return upgrade.V2Unknown
}

// storedMembers reads the members that a snapshot holds.
func storedMembers(ctx context.Context, a *app.App, path string) (stored *upgrade.StoredMembers, err error) {
	const lockWait = 10 * time.Second
	f, err := dbfile.Open(ctx, path, lockWait)
	if err != nil {
		return nil, cli.CannotTell(fmt.Errorf("--snapshot: %w", err))
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	update := progress.Func(progress.Discard)
	if !a.Global.Quiet {
		meter := progress.To(a.Err, a.Redraws(), a.Now, "reading "+path)
		defer meter.Done()
		update = meter.Update
	}
	s, err := dbfile.Status(ctx, f, update)
	if err != nil {
		return nil, cli.CannotTell(fmt.Errorf("--snapshot: %w", err))
	}
	if s.Integrity == dbfile.Broken {
		return nil, cli.CannotTell(hint.With(fmt.Errorf("--snapshot %s: %s", path, s.Reason), "save another snapshot:\n  etcdkit snapshot save new.db"))
	}
	stored = &upgrade.StoredMembers{Source: path, Removed: s.State.RemovedMembers}
	for _, m := range s.State.Members {
		stored.Members = append(stored.Members, upgrade.StoredMember{ID: m.ID, Name: m.Name, Learner: m.Learner})
	}
	return stored, nil
}

// newestBackup looks for the newest good backup of the cluster.
func (u *upgradeFlags) newestBackup(ctx context.Context, a *app.App, clusterID string) *upgrade.BackupAge {
	b := &upgrade.BackupAge{Where: u.repository}
	repo, err := u.repo.ResolveIn(ctx, a, u.repository, sources.Repositories, &clusterID)
	if err != nil {
		b.Error = err.Error()
		return b
	}
	if !strings.HasPrefix(b.Where, "@") {
		b.Where = store.WithSlash(b.Where) // without it, the advised save would name a file
	}
	age, err := repository.Age(ctx, repo.Store, clusterID, 0, 0, a.Now())
	switch {
	case age == nil && err != nil && !errors.Is(err, repository.ErrTooOld):
		b.Error = err.Error()
	case age == nil || age.Newest == "":
	case age.AgeSeconds == nil:
		b.Error = strings.Join(append([]string{"the age of backup " + age.Newest + " is unknown"}, age.Notes...), "; ")
	default:
		b.Name, b.Age = age.Newest, time.Duration(*age.AgeSeconds*float64(time.Second))
	}
	return b
}
