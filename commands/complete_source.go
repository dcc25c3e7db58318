package commands

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

func offerFiles(_ context.Context, p *prompt) []string {
	p.directive = cobra.ShellCompDirectiveDefault
	return nil
}

func offerFolders(_ context.Context, p *prompt) []string {
	p.directive = cobra.ShellCompDirectiveFilterDirs
	return nil
}

// offerFileNames lists files and folders where the shell does not: beside other candidates, and
// in the middle of a word.
func offerFileNames(_ context.Context, p *prompt) (names []string) {
	dir, begun := path.Split(p.typed)
	entries, _ := os.ReadDir(cmp.Or(dir, "."))
	for _, entry := range entries {
		name := entry.Name()
		if !strings.HasPrefix(name, begun) || (begun == "" && name[0] == '.') {
			continue
		}
		if info, err := os.Stat(dir + name); err == nil && info.IsDir() {
			name += "/"
		}
		names = append(names, dir+name)
	}
	return names
}

func offerFolderNames(ctx context.Context, p *prompt) []string {
	return slices.DeleteFunc(offerFileNames(ctx, p), func(name string) bool { return !strings.HasSuffix(name, "/") })
}

func offerFileList(ctx context.Context, p *prompt) []string {
	if strings.Contains(p.typed, ",") {
		return offerList(offerFileNames)(ctx, p)
	}
	return offerFiles(ctx, p)
}

// offerFilesOr offers files and some words. It leaves the files to the shell if no word fits,
// because only the shell can quote their names.
func offerFilesOr(words ...string) completer {
	return func(ctx context.Context, p *prompt) []string {
		if !slices.ContainsFunc(words, func(word string) bool { return strings.HasPrefix(word, p.typed) }) {
			return offerFiles(ctx, p)
		}
		return slices.Concat(words, offerFileNames(ctx, p))
	}
}

// repositoryNames returns the configured repositories as @NAME.
func (p *prompt) repositoryNames() []string {
	if p.Global.File == nil {
		return nil
	}
	return affixed("@", slices.Sorted(maps.Keys(p.Global.File.Repositories)), "")
}

func offerTargets(ctx context.Context, p *prompt) []string {
	return offerFilesOr(p.repositoryNames()...)(ctx, p)
}

func offerRepositories(ctx context.Context, p *prompt) []string {
	if names := p.repositoryNames(); names != nil && (p.typed == "" || p.typed[0] == '@') {
		return append(names, offerFolderNames(ctx, p)...)
	}
	return offerFolders(ctx, p)
}

// offerBackupPaths completes a file, a repository, or REPO/NAME.
func offerBackupPaths(ctx context.Context, p *prompt) []string {
	dir, _ := path.Split(p.typed)
	if l := p.listing(ctx, dir); len(l.Manifests) > 0 {
		return affixed(dir, p.entriesOf(ctx, l), "")
	}
	ids := p.defaultBackups(ctx)
	switch {
	case app.AcceptsFiles(p.cmd):
		return offerFilesOr(append(ids, p.repositoryNames()...)...)(ctx, p)
	case ids == nil:
		return offerRepositories(ctx, p)
	}
	return slices.Concat(ids, p.repositoryNames(), offerFolderNames(ctx, p))
}

// defaultBackups returns those IDs in the default repository that continue the typed word, each with its time.
func (p *prompt) defaultBackups(ctx context.Context) (ids []string) {
	if !p.configured || strings.Trim(p.typed, "0123456789abcdef") != "" {
		return nil
	}
	found, err := p.Global.DefaultRepository(p.Env)
	if err != nil {
		return nil
	}
	for _, o := range slices.Backward(p.listing(ctx, found.Location).Manifests) {
		if id := repository.ShortID(o.Base); strings.HasPrefix(id, p.typed) {
			ids = append(ids, id+"\t"+output.Time(o.At))
		}
	}
	return ids
}

func offerSources(ctx context.Context, p *prompt) []string { return p.sources(ctx) }

func offerSourcesOrLive(ctx context.Context, p *prompt) []string { return p.sources(ctx, "live") }

// sources completes a SOURCE, or one of the other words.
func (p *prompt) sources(ctx context.Context, others ...string) []string {
	dir, begun := path.Split(p.typed)
	l := p.listing(ctx, dir)
	if len(l.Manifests) == 0 {
		if p.typed != "" && strings.HasPrefix(sources.Latest, p.typed) && p.Global.File != nil {
			if _, err := p.Global.DefaultRepository(p.Env); err == nil {
				others = append(others, sources.Latest)
			}
		}
		return offerFilesOr(append(affixed("", p.repositoryNames(), "/"), others...)...)(ctx, p)
	}
	entries := p.entriesOf(ctx, l)
	switch {
	case len(l.Logs) == 0, len(l.Clusters()) > 1, !app.AcceptsMoments(p.cmd):
	case strings.HasPrefix(begun, "@"):
		revisions, times := momentsOf(ctx, l)
		entries = affixed("@", append(revisions, times...), "")
	default:
		entries = slices.Insert(entries, 1, "@"+endOfLog)
	}
	return affixed(dir, entries, "")
}

