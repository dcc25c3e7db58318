package retention

import (
	"fmt"
	"slices"
	"testing"
	"time"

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
	if got, want := laterBases(all, w, start.Add(30*time.Hour), 24*time.Hour), []string{"48", "78"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
