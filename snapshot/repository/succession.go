package repository

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
)

// firstOfEach returns the first backup of each cluster, or nil if they cannot be read.
func (l *Listing) firstOfEach(ctx context.Context) []*Backup {
	var first []Object
	for _, cluster := range l.Clusters() {
		own := l.Of(cluster).Manifests
		first = append(first, own[:min(1, len(own))]...)
	}
	backups, _ := l.ReadEach(ctx, first) // without them, no cluster counts as a successor
	return backups
}

// lastAlive returns when each cluster was last seen without a new backup, or nil if a log cannot be read.
func (l *Listing) lastAlive(ctx context.Context, last []*Backup) map[string]time.Time {
	windows, err := l.Windows(ctx, last)
	if err != nil {
		return nil
	}
	alive := make(map[string]time.Time)
	for _, w := range windows {
		alive[w.ClusterID] = changelog.Later(alive[w.ClusterID], w.To)
	}
	for _, o := range l.Seen {
		alive[o.Cluster] = changelog.Later(alive[o.Cluster], o.At)
	}
	return alive
}

// beganAfter reports whether the first backup of a cluster is newer than everything of another one, whose last backup is old.
func (e *AmbiguousError) beganAfter(cluster string, old *Backup) bool {
	first := lastOf(e.first, cluster)
	return first != nil && first.CreatedAt.After(old.Order()) && first.CreatedAt.After(e.alive[old.ClusterID])
}

// mayBeReplaced reports whether a later cluster has the data or the context of a last backup.
func (e *AmbiguousError) mayBeReplaced(old *Backup) bool {
	return e.Succession.Successor(old.ClusterID) != "" || slices.ContainsFunc(e.backups, func(b *Backup) bool {
		return e.beganAfter(b.ClusterID, old) && (b.hasDataOf(&old.Manifest) || b.MaySucceed(&old.Manifest, nil))
	})
}

// Successor returns the cluster that has replaced all others at these endpoints, and these others. In doubt, it returns "".
func (e *AmbiguousError) Successor(endpoints []string, host string) (cluster string, replaced []string) {
	var candidates []string
	for _, id := range e.Clusters {
		switch b := lastOf(e.backups, id); {
		case b == nil:
			return "", nil
		case !b.isFrom(endpoints):
		case isLocal(path.Base(b.Endpoint)) && b.Writer.Host != host:
			return "", nil
		default:
			candidates = append(candidates, id)
		}
	}
	for _, id := range candidates {
		replaced = e.replacedBy(id, candidates, endpoints)
		if len(replaced) > 0 && len(replaced) == len(candidates)-1 {
			return id, replaced
		}
	}
	return "", nil
}

// replacedBy returns the clusters among some whose place and data a cluster has taken over.
func (e *AmbiguousError) replacedBy(cluster string, among, endpoints []string) (replaced []string) {
	last := lastOf(e.backups, cluster)
	if last == nil {
		return nil
	}
	for _, id := range among {
		old := lastOf(e.backups, id)
		looksReplaced := id != cluster && old != nil && e.beganAfter(cluster, old) && last.hasPlaceOf(&old.Manifest, endpoints) && last.hasDataOf(&old.Manifest)
		if looksReplaced || e.Succession.Successor(id) == cluster {
			replaced = append(replaced, id)
		}
	}
	return replaced
}

// hasPlaceOf compares contexts, addresses and names. A manifest names only the member that served
// the backup, so the names must be equal exactly if the addresses are.
func (m *Manifest) hasPlaceOf(old *Manifest, endpoints []string) bool {
	return m.MaySucceed(old, endpoints) && m.MemberName != "" && old.MemberName != "" &&
		(m.MemberName == old.MemberName) == old.isFrom([]string{m.Endpoint})
}

// hasDataOf reports whether a cluster looks restored from an old one, and not reinstalled.
func (m *Manifest) hasDataOf(old *Manifest) bool {
	if m.Fingerprint == nil || old.Fingerprint == nil || m.EarliestRevision() < old.LatestRevision() {
		return false
	}
	// A restore keeps the revision and begins a new raft log.
	if int64(m.AppliedIndex)-m.Revision >= max(0, int64(old.AppliedIndex)-old.Revision) {
		return false
	}
	shared, oldKeys := false, old.Fingerprint.prints()
	for created, now := range m.Fingerprint.prints() {
		then, known := oldKeys[created]
		if !known {
			if created < old.Fingerprint.Below && created <= old.Revision {
				return false
			}
			continue
		}
		if unchanged := now.Modified == then.Modified && now.Version == then.Version; !unchanged && (now.Modified <= old.Revision || now.Version <= then.Version) {
			return false
		}
		shared = true
	}
	return shared
}

// successorsFirst returns the clusters, each before those that it has replaced.
func (e *AmbiguousError) successorsFirst() (sorted []string) {
	byCount := make([][]string, len(e.Clusters))
	for _, id := range e.Clusters {
		n := len(e.replacedBy(id, e.Clusters, nil))
		byCount[n] = append(byCount[n], id)
	}
	for _, ids := range byCount {
		sorted = append(ids, sorted...)
	}
	return sorted
}

// adviseClaims says why no cluster is followed, and which commands end that. repo is the repository as the user has named it.
func (e *AmbiguousError) adviseClaims(repo string) (lines []string) {
	for _, c := range e.Succession {
		for _, claim := range e.Succession.Void(c.ID) {
			lines = append(lines, fmt.Sprintf("%s does not continue %s, which has stored something since it was replaced", c.ID, claim.ClusterID))
		}
		if c.LogUnread {
			lines = append(lines, "it is unknown whether "+c.ID+" still runs, because the end of its change log is unreadable")
		}
	}
	takeovers := e.Succession.Takeovers()
	if len(takeovers) == 0 {
		return lines
	}
	lines = append(lines, "if only one cluster is still in use, stop the others, and save it once with the flags of its backup job; all commands then follow it")
	for _, t := range takeovers {
		args := []string{"etcdkit", "snapshot", "save", repo, "--continues", strings.Join(t.Continues, ",")}
		if t.Renews {
			args = append(args, "--yes")
		}
		lines = append(lines, "if that is "+t.ClusterID+":"+hint.Command(args...))
	}
	return append(lines, "if a cluster was only a rehearsal, delete its backups instead:"+hint.Command("etcdkit", "snapshot", "delete", repo+"CLUSTERID/", "--all", "--force"))
}

// describeSuccession returns the beginning of a line about a cluster that has replaced another one or was replaced, or "".
func (e *AmbiguousError) describeSuccession(cluster string) string {
	for _, id := range e.Clusters {
		if len(e.replacedBy(id, []string{cluster}, nil)) > 0 {
			return "OLD, replaced by " + id + "; "
		}
	}
	if replaced := e.replacedBy(cluster, e.Clusters, nil); len(replaced) > 0 {
		return "NEW, replaced " + strings.Join(replaced, ", ") + "; "
	}
	return ""
}
