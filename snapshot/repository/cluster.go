package repository

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/store"
)

// AmbiguousError means that a repository has backups of several clusters, and that no cluster was selected.
type AmbiguousError struct {
	Clusters []string // sorted
	Newest   string   // the cluster with the newest backup
}

func (e *AmbiguousError) Error() string {
	return fmt.Sprintf("%v: the repository has backups of the clusters %s", ErrAmbiguous, strings.Join(e.Clusters, ", "))
}

func (e *AmbiguousError) Unwrap() error { return ErrAmbiguous }

// OneCluster returns an AmbiguousError if some backups, oldest first, belong to several clusters.
func OneCluster(all []*Backup) error {
	clusters := Clusters(all)
	if len(clusters) < 2 {
		return nil
	}
	return &AmbiguousError{Clusters: clusters, Newest: all[len(all)-1].ClusterID}
}

// oneCluster returns an AmbiguousError if the listing has backups of several clusters.
func (l *Listing) oneCluster() error {
	clusters := l.Clusters()
	if len(clusters) < 2 {
		return nil
	}
	newest, now := l.Manifests[0], time.Now()
	for _, o := range l.Manifests {
		if !o.ahead(now) {
			newest = o
		}
	}
	return &AmbiguousError{Clusters: clusters, Newest: newest.Cluster}
}

// AdviseCluster adds a hint to an AmbiguousError: how to write source, as the user has typed it, for each cluster.
// It recommends no cluster, because the newest backup may belong to another one than the user means.
func AdviseCluster(err error, source string) error {
	ambiguous, ok := errors.AsType[*AmbiguousError](err)
	if !ok {
		return err
	}
	choices := []string{hint.ShellLine(InCluster(source, ambiguous.Newest))}
	for _, cluster := range ambiguous.Clusters {
		if cluster != ambiguous.Newest {
			choices = append(choices, hint.ShellLine(InCluster(source, cluster)))
		}
	}
	return hint.With(err, "find your cluster with snapshot list, then replace %s by:\n%s%s", source, hint.Indent, strings.Join(choices, "\nor by:\n"+hint.Indent))
}

// InCluster inserts the folder of a cluster into REPO, REPO/latest or REPO/@MOMENT.
func InCluster(source, cluster string) string {
	repo, last := path.Split(source)
	if isLatest(last) || repo != "" && strings.HasPrefix(last, "@") {
		return repo + cluster + "/" + last
	}
	return strings.TrimSuffix(source, "/") + "/" + cluster + "/"
}

// HasClusters reports whether a store contains folders of clusters, and is therefore a repository.
func HasClusters(ctx context.Context, repo store.Store) (bool, error) {
	l, err := ReadListing(ctx, repo, "")
	return err == nil && len(l.Manifests)+len(l.Logs) > 0, err
}
