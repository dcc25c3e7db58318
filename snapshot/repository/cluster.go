package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// AmbiguousError means that a repository has backups of several clusters, and that no cluster was selected.
type AmbiguousError struct {
	Clusters []string  // sorted
	backups  []*Backup // oldest first; includes the last one of each cluster, if it is readable
	first    []*Backup // the first one of each cluster, nil if they are unknown
	// alive is the last time at which a log or an unchanged save has seen each cluster.
	alive map[string]time.Time

	// Succession says which of them continue which. It is nil if that was not read.
	Succession timeline.Succession
}

func (e *AmbiguousError) Error() string {
	return fmt.Sprintf("%v: the repository has backups of the clusters %s", ErrAmbiguous, strings.Join(e.Clusters, ", "))
}

func (e *AmbiguousError) Unwrap() error { return ErrAmbiguous }

// Others returns the clusters except one. The one with the newest backup comes first.
func (e *AmbiguousError) Others(cluster string) []string {
	others := slices.DeleteFunc(slices.Clone(e.Clusters), func(id string) bool { return id == cluster })
	slices.SortStableFunc(others, func(a, b string) int {
		return slices.Index(e.backups, lastOf(e.backups, b)) - slices.Index(e.backups, lastOf(e.backups, a))
	})
	return others
}

// OneCluster returns an AmbiguousError if some backups, oldest first, belong to several clusters.
func OneCluster(all []*Backup) error {
	clusters := Clusters(all)
	if len(clusters) < 2 {
		return nil
	}
	return &AmbiguousError{Clusters: clusters, backups: all}
}

// oneCluster returns an AmbiguousError if the listing has backups of several clusters.
func (l *Listing) oneCluster(ctx context.Context) error {
	clusters := l.Clusters()
	if len(clusters) < 2 {
		return nil
	}
	succession, err := l.Succession(ctx)
	if err != nil {
		return err
	}
	e := &AmbiguousError{Clusters: clusters, backups: l.LastOfEach(ctx), Succession: succession}
	if succession.Current() != "" { // nothing is left to guess
		return e
	}
	e.alive = l.lastAlive(ctx, e.backups)
	if e.alive != nil {
		e.first = l.firstOfEach(ctx)
	}
	return e
}

// ReadOneCluster is ReadListing, but returns an AmbiguousError if cluster is "" and the repository has several.
func ReadOneCluster(ctx context.Context, repo store.Store, cluster string) (*Listing, error) {
	l, err := ReadListing(ctx, repo, cluster)
	if err != nil {
		return nil, err
	}
	return l, l.oneCluster(ctx)
}

// LastOfEach returns the last backup of each cluster, or nil if they cannot be read.
func (l *Listing) LastOfEach(ctx context.Context) []*Backup {
	var last []Object
	for _, cluster := range l.Clusters() {
		own := l.Of(cluster).Manifests
		last = append(last, own[max(0, len(own)-1):]...)
	}
	backups, _ := l.ReadEach(ctx, last) // without them, the clusters are only described by their IDs
	return backups
}

// Origin describes the cluster of a backup for people: by its context, or else by a member and its address.
func (m *Manifest) Origin() string {
	if m.Writer.Context != "" {
		return output.Printable("context " + m.Writer.Context)
	}
	origin := path.Base(m.Endpoint)
	if isLocal(origin) && m.Writer.Host != "" {
		origin += " on " + m.Writer.Host
	}
	if m.MemberName != "" {
		origin = m.MemberName + " at " + origin
	}
	return output.Printable(origin)
}

// MaySucceed reports whether the cluster of m, which has these endpoints, has the context or an address of an old one.
func (m *Manifest) MaySucceed(old *Manifest, endpoints []string) bool {
	if m.Writer.Context != "" && old.Writer.Context != "" {
		return m.Writer.Context == old.Writer.Context
	}
	return old.isFrom(append([]string{m.Endpoint}, endpoints...)) && (!isLocal(path.Base(old.Endpoint)) || old.Writer.Host == m.Writer.Host)
}

// isFrom reports whether the backup was saved from one of these endpoints, with any scheme.
func (m *Manifest) isFrom(endpoints []string) bool {
	return slices.ContainsFunc(endpoints, func(endpoint string) bool { return path.Base(endpoint) == path.Base(m.Endpoint) })
}

