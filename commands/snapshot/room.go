package snapshot

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// adviseRoom gives the way out if a repository has no room for a write. It returns other errors unchanged.
func adviseRoom(ctx context.Context, a *app.App, err error, located *sources.Repo, hasTypedRules bool) error {
	if !store.IsFull(err) {
		return err
	}
	err = adviseReserve(ctx, a, err, located, hasTypedRules)
	repo, openErr := located.OpenTarget(ctx, a)
	if openErr != nil {
		return err
	}
	found, readErr := repository.ReadContents(ctx, repo, "")
	if readErr != nil || found.LoadSuccessions(ctx) != nil {
		return err
	}
	location, flags := nameInAdvice(a, located, repo)
	if advice := adviseUnpruned(ctx, found, location, flags...); advice != "" {
		return hint.Append(err, advice)
	}
	return err
}

// nameInAdvice returns how a printed command names a repository, and the flags that it then needs.
func nameInAdvice(a *app.App, located *sources.Repo, repo store.Store) (location string, flags []string) {
	switch {
	case located.Name == "":
		return repository.PlaceOf(repo), nil
	case a.IsJob: // a chat message changes each @, so the command could not be pasted
		return repository.PlaceOf(repo), []string{"--config", a.Global.File.Path}
	}
	return "@" + located.Name, nil
}

// adviseReserve gives the way out if the reserve of etcd's disk has stopped a write to a repository. Only a save that succeeds
// prunes, so the refusal would repeat for ever. It returns other errors unchanged.
func adviseReserve(ctx context.Context, a *app.App, err error, located *sources.Repo, hasTypedRules bool) error {
	refusal, ok := errors.AsType[*freespace.ReserveError](err)
	if !ok || store.IsRemote(located.Path) {
		return err
	}
	below, relErr := filepath.Rel(located.Path, refusal.Dir)
	if relErr != nil || !filepath.IsLocal(below) {
		return err
	}
	cluster, _, _ := strings.Cut(filepath.ToSlash(below), "/")
	if next := pruneAdvice(ctx, a, located, hasTypedRules, cluster, refusal); next != "" {
		return hint.Replace(err, "%s\nor keep the backups on another disk, or in a bucket", next)
	}
	next := "free space on that disk, or keep the backups on another disk, or in a bucket"
	if located.Name != "" {
		next += ":" + sources.ConfigCommand(a, "set-repository", located.Name, "URL")
	}
	return hint.Replace(err, "%s", next)
}

// hasTypedRules reports whether flags change the retention rules that are stored.
func (f *saveFlags) hasTypedRules() bool {
	return f.noPrune || slices.ContainsFunc(strings.Fields(retention.RuleNames), f.FlagSet.Changed)
}

// pruneAdvice returns the commands that make room by pruning the backups of a cluster, or "" if that does not help.
func pruneAdvice(ctx context.Context, a *app.App, located *sources.Repo, hasTypedRules bool, cluster string, refusal *freespace.ReserveError) string {
	repo, err := located.OpenTarget(ctx, a)
	if err != nil || (hasTypedRules && located.Keep.IsZero()) { // the user wants no pruning
		return ""
	}
	listing, err := repository.ReadListing(ctx, repo, "")
	if err != nil || !slices.Contains(listing.Clusters(), cluster) {
		return ""
	}
	opts := retention.PruneOptions{Policy: located.Keep, Continued: true, Runs: repository.Runs{Dir: sources.RunsDir(a)}, Now: a.Now}
	location, flags := nameInAdvice(a, located, repo)
	prune := append([]string{"etcdkit", "snapshot", "prune", location}, flags...)
	if len(listing.Clusters()) > 1 {
		opts.Cluster, opts.Continued = cluster, false
		prune = append(prune, "--cluster-id", cluster)
	}
	room := retention.PlanRoom(ctx, repo, opts, refusal)
	if room == nil {
		return ""
	}
	hasOnlyStored := located.Name != "" && !hasTypedRules
	switch {
	case hasOnlyStored && !a.IsJob:
		prune = append(prune, room.Changed...)
	case located.Name != "": // typed and stored rules would combine in another way than in the dry run
		prune = slices.Concat(prune, room.All, []string{"--ignore-stored-rules"})
	default:
		prune = append(prune, room.All...)
	}
	next := fmt.Sprintf("a backup takes about %s; delete old ones, which frees %s; --dry-run lists them:%s", output.Bytes(room.Backup), output.Bytes(room.Frees), hint.Command(prune...))
	if slices.Contains(prune, "--force") {
		next += "\nthat needs --force because the last backup is old; first check the clock with: date -u"
	}
	switch {
	case len(room.Rules) == 0:
		return next
	case hasOnlyStored:
		next += "\nthen store the limit, so that later backups fit:" + sources.ConfigCommand(a, slices.Concat([]string{"set-repository", located.Name}, room.Rules)...)
	default:
		next += "\nthen add " + hint.ShellLine(room.Rules...) + " to the command or job that prunes these backups, so that later ones fit"
	}
	return next + "\nthat limit keeps only about " + output.Count(room.Holds, "backup") + ", whatever the other rules say; to keep more, move the repository to another disk"
}
