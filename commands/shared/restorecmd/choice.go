package restorecmd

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
	"github.com/etcdkit/etcdkit/snapshot/restoreplan"
)

// refuseToChoose returns an error with a command for each choice if the source is the latest backup or @end, and the repository has
// data that it lacks. Only the operator knows which writes may be lost, so --yes does not choose.
func (f *Flags) refuseToChoose(s *source) error {
	m := s.opened.Manifest
	err := restoreplan.CheckLatest(m, s.opened.Loss, s.later)
	refusal, found := errors.AsType[*restoreplan.LatestError](err)
	if !found {
		return err
	}
	var choices []string
	if before := refusal.BeforeLoss; before != nil {
		choices = append(choices, fmt.Sprintf("for the data from before the loss (backup of %s):%s", output.Time(before.Created), f.commandFor(s.from, before)))
		if before.Fuller != "" {
			choices = append(choices, "if the deletion began before that backup:"+f.command(s.from.ByID(before.Cluster, before.Fuller)))
		}
	}
	if refusal.SearchLog {
		choices = append(choices, repository.AdviseBeforeDeletion(s.from.In(m.ClusterID).Whole().String()))
	}
	switch newest := refusal.Newest; {
	case refusal.LogIsLost:
		choices = append(choices, "if the repository has a copy, restore from there")
	case newest == nil:
	case newest.Name != "":
		choices = append(choices, "for the newest state that can be restored:"+f.commandFor(s.from, newest))
	default:
		choices = append(choices, "for the newest state, with the change log:"+f.command(s.from.In(m.ClusterID).AtRevision(changelog.End).String()))
	}
	refusal.IsEnd = s.opened.Revision > 0
	if refusal.IsEnd {
		choices = append(choices, "for the end anyway, without that data:"+f.commandFor(s.from, &repository.State{Cluster: m.ClusterID, Name: m.Name, Revision: s.opened.Revision}))
	} else {
		choices = append(choices, fmt.Sprintf("for only the latest backup (%s):%s", output.Time(m.CreatedAt), f.command(s.from.ByID(m.ClusterID, m.Name))))
	}
	return cli.Guard(hint.With(err, "%s", strings.Join(choices, "\n")))
}

// adviseRivals adds a command for each of two clusters with one ID. It returns other errors as they are.
func (f *Flags) adviseRivals(err error, from *sources.Source) error {
	rivals, found := errors.AsType[*repository.RivalsError](err)
	if !found {
		return err
	}
	var lines []string
	for _, b := range []*repository.Backup{rivals.Latest, rivals.Other} {
		lines = append(lines, "for backup "+b.Whence()+":"+f.command(from.ByID(b.ClusterID, b.Name)))
	}
	return cli.Guard(hint.With(rivals, "%s\n%s", strings.Join(lines, "\n"), rivals.Remedy()))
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

// commandFor is command for a backup, and for its change log if the state has a revision.
func (f *Flags) commandFor(from *sources.Source, state *repository.State) string {
	backup := from.ByID(state.Cluster, state.Name)
	if state.Revision == 0 {
		return f.command(backup)
	}
	return f.command(backup, fmt.Sprintf("--%s=%d", toRevisionFlag, state.Revision))
}
