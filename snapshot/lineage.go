package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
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
// Without proof a new lineage begins, because a log is only applied to backups of its own lineage. Manifest.Unproven names the
// backup that it may continue. That is no fault: readers put lineages into one history unless they contradict each other.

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
	accepted := s.takeAccepted()
	if errors.Is(e.err, store.ErrDenied) {
		s.Notes = append(s.Notes, "this backup was not compared with earlier ones, which cannot be read: "+e.err.Error())
		s.Manifest.Lineage, s.Manifest.Apart, s.Manifest.Supersedes = newLineage(), s.supersede, s.supersede
		s.isWriteOnly = true
		if s.acceptsAll {
			s.Manifest.Supersedes = append(slices.Clone(s.supersede), timeline.AllLosses)
		}
		s.judgeKeys(e, accepted)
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
	}
	s.addOtherHistories(heads(all), e.answers)
	if s.acceptsAll {
		s.supersede = append(s.supersede, e.rollbacks(s.Manifest)...)
	}
	s.setSupersedes(s.candidates(all), e.history)
	warned := s.judgeKeys(e, accepted)
	s.warnOfRollback(e, accepted)
	s.noteVanishedKeys(all, warned)
	if s.Manifest.Unproven != "" && s.Manifest.Quorum {
		s.setUndisputed(all)
	}
	return nil
}

// timelineAfter returns the timeline of the newest backups and the new one, which is own.
func (s *Saved) timelineAfter(all []*repository.Backup) (t *timeline.Timeline, own *timeline.Backup) {
	var facts timeline.Facts
	for _, b := range append(slices.Clone(all), &repository.Backup{Manifest: *s.Manifest}) {
		facts.Backups, facts.Listed = append(facts.Backups, b.Facts()), append(facts.Listed, b.Name)
	}
	return timeline.New(facts), facts.Backups[len(all)]
}

// setUndisputed records how far back the backups are known not to contradict each other. all are the newest ones, without a gap.
func (s *Saved) setUndisputed(all []*repository.Backup) {
	t, _ := s.timelineAfter(all)
	s.Manifest.UndisputedSince = cmp.Or(t.UndisputedSince(), s.Manifest.Name)
}

