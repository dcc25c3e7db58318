package sources

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// adviseTime adds the command for the backup before a time to the error of a repository without a change log. It returns
// other errors as they are.
func (f *RepoFlags) adviseTime(a *app.App, s *Source, err error) error {
	noLog, found := errors.AsType[*repository.NoLogError](err)
	if !found {
		return err
	}
	return hint.With(err, "%s\nto be able to restore any point in time from now on, keep a change log:%s",
		f.offerBackups(a, s, noLog), hint.Command("etcdkit", "snapshot", "archive", s.In("").Folder()))
}

// adviseRefusedTime is adviseTime for a command that accepts a backup, but no point in time. It returns nil for nil.
func (f *RepoFlags) adviseRefusedTime(ctx context.Context, a *app.App, s *Source, refusal error) error {
	if refusal == nil || s.Moment.Time.IsZero() || s.accepted.Has(Moment) || !s.accepted.Has(Backup) {
		return refusal
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	if s.Repo.openRepository(ctx, a, s) != nil {
		return refusal
	}
	typedCluster, _ := f.cmd.Flags().GetString("cluster-id") // "" if the command lacks the flag
	err := repository.RequireLog(ctx, s.Store, cmp.Or(s.Cluster, typedCluster), s.Moment.Time)
	var leftOut []string
	if several, found := errors.AsType[*repository.AmbiguousError](err); found {
		if cluster, _ := f.selectedCluster(ctx, a, several, s.Moment.Time); cluster != "" {
			leftOut, err = several.Others(cluster), repository.RequireLog(ctx, s.Store, cluster, s.Moment.Time)
		}
	}
	if noLog, found := errors.AsType[*repository.NoLogError](err); found && noLog.Nearest() != nil {
		refusal = hint.Replace(refusal, "%s", f.offerBackups(a, s, noLog))
	}
	if len(leftOut) > 0 && lacksMoment(err) {
		return f.nameLeftOut(a, s, s.Moment, leftOut, refusal)
	}
	return refusal
}

// lacksMoment reports whether an error says that a cluster has nothing for a moment.
func lacksMoment(err error) bool {
	if noLog, found := errors.AsType[*repository.NoLogError](err); found {
		return noLog.Before == nil
	}
	return errors.Is(err, repository.ErrNoLog) || errors.Is(err, repository.ErrMoment) || errors.Is(err, repository.ErrNoBackup)
}

// nameLeftOut adds the clusters that were not searched for a moment to an error, with the commands that search the newest of them.
func (f *RepoFlags) nameLeftOut(a *app.App, s *Source, m repository.Moment, clusters []string, err error) error {
	const most = 3
	shown := clusters[:min(len(clusters), most)]
	names := strings.Join(shown, ", ")
	var next strings.Builder
	next.WriteString("to search the other backups:")
	for _, cluster := range shown {
		next.WriteString(f.repeatWith(a, s, s.In(cluster).At(m).String()))
	}
	if len(clusters) > most {
		names += " and " + output.Count(len(clusters)-most, "earlier cluster")
		next.WriteString("\nto see all clusters:" + hint.Command("etcdkit", "snapshot", "list", s.Folder()))
	}
	err = fmt.Errorf("%w; only one cluster was searched, and the repository also has backups of %s", err, names)
	return hint.Replace(err, "%s", strings.TrimSpace(next.String()+"\n"+hint.Of(err)))
}

// offerBackups names the backups around a time, with the command for the one that comes nearest.
func (f *RepoFlags) offerBackups(a *app.App, s *Source, e *repository.NoLogError) string {
	about := func(b *repository.Backup) string {
		return fmt.Sprintf("is from %s, at revision %d:", b.CreatedAt.UTC().Format(time.RFC3339), b.LatestRevision())
	}
	nearest := e.Nearest()
	if nearest == nil {
		return "the repository has no good backup"
	}
	use := about(nearest) + f.repeatWith(a, s, s.ByID(nearest.ClusterID, nearest.Name))
	switch {
	case e.Before == nil:
		return "no good backup is from before that time; the oldest one " + use
	case e.After != nil:
		use += "\nthe first backup after that time " + about(e.After) + " " + s.ByID(e.After.ClusterID, e.After.Name)
	}
	return "the last backup before that time " + use
}

// repeatWith returns the line of a hint that repeats the user's command with a backup in place of a source and its time.
// If the command line does not contain the source, the line has only the backup.
func (f *RepoFlags) repeatWith(a *app.App, s *Source, backup string) string {
	args := slices.Clone(f.cmd.Flags().Args())
	if !slices.Contains(args, s.typed) {
		args = JoinBackup(args)
	}
	flags := slices.DeleteFunc(OwnFlags(f.cmd), func(flag string) bool {
		return strings.HasPrefix(flag, "--to-time=") || strings.HasPrefix(flag, "--to-revision=") || strings.HasPrefix(flag, "--unknown-lease-ttl=")
	})
	if i := slices.Index(flags, "--from="+s.typed); i >= 0 {
		flags[i] = "--from=" + backup
	} else if i := slices.Index(args, s.typed); i >= 0 {
		args[i] = backup
	} else {
		return hint.Command(backup)
	}
	command := strings.Fields(f.cmd.CommandPath())
	if slices.Contains(a.Line, "--") {
		return hint.Command(slices.Concat(command, flags, []string{"--"}, args)...)
	}
	return hint.Command(slices.Concat(command, args, flags)...)
}
