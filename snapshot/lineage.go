package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/follower"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// A lineage is a series of backups that are proven to have the same history. Two clusters
// can have the same cluster ID, so each new backup is compared with the newest good backup
// of each lineage, by this evidence, in this order:
//
//  1. The revision and the log index never decrease in one history.
//  2. The content of the earlier backup, unless it is encrypted: the member that served the
//     new backup is asked whether it has the same data (askMember).
//  3. The fingerprints of both backups (sameKeys), which remain after every compaction.
//  4. A log of changes that leads from the lineage to this cluster (loggedLineage).
//
// Without proof a new lineage begins, because pruning, also by earlier releases, never goes
// beyond a lineage. Manifest.Unproven names the backup that the new lineage may continue,
// and each later save tries again to join the two.

// relation says whether two backups with the same cluster ID have the same history.
type relation int

const (
	unproven relation = iota
	same              // the same history
	another           // different histories
)

// maxHeads limits the number of lineages that a new backup is compared with.
const maxHeads = 8

// earlier is the content of a repository before the new backup gets its manifest, down to
// the newest good backup. It is read before the member is asked for its revision after the
// snapshot. So no backup in it, even of a concurrent run, can be newer than that revision.
type earlier struct {
	backups []*repository.Backup
	err     error                           // why the backups could not be read
	answers map[string]answer               // answers of the member, by name of the backup
	logged  string                          // see loggedLineage
	forked  string                          // see forkedLineage
	more    func() []*repository.Backup     // reads more backups, of other lineages
	named   func(string) *repository.Backup // reads one backup; nil if it is not usable
}

// answer is the result of comparing a backup with a member, with the reason.
type answer struct {
	relation
	why string
}

// readEarlier reads the newest backups of a cluster and compares them with the member.
func (k *keeper) readEarlier(ctx context.Context, c *candidate, m *repository.Manifest) earlier {
	e := earlier{answers: map[string]answer{}}
	e.backups, e.err = k.newest(ctx, m.ClusterID)
	e.more = func() []*repository.Backup { return k.recentLineages(ctx, m.ClusterID) }
	e.named = func(name string) *repository.Backup { return k.named(ctx, m.ClusterID, name) }
	first := heads(e.backups)
	if len(first) == 0 {
		return e
	}
	if !e.ask(ctx, c, k.repo, m, first) {
		e.backups = e.more()
		e.ask(ctx, c, k.repo, m, heads(e.backups))
	}
	if k.opts.Continues == nil && len(k.logs[m.ClusterID]) > 0 && e.answers[first[0].Name].relation == unproven {
		e.logged = k.loggedLineage(ctx, c, m)
	}
	e.forked = k.forkedLineage(ctx, c, m)
	if before := first[0].Unproven; before != "" {
		if b := e.named(before); b != nil {
			e.ask(ctx, c, k.repo, m, []*repository.Backup{b})
		}
	}
	return e
}

// ask compares backups with the member, and reports whether one of them may have the same
// history.
func (e *earlier) ask(ctx context.Context, c *candidate, repo store.Store, m *repository.Manifest, backups []*repository.Backup) (found bool) {
	for _, b := range backups {
		if b.SnapshotSHA256 == m.SnapshotSHA256 {
			return true
		}
		if _, asked := e.answers[b.Name]; !asked {
			relation, why := c.askMember(ctx, repo, b)
			e.answers[b.Name] = answer{relation, why}
		}
		found = found || e.answers[b.Name].relation != another
	}
	return found
}

// loggedLineage returns the lineage of a log whose archiver holds or held its lock in this cluster, or "". The key of a lock
// is unique, so this also proves the lineage of encrypted backups whose keys prove nothing.
func (k *keeper) loggedLineage(ctx context.Context, c *candidate, m *repository.Manifest) string {
	lineage, lock, end := archive.LastLock(ctx, k.repo, m.ClusterID, k.logs[m.ClusterID])
	if lock == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for _, revision := range []int64{0, end} {
		if found, err := c.client.Get(ctx, lock, clientv3.WithRev(revision)); err == nil && found.Count > 0 {
			return lineage
		}
	}
	return ""
}

