package sources

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// TargetOf returns how a command finds the repository that selects its cluster: the first one that its arguments name,
// and that knows its cluster. Commands declare these arguments with Takes.
func TargetOf(a *app.App, cmd *cobra.Command) settings.TargetFinder {
	return func(byDefault func() string) settings.Target {
		for _, location := range locationsOf(a, cmd, byDefault) {
			if t := targetAt(a, location); t.Name != "" {
				return t
			}
		}
		return settings.Target{}
	}
}

// locationsOf returns the words of a command line that may name a repository, with the default repository where it is left out.
func locationsOf(a *app.App, cmd *cobra.Command, byDefault func() string) (locations []string) {
	add := func(kind app.ArgKind, word string) {
		isSource := kind == app.ArgSource || kind == app.ArgSourceOrLive || kind == app.ArgBackupPath
		switch {
		case kind == app.ArgSourceOrLive && LiveOr(word) == "":
		case isSource && LacksRepository(a, word):
			locations = append(locations, byDefault())
		case isSource, kind == app.ArgRepository, kind == app.ArgTarget:
			locations = append(locations, word)
		}
	}
	kinds, args := app.ArgKinds(cmd), cmd.Flags().Args()
	if len(args) == 0 && len(kinds) > 0 && slices.Contains([]app.ArgKind{app.ArgRepository, app.ArgBackupPath, app.ArgTarget}, kinds[0]) {
		return []string{byDefault()}
	}
	if last := len(kinds) - 1; last > 0 && kinds[last] == app.ArgMore {
		kinds = slices.Concat(kinds[:last], slices.Repeat(kinds[last-1:last], len(args)))
	}
	for i, word := range args[:min(len(args), len(kinds))] {
		add(kinds[i], word)
	}
	if from := cmd.Flags().Lookup("from"); from != nil && from.Changed {
		add(app.ArgSource, from.Value.String())
	}
	if kind, declared := app.FlagKind(cmd, "repository"); declared {
		add(kind, cmd.Flag("repository").Value.String())
	}
	return locations
}

// targetAt returns the configured repository in which a location is, if it knows its cluster.
func targetAt(a *app.App, location string) settings.Target {
	if location == "" {
		return settings.Target{}
	}
	for _, file := range a.Global.File.WithJobFile(a.Env) {
		names := configuredAt(file, location)
		if name, isNamed := strings.CutPrefix(location, "@"); isNamed {
			name, _, _ = strings.Cut(name, "/")
			file = a.Global.File.FileOfRepository(name, a.Env)
			names = []string{file.RepositoryName(name)}
		}
		if len(names) != 1 {
			continue
		}
		if cluster := file.ClusterOf(names[0]); cluster.IsKnown {
			return settings.Target{Name: names[0], File: file, Context: cluster.Context}
		}
	}
	return settings.Target{}
}

// NeedsNoClusterID reports whether only the repository has selected the cluster, and one of the stored clusters continues all
// others. The command then makes no connection.
func NeedsNoClusterID(a *app.App, current string) bool {
	return a.Global.FollowsTarget() && !a.Global.ClusterTyped() && current != ""
}

// CheckOwner returns a verdict if --context selects one context, and a repository of another one has no backup of it.
// Otherwise the backups of that other cluster would pass the check. cluster is the ID that the user has given, or "".
func CheckOwner(ctx context.Context, a *app.App, s *Source, cluster string) error {
	t, selected := a.Global.Target(), a.Global.SelectedContext()
	if t.Context == "" || !a.Global.Typed("context") || t.Context == selected || cluster != "" || s.Store == nil || (s.Backup != "" && s.Backup != Latest) {
		return nil
	}
	l, err := repository.ReadListing(ctx, s.Store, "")
	if err != nil {
		return err
	}
	last := l.LastOfEach(ctx)
	if slices.ContainsFunc(last, func(b *repository.Backup) bool { return b.Writer.Context == selected }) {
		return nil
	}
	switch id, err := a.AskClusterID(ctx); {
	case errors.Is(err, cli.ErrGuard), ctx.Err() != nil:
		return err
	case err == nil && slices.Contains(l.Clusters(), output.ID(id)):
		return nil
	case err != nil && isSavedFrom(last, a.Global.Conn.Endpoints):
		return nil
	}
	next := "to set up its backups, run:" + hint.Command("etcdkit", "--context="+selected, "snapshot", "init", "URL")
	if own := t.File.RepositoriesOf(selected); len(own) > 0 {
		next = "its repository is @" + own[0]
	}
	return cli.Verdict(hint.With(fmt.Errorf("@%s belongs to context %s, and has no backup of context %s", t.Name, t.Context, selected), "%s", next))
}

// isSavedFrom reports whether one of the backups is from these endpoints, as this host sees them.
func isSavedFrom(backups []*repository.Backup, endpoints []string) bool {
	var here repository.Manifest
	here.Writer.Host, _ = os.Hostname()
	return slices.ContainsFunc(backups, func(b *repository.Backup) bool { return b.Schema != 0 && here.MaySucceed(&b.Manifest, endpoints) })
}
