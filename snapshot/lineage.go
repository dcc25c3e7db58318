package snapshot

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/store"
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
	if last := heads(all); len(last) > 0 && len(last[0].Recipients) > 0 && len(s.Manifest.Recipients) == 0 {
		s.Warnings = append(s.Warnings, "this backup is NOT ENCRYPTED, but the previous one is; to encrypt backups, add --encrypt-to")
	}
	if !s.continueLineage(all, e.answers) && e.more != nil && len(all) > 0 {
		all = e.more()
		s.continueLineage(all, e.answers)
	}
	if s.Manifest.Lineage == "" {
		s.beginLineage(all, e.answers)
		s.suggestUUID()
	} else {
		s.joinBefore(e)
	}
	s.addOtherHistories(heads(all), e.answers)
	s.setSupersedes(s.candidates(all))
	return nil
}

// candidates returns the backups whose lineage the new one may continue.
func (s *Saved) candidates(all []*repository.Backup) []*repository.Backup {
	if s.lastBase == nil {
		return heads(all)
	}
	return append(heads(all), s.lastBase)
}

// addOtherHistories records each lineage that the cluster contradicts. It does so even if the backup continues a lineage: a
// cluster can fall back into an older one, and the save that began it may have been unable to read the others.
func (s *Saved) addOtherHistories(heads []*repository.Backup, answers map[string]answer) {
	if !s.Manifest.Quorum {
		return
	}
	for _, b := range slices.Backward(heads) {
		if found, _ := s.relationTo(b, answers); found == another {
			addApart(s.Manifest, append([]string{b.Lineage}, b.Joined...))
		}
	}
	addApart(s.Manifest, s.apart)
}

// addApart records that some lineages have another history.
func addApart(m *repository.Manifest, lineages []string) {
	if len(m.Apart) >= maxApart {
		return
	}
	for _, lineage := range lineages {
		if !isRecorded(m, lineage) {
			m.Apart = append(m.Apart, lineage)
		}
	}
}

// isRecorded reports whether a manifest already says if a lineage has the same history.
func isRecorded(m *repository.Manifest, lineage string) bool {
	return lineage == m.Lineage || slices.Contains(m.Joined, lineage) || slices.Contains(m.Apart, lineage)
}

// setSupersedes records the earlier histories that the operator has replaced on purpose, in this run or before the last backup.
func (s *Saved) setSupersedes(heads []*repository.Backup) {
	m, accepted := s.Manifest, slices.Clone(s.supersede)
	for i, b := range heads {
		if i == 0 || b.Lineage == m.Lineage || slices.Contains(m.Joined, b.Lineage) {
			accepted = append(accepted, b.Supersedes...)
		}
		if slices.Contains(s.supersede, b.Lineage) {
			accepted = append(accepted, b.Joined...)
		}
	}
	m.Supersedes = slices.DeleteFunc(slices.Clone(m.Apart), func(lineage string) bool { return !slices.Contains(accepted, lineage) })
	for _, lineage := range s.supersede {
		if !slices.Contains(m.Apart, lineage) {
			s.Warnings = append(s.Warnings, fmt.Sprintf("--supersede %s has no effect: this is not an earlier history of the cluster", lineage))
		}
	}
}

// continueLineage takes over the lineage of the newest backup that is proven to have the
// same history, and joins other lineages with that history. It returns false if there is no
// such backup.
func (s *Saved) continueLineage(all []*repository.Backup, answers map[string]answer) bool {
	m := s.Manifest
	var proven []*repository.Backup
	for _, b := range s.candidates(all) {
		if found, _ := s.relationTo(b, answers); found == same {
			proven = append(proven, b)
		}
	}
	if len(proven) == 0 {
		return false
	}
	head := proven[0]
	for _, b := range proven[1:] {
		// A log can only continue in its own lineage.
		if apart := areApart(&head.Manifest, b); apart && entriesAhead(b) > entriesAhead(head) || !apart && b.Lineage == s.logged {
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
		if !isRecorded(m, lineage) {
			m.Joined = append(m.Joined, lineage)
		}
	}
	addApart(m, b.Apart)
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
		wrong = fmt.Sprintf("%s (compared with backup %s)", why, b.Name)
	}
	if before == "LINEAGE" && len(all) > 0 && all[len(all)-1].Unreadable {
		m.Unproven = all[len(all)-1].Name
	}
	switch {
	case m.Unproven != "":
		s.Warnings = append(s.Warnings, fmt.Sprintf("unproven lineage: this may not be the same cluster as in backup %s%s. "+
			"This backup begins the new lineage %s, and pruning keeps all earlier backups. When you no longer need them, "+
			"check what this command would delete, and then run it without --dry-run:%s", m.Unproven, cause, m.Lineage,
			hint.Command("etcdkit", "snapshot", "prune", s.target, "--lineage", before, "--keep-last", "1", "--dry-run")))
	case wrong != "" && !slices.Contains(s.supersede, before):
		s.Warnings = append(s.Warnings, fmt.Sprintf("ANOTHER HISTORY with the same cluster ID: %s. "+
			"If the members have lost their data, restore that backup. "+
			"If two clusters save here, give each its own folder or prefix. "+
			"This backup begins the new lineage %s; the old lineage %s is kept. "+
			"If you restored or reinstalled the cluster on purpose, add --supersede %[3]s to one save", wrong, m.Lineage, before))
	}
}

// relationTo compares the new backup with an earlier one, and returns the reason if their
// histories differ.
func (s *Saved) relationTo(b *repository.Backup, answers map[string]answer) (relation, string) {
	m := s.Manifest
	// A faster run may have stored a newer snapshot in the meantime. The revision of the
	// cluster after this snapshot is therefore what counts. Only a member with quorum knows it.
	reached := max(m.Revision, m.RevisionAfter)
	switch {
	case m.Quorum && reached < b.EarliestRevision() && (s.after.index > 0 || !s.arrivedMeanwhile(b)):
		return another, fmt.Sprintf("the revision of the cluster decreased: it was at least %d, and is now at most %d", b.EarliestRevision(), reached)
	case logIsShorter(m, b):
		return another, fmt.Sprintf("the raft log of the cluster is too short for its revision: entry %d created revision %d, but entry %d had created revision %d",
			m.AppliedIndex, m.Revision, b.AppliedIndex, b.Revision)
	case s.after.index > 0 && s.after.index < b.AppliedIndex:
		return another, fmt.Sprintf("the raft index of the cluster decreased from %d to %d", b.AppliedIndex, s.after.index)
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
	logged := s.logged != "" && s.logged == b.Lineage
	found, why := sameKeys(older, newer, logged)
	if found == unproven && logged {
		return same, ""
	}
	return found, why
}

// arrivedMeanwhile reports whether a backup was stored during this save.
func (s *Saved) arrivedMeanwhile(b *repository.Backup) bool {
	return s.before != nil && !slices.ContainsFunc(s.before.Manifests, func(o repository.Object) bool { return o.Base == b.Name })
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
