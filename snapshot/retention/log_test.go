package retention

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/testing/repositorytest"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func TestAKeptLogHasABaseForEachDay(t *testing.T) {
	t.Parallel()
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var all []*repository.Backup
	var w archive.Window
	for hour := 0; hour < 96; hour += 6 {
		b := &repository.Backup{Manifest: repository.Manifest{Name: fmt.Sprint(hour), CreatedAt: start.Add(time.Duration(hour) * time.Hour)}}
		if all = append(all, b); hour != 72 { // it is damaged
			w.Bases = append(w.Bases, b.Name)
		}
	}
	if got, want := basesOf(nil, w, all).laterBeginnings(t.Context(), start.Add(30*time.Hour), 24*time.Hour), []string{"48", "78"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// The two newest backups come from a clock that is a year behind, so their names are the first.
func TestTheLogBeginsAtTheLowestKeptRevision(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour
	repo := repositorytest.New()
	for i, age := range []time.Duration{2 * time.Hour, time.Hour, year, year - time.Hour} {
		repo.Add(t, age, func(m *repository.Manifest) {
			if m.Revision, m.RevisionBefore, m.RevisionAfter = int64(10+i), int64(10+i), int64(10+i); i > 1 {
				m.Ordered = time.Now().Add(time.Duration(i-10) * time.Minute)
			}
		})
	}
	l, err := repository.ReadListing(t.Context(), repo, "")
	if err != nil {
		t.Fatal(err)
	}
	d := &decider{Listing: l, lineage: "l"}
	for _, o := range l.Manifests {
		d.decisions = append(d.decisions, &Decision{Backup: l.Assume(o, "l"), Keep: true})
	}
	if got, err := d.oldestKept(t.Context()); got != 10 || err != nil {
		t.Errorf("got %d, %v; want 10", got, err)
	}
}

func TestABackupThatIsListedTwiceBeginsTheLog(t *testing.T) {
	t.Parallel()
	m := repository.Manifest{Name: "a"}
	bases := basesOf(nil, archive.Window{Bases: []string{"a", "a"}}, []*repository.Backup{{Manifest: m}, {Manifest: m}})
	first := bases.beginning(t.Context(), func(*repository.Backup) bool { return true })
	if others := bases.irreplaceable(t.Context(), first, func(string) bool { return false }); first.Name != "a" || len(others) > 0 {
		t.Errorf("the log begins with %q, and needs %q", first.Name, others)
	}
}