// isLocal reports whether an address means a different server on each machine.
func isLocal(address string) bool {
	name, _, _ := net.SplitHostPort(address)
	return name == "" || name == "localhost" || net.ParseIP(name).IsLoopback()
}

// DescribeCluster returns the ID of a cluster with the origin of its last backup, if that is known.
func DescribeCluster(all []*Backup, cluster string) string {
	if b := lastOf(all, cluster); b != nil {
		return cluster + " (" + b.Origin() + ")"
	}
	return cluster
}

// lastOf returns the last backup of a cluster, or nil if it is unknown.
func lastOf(all []*Backup, cluster string) *Backup {
	for _, b := range slices.Backward(all) {
		if b.ClusterID == cluster && b.Schema != 0 {
			return b
		}
	}
	return nil
}

// SavedFrom returns the last backup of the only cluster that was last saved from one of these endpoints, or nil.
// It also returns nil if this cluster looks replaced: its successor may have been saved from another member.
// A loopback address means a different cluster on each machine, so it counts only for backups that host has saved.
func (e *AmbiguousError) SavedFrom(endpoints []string, host string) (only *Backup) {
	for _, cluster := range e.Clusters {
		b := lastOf(e.backups, cluster)
		if b == nil {
			return nil
		}
		if !b.isFrom(endpoints) {
			continue
		}
		if only != nil || (isLocal(path.Base(b.Endpoint)) && b.Writer.Host != host) {
			return nil
		}
		only = b
	}
	if only != nil && e.mayBeReplaced(only) {
		return nil
	}
	return only
}

// AdviseCluster adds a hint to an AmbiguousError: how to write source, as the user has typed it, for each cluster.
// It recommends no cluster, because the newest backup may belong to another one than the user means.
func AdviseCluster(err error, source string) error {
	return AdviseClusterCommand(err, nil, source, nil, false)
}

// AdviseClusterCommand is AdviseCluster with a whole command line for each cluster.
// selected means that a context or --endpoints was already tried.
func AdviseClusterCommand(err error, command []string, source string, flags []string, selected bool) error {
	ambiguous, ok := errors.AsType[*AmbiguousError](err)
	if !ok {
		return err
	}
	lines := []string{"add --context or --endpoints, or run one of these commands"}
	if selected {
		lines[0] = "run one of these commands"
	}
	if command == nil {
		lines[0] = "replace " + source + " by one of these"
	}
	for _, cluster := range ambiguous.successorsFirst() {
		about := "the last backup is unreadable:"
		if b := lastOf(ambiguous.backups, cluster); b != nil {
			about = fmt.Sprintf("last saved %s ago from %s on host %s:", output.Elapsed(time.Since(b.CreatedAt)), b.Endpoint, cmp.Or(b.Writer.Host, "unknown"))
			if b.Writer.Context != "" {
				about = b.Origin() + ", " + about
			}
		}
		lines = append(lines, ambiguous.describeSuccession(cluster)+output.Printable(about)+hint.Command(slices.Concat(command, []string{InCluster(source, cluster)}, flags)...))
	}
	repo, _ := splitSelection(source)
	return hint.With(err, "%s", strings.Join(append(lines, ambiguous.adviseClaims(repo)...), "\n"))
}

// InCluster inserts the folder of a cluster into REPO, REPO/latest or REPO/@MOMENT.
func InCluster(source, cluster string) string {
	repo, selection := splitSelection(source)
	return repo + cluster + "/" + selection
}

// splitSelection splits REPO, REPO/latest or REPO/@MOMENT after the slash of the repository.
func splitSelection(source string) (repo, selection string) {
	repo, last := path.Split(source)
	if isLatest(last) || (repo != "" && strings.HasPrefix(last, "@")) {
		return repo, last
	}
	return store.WithSlash(source), ""
}

// HasClusters reports whether a store contains folders of clusters, and is therefore a repository.
func HasClusters(ctx context.Context, repo store.Store) (bool, error) {
	l, err := ReadListing(ctx, repo, "")
	return err == nil && len(l.Manifests)+len(l.Logs) > 0, err
}