// noteVanishedKeys records that the oldest keys of the previous backup are gone, and says so unless the save has warned already.
func (s *Saved) noteVanishedKeys(all []*repository.Backup, warned bool) {
	_, own := s.timelineAfter(all)
	last, isUsual := own.KeysBefore()
	if last == nil {
		return
	}
	s.Manifest.Fingerprint.VanishedAfter = last.Name
	if id := repository.ShortID(last.Name); !isUsual && !warned {
		s.Warnings = append(s.Warnings, fmt.Sprintf("old keys have vanished after backup %s, which stays for %s; if that was a mistake, restore it:%s",
			id, output.Duration(timeline.Grace), hint.Command("etcdkit", "snapshot", "restore", store.WithSlash(s.target)+id, "--dry-run")))
	}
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
// history is that of earlier, and can be nil.
func (s *Saved) setSupersedes(heads []*repository.Backup, history func(*repository.Manifest, string) []string) {
	m, accepted := s.Manifest, slices.Clone(s.supersede)
	for i, b := range heads {
		if i == 0 || b.Lineage == m.Lineage || slices.Contains(m.Joined, b.Lineage) {
			accepted = append(accepted, b.Supersedes...)
		}
		if slices.Contains(s.supersede, b.Lineage) {
			accepted = append(accepted, b.Joined...)
		}
	}
	for _, lineage := range s.supersede {
		isInherited := slices.Contains(m.Apart, lineage) && slices.Contains(accepted[len(s.supersede):], lineage)
		if isInherited || history == nil {
			continue
		}
		others := history(m, lineage)
		if len(others) > 0 && !slices.Contains(m.Apart, lineage) {
			m.Apart = append(m.Apart, lineage)
		}
		accepted = append(accepted, others...)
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
	proven = s.withoutAbandoned(proven, all, answers)
	if len(proven) == 0 {
		return false
	}
	head := proven[0]
	for _, b := range proven[1:] {
		// A log can only continue in its own lineage.
		if apart := areApart(&head.Manifest, b); (apart && entriesAhead(b) > entriesAhead(head)) || (!apart && b.Lineage == s.logged) {
			head = b
		}
	}
	m.Lineage, m.Joined, m.Apart, m.Unproven = head.Lineage, slices.Clone(head.Joined), slices.Clone(head.Apart), head.Unproven
	for _, b := range proven {
		joinLineage(m, b)
	}
	return true
}

// withoutAbandoned returns those of some backups with the same keys, the newest first, that the cluster has not left behind.
//
// A cluster that was rolled back has the same oldest keys as before, so it fits both sides once it has passed the old revision. It
// only returns to the earlier side if its content or a log proves that. And the backup of an empty start fits every later history.
func (s *Saved) withoutAbandoned(proven, all []*repository.Backup, answers map[string]answer) (left []*repository.Backup) {
	isRolledBack := func(b *repository.Backup) bool {
		facts := b.Facts()
		return slices.ContainsFunc(all, func(later *repository.Backup) bool { return facts.IsRolledBackIn(later.Facts()) })
	}
	isAhead := func(b *repository.Backup) bool { return b.EarliestRevision() > s.Manifest.LatestRevision() }
	for _, b := range proven {
		later := slices.DeleteFunc(slices.Clone(all), func(other *repository.Backup) bool { return !other.Order().After(b.Order()) })
		goesBack := slices.ContainsFunc(later, isAhead)
		hasProof := answers[b.Name].relation == same || b.Lineage == s.logged || b.SnapshotSHA256 == s.Manifest.SnapshotSHA256
		hasOtherSide := slices.ContainsFunc(left, func(newer *repository.Backup) bool { return newer.LatestRevision() > 1 })
		switch {
		case b.LatestRevision() == 1 && (goesBack || slices.ContainsFunc(later, isRolledBack)):
		case (hasOtherSide || goesBack) && !hasProof && isRolledBack(b):
			s.apart = append(s.apart, b.Lineage)
		default:
			left = append(left, b)
		}
	}
	return left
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

// beginLineage begins a new lineage, and warns if the cluster contradicts the last backup. A backup without quorum gets none.
func (s *Saved) beginLineage(all []*repository.Backup, answers map[string]answer) {
	m := s.Manifest
	if !m.Quorum {
		return
	}
	m.Lineage = newLineage()
	last := heads(all)
	for i, b := range slices.Backward(last) {
		found, why := s.relationTo(b, answers)
		if i == 0 && found == another && endsWith(all, b.Lineage) && b.Facts().IsOvertakenBy(m.Facts()) {
			m.Overtaken = b.Lineage
		}
		switch {
		case found == unproven:
			m.Unproven = b.Name
		case i == 0 && !s.acceptsAll && !slices.Contains(s.supersede, b.Lineage):
			s.Warnings = append(s.Warnings, fmt.Sprintf("ANOTHER HISTORY with the same cluster ID: %s (compared with backup %s). "+
				"If the members have lost their data, snapshot age names the backup to restore. "+
				"If two clusters save here, give each its own directory or prefix. "+
				"Pruning keeps the earlier backups. "+
				"If you restored or reinstalled the cluster on purpose, add --supersede %s to one save", why, b.Name, b.Lineage))
		}
	}
	if len(last) == 0 && len(all) > 0 && all[len(all)-1].Unreadable {
		m.Unproven = all[len(all)-1].Name
	}
}

// endsWith reports whether the last backup with quorum has a lineage. Otherwise the new history may have begun with that backup,
// and readers look only at its first one.
func endsWith(all []*repository.Backup, lineage string) bool {
	for _, b := range slices.Backward(all) {
		if b.Quorum {
			return b.Lineage == lineage
		}
	}
	return false
}

// relationTo compares the new backup with an earlier one, and returns the reason if their
// histories differ.
func (s *Saved) relationTo(b *repository.Backup, answers map[string]answer) (relation, string) {
	m := s.Manifest
	earlier, own := b.Facts(), (&repository.Backup{Manifest: *m}).Facts()
	// A faster run may have stored a newer snapshot in the meantime. The revision of the
	// cluster after this snapshot is therefore what counts. Only a member with quorum knows it.
	reached, otherLog := max(m.Revision, m.RevisionAfter), s.otherLogThan(b)
	switch {
	case m.Quorum && reached < b.EarliestRevision() && (s.after.index > 0 || !s.arrivedMeanwhile(b)):
		return another, fmt.Sprintf("the revision of the cluster decreased: it was at least %d, and is now at most %d", b.EarliestRevision(), reached)
	case otherLog != "":
		return another, otherLog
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
	logged := s.logged != "" && s.logged == b.Lineage
	found, why := sameKeys(earlier, own, logged)
	if found == unproven && logged {
		return same, ""
	}
	return found, why
}

// otherLogThan says why the raft log of the cluster cannot continue that of a backup, or returns "".
func (s *Saved) otherLogThan(b *repository.Backup) string {
	switch m := s.Manifest; {
	case timeline.RaftLogIsShorter(b.Facts(), m.Facts()):
		return fmt.Sprintf("the raft log of the cluster is too short for its revision: entry %d created revision %d, but entry %d had created revision %d",
			m.AppliedIndex, m.Revision, b.AppliedIndex, b.Revision)
	case s.after.index > 0 && s.after.index < b.AppliedIndex:
		return fmt.Sprintf("the raft index of the cluster decreased from %d to %d", b.AppliedIndex, s.after.index)
	case s.after.term > 0 && s.after.term < b.RaftTerm:
		return fmt.Sprintf("the raft term of the cluster decreased from %d to %d", b.RaftTerm, s.after.term)
	}
	return ""
}

// arrivedMeanwhile reports whether a backup was stored during this save.
func (s *Saved) arrivedMeanwhile(b *repository.Backup) bool {
	return s.before != nil && !slices.ContainsFunc(s.before.Manifests, func(o repository.Object) bool { return o.Base == b.Name })
}

// newLineage returns a random name. If two saves begin a lineage at the same moment, the
// next save joins the two.
func newLineage() string { return repository.NewRun() + repository.NewRun() }

// setOrder makes the new backup sort after all existing ones. It warns of a wrong clock only if the previous backup shows it, so
// the warnings end when the clocks agree again.
func (s *Saved) setOrder(all []*repository.Backup, now time.Time) {
	if len(all) == 0 {
		return
	}
	last := all[len(all)-1]
	if last.Order().After(now) {
		s.Manifest.Ordered = last.Order().Add(time.Millisecond)
	}
	if repository.InFuture(last.CreatedAt, now) {
		s.Warnings = append(s.Warnings, fmt.Sprintf("backup %s has a time in the future, %s: the clock of this machine is wrong, or that of the machine that saved the backup",
			last.Name, last.CreatedAt.UTC().Format(time.RFC3339)))
	}
}