// entriesOf returns what can follow REPO/: the clusters if there are several, and the backups.
func (p *prompt) entriesOf(ctx context.Context, l *repository.Listing) []string {
	p.directive = cobra.ShellCompDirectiveKeepOrder // with files: the shell has expanded a ~, and then no candidate fits
	var entries []string
	if len(l.Clusters()) > 1 {
		entries = affixed("", describedClusters(ctx, l), "/")
		if p.configured && (p.Global.ClusterTyped() || p.Global.ContextInUse() != "") {
			entries = append(entries, sources.Latest)
		}
	}
	_, begun := path.Split(p.typed)
	return append(entries, backupIDs(l, begun)...)
}

// backupIDs returns the IDs of the backups, the newest first, each with its time. If only the full name of a backup continues
// the begun word, it replaces the ID.
func backupIDs(l *repository.Listing, begun string) (names []string) {
	clusters := len(l.Clusters())
	if clusters == 1 {
		names = []string{sources.Latest}
	}
	for _, o := range slices.Backward(l.Manifests) {
		name := repository.ShortID(o.Base)
		if !strings.HasPrefix(name, begun) && strings.HasPrefix(o.Base, begun) {
			name = o.Base
		}
		about := output.Time(o.At)
		if clusters > 1 {
			about += ", cluster " + o.Cluster
		}
		names = append(names, name+"\t"+about)
	}
	return names
}

const endOfLog = "end\tthe end of the change log"

// momentsOf returns the limits of what a log can restore.
func momentsOf(ctx context.Context, l *repository.Listing) (revisions, times []string) {
	if len(l.Logs) == 0 {
		return nil, nil
	}
	revisions = []string{endOfLog}
	backups, _ := l.Backups(ctx)
	windows, _ := l.Windows(ctx, backups)
	for _, w := range slices.Backward(windows) {
		revisions = append(revisions, strconv.FormatInt(w.Last, 10)+"\tlast revision", strconv.FormatInt(w.First, 10)+"\tfirst revision")
		if from := w.From.Truncate(time.Second).Add(time.Second); from.Before(w.To) {
			times = append(times, w.To.UTC().Format(time.RFC3339)+"\tlast time", from.UTC().Format(time.RFC3339)+"\tfirst time")
		}
	}
	return revisions, times
}

func offerBackups(ctx context.Context, p *prompt) []string {
	p.directive |= cobra.ShellCompDirectiveKeepOrder
	if p.configured && !app.AcceptsFiles(p.cmd) && sources.LacksRepository(p.App, p.firstArgument()) {
		return exceptWords(p.defaultBackups(ctx), p.args)
	}
	return backupIDs(p.listing(ctx, p.firstArgument()), p.typed)
}

func offerClusterIDs(ctx context.Context, p *prompt) []string {
	return describedClusters(ctx, p.listing(ctx, p.firstArgument()))
}

// describedClusters returns the IDs of the clusters, each with its origin as the description.
func describedClusters(ctx context.Context, l *repository.Listing) []string {
	clusters := l.Clusters()
	for _, b := range l.LastOfEach(ctx) {
		if i := slices.Index(clusters, b.ClusterID); i >= 0 && b.Schema != 0 {
			clusters[i] += "\t" + b.Origin()
		}
	}
	return clusters
}

func offerLineages(ctx context.Context, p *prompt) []string {
	backups, _ := p.listing(ctx, p.firstArgument()).Backups(ctx)
	return repository.Lineages(backups)
}

func offerRevisions(ctx context.Context, p *prompt) []string {
	revisions, _ := momentsOf(ctx, p.listing(ctx, p.firstArgument()))
	return revisions
}

func offerTimes(ctx context.Context, p *prompt) []string {
	_, times := momentsOf(ctx, p.listing(ctx, p.firstArgument()))
	return times
}

func (p *prompt) firstArgument() string {
	if len(p.args) == 0 {
		return ""
	}
	return p.args[0]
}

// listing lists a repository or one of its clusters. It is empty for any other location.
func (p *prompt) listing(ctx context.Context, location string) *repository.Listing {
	if p.Global.File == nil || (!strings.HasPrefix(location, "@") && !store.IsRemote(location) && !sources.HasClusterFolder(location)) {
		return &repository.Listing{}
	}
	cluster := p.flag("cluster-id")
	if repo, err := p.readingFlags().ResolveIn(ctx, p.App, location, sources.Repositories, &cluster); err == nil {
		if l, err := repository.ReadListing(ctx, repo.Store, cluster); err == nil {
			return l
		}
	}
	return &repository.Listing{}
}

// readingFlags returns the flags of the command line that are needed to list a source.
func (p *prompt) readingFlags() *sources.KubeFlags {
	f := sources.KubeFlagsOf(p.cmd)
	f.IgnoreLog = true // rebuilding a state is too slow for a prompt
	return f
}
