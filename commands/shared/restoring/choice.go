package restoring

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// refuseToChoose returns an error with a command for each choice if the source is the latest backup, and the repository has data
// that this backup lacks. Only the operator knows which writes may be lost, so --yes does not choose.
func (f *Flags) refuseToChoose(s *source) error {
	loss, later := s.opened.Loss, s.later
	if loss == nil && later == nil {
		return nil
	}
	m := s.opened.Manifest
	var reasons, choices []string
	hasLog := later != nil && later.Revision > m.LatestRevision()
	if loss != nil {
		reasons = append(reasons, loss.Error())
		if before := loss.Before(); before != nil {
			choices = append(choices, fmt.Sprintf("for the data from before the loss (backup of %s):%s", output.Time(before.Created),
				f.commandUpTo(backupIn(s.from, before.Cluster, before.Name), before.Revision)))
			hasLog = before.MayBeContinued
		}
	}
	if hasLog { // the end of the log may be from after a deletion, too
		choices = append(choices, repository.AdviseBeforeDeletion(s.from.In(m.ClusterID).Whole().String()))
	}
	if later != nil {
		reasons = append(reasons, describeLater(m.LatestRevision(), later))
		switch {
		case later.Revision == m.LatestRevision():
			choices = append(choices, "if the repository has a copy, restore from there")
		case later.Base != "":
			choices = append(choices, "for the newest state that can be restored:"+f.commandUpTo(backupIn(s.from, m.ClusterID, later.Base), later.Revision))
		default:
			choices = append(choices, "for the newest state, with the change log:"+f.command(s.from.In(m.ClusterID).AtRevision(changelog.End).String()))
		}
	}
	choices = append(choices, fmt.Sprintf("for only the latest backup (%s):%s", output.Time(m.CreatedAt), f.command(backupIn(s.from, m.ClusterID, m.Name))))
	err := errors.New("refusing to restore latest: " + strings.Join(reasons, "; "))
	return cli.Guard(hint.With(err, "%s", strings.Join(choices, "\n")))
}

func describeLater(own int64, later *repository.Omitted) string {
	if later.Revision == own {
		return fmt.Sprintf("this backup ends at revision %d; the change log had reached revision %d, but cannot be restored", own, later.Archived)
	}
	return fmt.Sprintf("this backup ends at revision %d, but the change log continues up to %s", own, changelog.Dated(later.Revision, later.Mark))
}

// adviseRivals adds a command for each of two clusters with one ID. It returns other errors as they are.
func (f *Flags) adviseRivals(err error, from *sources.Source) error {
	rivals, found := errors.AsType[*repository.RivalsError](err)
	if !found {
		return err
	}
	var lines []string
	for _, b := range []*repository.Backup{rivals.Latest, rivals.Other} {
		lines = append(lines, "for backup "+b.Whence()+":"+f.command(backupIn(from, b.ClusterID, b.Name)))
	}
	return cli.Guard(hint.With(rivals, "%s\n%s", strings.Join(lines, "\n"), rivals.Remedy()))
}

// backupIn names a backup by its ID, and by its cluster if the source has one.
func backupIn(from *sources.Source, cluster, name string) string {
	ref := from.Named(repository.ShortID(name))
	if ref.Cluster != "" {
		ref.Cluster = cluster
	}
	return ref.String()
}

// command returns the line of a hint that repeats the user's command with another source. The flags in replaced, as --NAME=VALUE
// or --NAME, take the place of the typed ones. A token from a plan is left out, because it fits only the old source and bump.
func (f *Flags) command(source string, replaced ...string) string {
	name := func(arg string) string { return strings.SplitN(arg, "=", 2)[0] }
	flags := slices.DeleteFunc(sources.OwnFlags(f.cmd), func(arg string) bool {
		token, isToken := strings.CutPrefix(arg, "--initial-cluster-token=")
		return (isToken && restore.IsToken(token)) || slices.ContainsFunc(replaced, func(other string) bool { return name(other) == name(arg) })
	})
	return hint.Command(slices.Concat(strings.Fields(f.cmd.CommandPath()), []string{source}, flags, replaced)...)
}

// commandUpTo is command for a backup whose change log is replayed up to a revision, unless that is 0.
func (f *Flags) commandUpTo(backup string, revision int64) string {
	if revision == 0 {
		return f.command(backup)
	}
	return f.command(backup, fmt.Sprintf("--%s=%d", toRevisionFlag, revision))
}