// forkedLineage returns the lineage of a log that ends at the revision of the cluster, but with another transaction, or "".
// A restore of this revision would prefer the log to the new backup.
func (k *keeper) forkedLineage(ctx context.Context, c *candidate, m *repository.Manifest) string {
	client, ok := c.client.(follower.Client)
	if !ok || !m.Quorum {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	end := archive.Beyond(ctx, k.repo, m.ClusterID, k.logs[m.ClusterID], m.EarliestRevision()-1)
	if end == nil || !errors.Is(follower.AfterSegment(end).Check(ctx, client), follower.ErrHistory) {
		return ""
	}
	return end.Lineage
}

// contradictingLogs returns the lineages whose logs contain changes that the cluster lacks. A disk that was rolled
// back can still continue the last backup, but a restore must not apply the old log to the new backup.
func (k *keeper) contradictingLogs(ctx context.Context, m *repository.Manifest) (lineages []string) {
	if k.opts.Apart != "" {
		lineages = append(lineages, k.opts.Apart)
	}
	if k.earlier.forked != "" {
		lineages = append(lineages, k.earlier.forked)
	}
	if !m.Quorum {
		return lineages
	}
	// The listing is older than the snapshot, so in one history it contains no later revision.
	if later := archive.Beyond(ctx, k.repo, m.ClusterID, k.logs[m.ClusterID], max(m.LatestRevision(), m.RevisionBefore)); later != nil {
		lineages = append(lineages, later.Lineage)
	}
	return lineages
}

// recentLineages reads more of the newest backups than a save usually needs.
func (k *keeper) recentLineages(ctx context.Context, cluster string) []*repository.Backup {
	const enough = 4 * repository.Readers
	l, err := repository.ReadListing(ctx, k.repo, cluster)
	if err != nil {
		return nil
	}
	all, err := l.Newest(ctx, repository.Readers, func(all []*repository.Backup) bool { return len(all) >= enough })
	if err != nil {
		return nil
	}
	return all
}

// named reads one backup by its name. It returns nil if the backup is not good or cannot be
// read.
func (k *keeper) named(ctx context.Context, cluster, name string) *repository.Backup {
	o, ok := repository.ParseKey(cluster + "/" + name + repository.ManifestSuffix)
	if !ok {
		return nil
	}
	l := repository.NewListing(k.repo, nil)
	all, err := l.Read(ctx, []repository.Object{o})
	if err != nil || len(all) != 1 || !namesItsCluster(all[0]) {
		return nil
	}
	return all[0]
}

// namesItsCluster reports whether the manifest names the cluster of the backup. It
// does so even if the data is gone, as after a lifecycle rule of the bucket.
func namesItsCluster(b *repository.Backup) bool {
	data := *b
	data.Problem = ""
	return b.Schema != 0 && data.Good()
}

// heads returns the newest backup of each lineage that a new one can be compared with,
// a good one if there is any, the newest lineage first.
func heads(all []*repository.Backup) (newest []*repository.Backup) {
	for _, lineage := range repository.Lineages(all) {
		var head *repository.Backup
		for _, b := range all {
			if b.Lineage != lineage || !namesItsCluster(b) || head != nil && head.Good() && !b.Good() {
				continue
			}
			if head == nil || b.Good() && !head.Good() || b.EarliestRevision() >= head.EarliestRevision() {
				head = b
			}
		}
		if head != nil && len(newest) < maxHeads {
			newest = append(newest, head)
		}
	}
	return newest
}

// setLineage sets the lineage of the new backup: that of the newest good backup with the
// same history, or a new one.
func (s *Saved) setLineage(e earlier) error {
	if errors.Is(e.err, store.ErrDenied) {
		s.Warnings = append(s.Warnings, "cannot read earlier backups, so this backup begins a new lineage: "+e.err.Error())
		s.Manifest.Lineage = newLineage()
		return nil
	}
	if e.err != nil {
		return fmt.Errorf("read earlier backups: %w", e.err)
	}
	all := e.backups
	if !s.continueLineage(all, e.answers) && e.more != nil && len(all) > 0 {
		all = e.more()
		s.continueLineage(all, e.answers)
	}
	if s.Manifest.Lineage == "" {
		s.beginLineage(all, e.answers)
		s.suggestUUID()
		return nil
	}
	s.joinBefore(e)
	return nil
}

// continueLineage takes over the lineage of the newest backup that is proven to have the
// same history, and joins other lineages with that history. It returns false if there is no
// such backup.
func (s *Saved) continueLineage(all []*repository.Backup, answers map[string]answer) bool {
	m := s.Manifest
	var proven []*repository.Backup
	for _, b := range heads(all) {
		if found, _ := s.relationTo(b, answers); found == same {
			proven = append(proven, b)
		}
	}
	if len(proven) == 0 {
		return false
	}
	head := proven[0]
	for _, b := range proven[1:] {
		if areApart(&head.Manifest, b) && entriesAhead(b) > entriesAhead(head) {
			head = b
		}
	}
	m.Lineage, m.Joined, m.Apart, m.Unproven = head.Lineage, slices.Clone(head.Joined), slices.Clone(head.Apart), head.Unproven
	for _, b := range proven {
		joinLineage(m, b)
	}
	return true
}

// areApart reports whether two backups are known to have different histories. A restored
// copy of a cluster has the same keys, and only its log showed the difference when it
// began.
func areApart(m *repository.Manifest, b *repository.Backup) bool {
	return slices.Contains(m.Apart, b.Lineage) || slices.Contains(b.Apart, m.Lineage)
}

// entriesAhead returns the applied index minus the revision, which never decreases in one
// history. If a backup can continue either of two others, the one with the higher number is
// closer.
func entriesAhead(b *repository.Backup) int64 { return int64(b.AppliedIndex) - b.EarliestRevision() }

// maxApart limits the number of lineages that a manifest lists as having a different
// history.
const maxApart = 32

// joinLineage records that the lineage of b has the same history.
func joinLineage(m *repository.Manifest, b *repository.Backup) {
	if areApart(m, b) {
		return
	}
	for _, lineage := range append([]string{b.Lineage}, b.Joined...) {
		if lineage != m.Lineage && !slices.Contains(m.Joined, lineage) && !slices.Contains(m.Apart, lineage) {
			m.Joined = append(m.Joined, lineage)
		}
	}
}

// joinBefore tries again to prove that the lineage continues the one before it.
func (s *Saved) joinBefore(e earlier) {
	m := s.Manifest
	if m.Unproven == "" || e.named == nil {
		return
	}
	b := e.named(m.Unproven)
	if b == nil {
		return
	}
	if found, _ := s.relationTo(b, e.answers); found == same && !areApart(m, b) {
		joinLineage(m, b)
		m.Unproven = b.Unproven
		s.Notes = append(s.Notes, fmt.Sprintf("this lineage is now proven to continue the lineage of backup %s", b.Name))
	}
}

// beginLineage begins a new lineage. A backup without quorum gets none, so no rule deletes
// it.
func (s *Saved) beginLineage(all []*repository.Backup, answers map[string]answer) {
	m := s.Manifest
	if !m.Quorum {
		return
	}
	m.Lineage = newLineage()
	before, wrong, cause := "LINEAGE", "", ""
	for _, b := range slices.Backward(heads(all)) {
		found, why := s.relationTo(b, answers)
		if found == unproven {
			m.Unproven, before, cause = b.Name, b.Lineage, ""
			if b.Encrypted() {
				cause = ", which is encrypted and has too few distinctive keys to compare"
			}
			continue
		}
		if m.Unproven == "" {
			before = b.Lineage
		}
		if len(m.Apart) < maxApart {
			m.Apart = append(append(m.Apart, b.Lineage), b.Joined...)
		}
		wrong = fmt.Sprintf("%s (compared with backup %s)", why, b.Name)
	}
	if before == "LINEAGE" && len(all) > 0 && all[len(all)-1].Unreadable {
		m.Unproven = all[len(all)-1].Name
	}
	switch {
	case m.Unproven != "":
		s.Warnings = append(s.Warnings, fmt.Sprintf("unproven lineage: this may not be the same cluster as in backup %s%s. "+
			"This backup begins the new lineage %s, and pruning keeps all earlier backups. If it is the same cluster, "+
			"delete old backups:%s", m.Unproven, cause, m.Lineage, hint.Command("etcdkit", "snapshot", "prune", s.target, "--lineage", before, "--keep-last", "1")))
	case wrong != "":
		s.Warnings = append(s.Warnings, fmt.Sprintf("ANOTHER HISTORY with the same cluster ID: %s. "+
			"If the members have lost their data, restore that backup. "+
			"If two clusters save here, give each its own folder or prefix. If you restored or reinstalled the cluster, no action is needed. "+
			"This backup begins the new lineage %s; the old lineage %s is kept", wrong, m.Lineage, before))
	}
}

// relationTo compares the new backup with an earlier one, and returns the reason if their
// histories differ.
func (s *Saved) relationTo(b *repository.Backup, answers map[string]answer) (relation, string) {
	m := s.Manifest
	// A faster run may have stored a newer snapshot in the meantime. The revision of the
	// cluster after this snapshot is therefore what counts.
	reached := max(m.Revision, m.RevisionAfter)
	switch {
	case m.Quorum && reached < b.EarliestRevision():
		return another, fmt.Sprintf("the revision of the cluster decreased: it was at least %d, and is now at most %d", b.EarliestRevision(), reached)
	case logIsShorter(m, b):
		return another, fmt.Sprintf("the log of the cluster is too short for its revision: entry %d created revision %d, but entry %d had created revision %d",
			m.AppliedIndex, m.Revision, b.AppliedIndex, b.Revision)
	case s.after.index > 0 && s.after.index < b.AppliedIndex:
		return another, fmt.Sprintf("the log index of the cluster decreased from %d to %d", b.AppliedIndex, s.after.index)
	case s.after.term > 0 && s.after.term < b.RaftTerm:
		return another, fmt.Sprintf("the raft term of the cluster decreased from %d to %d", b.RaftTerm, s.after.term)
	case slices.ContainsFunc(s.apart, func(lineage string) bool { return lineage == b.Lineage || slices.Contains(b.Joined, lineage) }):
		return another, "the cluster lacks changes that were archived"
	case m.SnapshotSHA256 != "" && m.SnapshotSHA256 == b.SnapshotSHA256:
		return same, ""
	case b.LatestRevision() == 1: // every history begins with an empty keyspace
		return same, ""
	}
	if asked := answers[b.Name]; asked.relation != unproven {
		return asked.relation, asked.why
	}
	older, newer := &b.Manifest, m
	if m.Revision > 0 && m.Revision < b.Revision {
		older, newer = newer, older
	}
	found, why := sameKeys(older, newer)
	if found == unproven && s.logged != "" && s.logged == b.Lineage {
		return same, ""
	}
	return found, why
}

// logIsShorter reports whether a higher revision than that of before was reached with fewer
// log entries than one history needs. One entry creates at most one revision, so the index
// minus the revision never decreases; a restore begins a new log. If the revision is not
// higher, one snapshot may have overtaken the other, and the result is false.
//
// This also holds for a busy member. Its file contains the index of the entry that created
// its last revision, or a later index. Between the last entry of the earlier snapshot and
// that one, there are at least as many entries as revisions.
func logIsShorter(m *repository.Manifest, before *repository.Backup) bool {
	if m.AppliedIndex == 0 || before.AppliedIndex == 0 || before.Revision == 0 || m.Revision <= before.Revision {
		return false
	}
	return int64(m.AppliedIndex)-m.Revision < int64(before.AppliedIndex)-before.Revision
}

// newLineage returns a random name. If two saves begin a lineage at the same moment, the
// next save joins the two.
func newLineage() string { return repository.NewRun() + repository.NewRun() }

// setOrder makes the new backup sort after all existing ones, and warns of a wrong clock.
func (s *Saved) setOrder(all []*repository.Backup, now time.Time) {
	if len(all) == 0 {
		return
	}
	last := all[len(all)-1]
	if last.Order().After(now) {
		s.Manifest.Ordered = last.Order().Add(time.Millisecond)
	}
	for _, b := range slices.Backward(all) {
		if repository.InFuture(b.CreatedAt, now) {
			s.Warnings = append(s.Warnings, fmt.Sprintf("backup %s has a time in the future, %s: the clock of this machine is wrong, or that of the machine that saved the backup",
				b.Name, b.CreatedAt.UTC().Format(time.RFC3339)))
			return
		}
	}
}
