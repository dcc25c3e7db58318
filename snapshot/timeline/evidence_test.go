package timeline

import (
	"slices"
	"testing"
	"time"
)

// In a copy, a backup from the future seems to have arrived late. If "witness" becomes its neighbor, they look like a rollback, and
// both stay. That keeps "kept" in the history, for which "joins" would be needed otherwise.
func TestASecondPruneNeedsTheSameEvidence(t *testing.T) {
	t.Parallel()
	hour := func(n int) time.Time { return time.Date(2000, 1, 1, n, 0, 0, 0, time.UTC) }
	backup := func(name string, order int, revision int64, lineage string, joined ...string) *Backup {
		return &Backup{
			Name: name, Known: true, Intact: true, Quorum: true, Lineage: lineage, Joined: joined,
			Earliest: revision, Latest: revision, Reached: revision, Created: hour(order), Completed: hour(order), Order: hour(order),
		}
	}
	future := backup("future", 9000, 16, "main")
	future.Arrived = hour(3)
	all := []*Backup{
		backup("kept", 1, 20, "a"), backup("witness", 2, 24, "b"), backup("between", 4, 36, "c"),
		future, backup("joins", 9001, 26, "main", "a", "b"), backup("newest", 9002, 49, "main", "b", "c"),
	}
	witnesses := func(present, kept []*Backup) []*Backup {
		if !slices.ContainsFunc(kept, func(b *Backup) bool { return b.Name == "joins" }) {
			return nil
		}
		return slices.DeleteFunc(slices.Clone(present), func(b *Backup) bool { return b.Name != "witness" })
	}
	prune := func() (deleted []string) {
		p := Pruning{History: New(Facts{Backups: all}).Current(), ToDelete: map[*Backup]bool{}, Now: hour(2000), Witnesses: witnesses}
		for _, b := range all {
			if slices.Contains([]string{"witness", "between", "joins"}, b.Name) {
				p.ToDelete[b] = true
			}
		}
		toDelete := p.Plan().ToDelete
		for b := range toDelete {
			deleted = append(deleted, b.Name)
		}
		all = slices.DeleteFunc(all, func(b *Backup) bool { return toDelete[b] })
		return deleted
	}
	first := prune()
	if again := prune(); len(first) == 0 || len(again) > 0 {
		t.Errorf("the first prune deletes %q, and the second one %q", first, again)
	}
	if n := len(New(Facts{Backups: all}).Histories); n != 1 {
		t.Errorf("%d histories remain, want 1", n)
	}
}
