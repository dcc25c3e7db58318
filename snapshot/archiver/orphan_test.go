package archiver_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// unlistedOnce omits the objects of a backup from its first listing.
type unlistedOnce struct {
	store.Store
	name string
}

func (s *unlistedOnce) List(ctx context.Context, prefix string) ([]store.Object, error) {
	defer func() { s.name = "" }()
	all, err := s.Store.List(ctx, prefix)
	return slices.DeleteFunc(all, func(o store.Object) bool { return s.name != "" && strings.Contains(o.Key, s.name) }), err
}

// Deleting a change log without backups requires its lineage, --force, a second listing and a newer backup.
func TestLongALogWithoutBackupsIsReportedUntilItIsPruned(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	r.loseTwoSegments()
	base, segment := r.bases()[0], r.Repository.URL()+r.segments()[0].Key()
	manifest := base.Key(base.Name + repository.ManifestSuffix)
	r.once()
	end := r.write(3)
	r.once()
	policy := retention.Policy{Last: 1}
	prune := func(when string, repo store.Store, force bool, want error) {
		opts := retention.PruneOptions{Policy: policy, Lineage: base.Lineage, Force: force, Now: time.Now}
		_, err := retention.Prune(t.Context(), repo, opts)
		kept := slices.ContainsFunc(r.segments(), func(m *changelog.Manifest) bool { return m.Lineage == base.Lineage })
		if !errors.Is(err, want) || kept != (want != nil) {
			t.Fatalf("%s: %v, want %v; the log is kept: %t", when, err, want, kept)
		}
	}
	checkWarning := func(want bool) {
		found, err := repository.ReadContents(t.Context(), r.Repository, "")
		fail(t, err)
		links, err := verify.Log(t.Context(), r.Repository, "", verify.Options{Now: time.Now, Scratch: t.TempDir()})
		fail(t, err)
		if len(found.LostBases()) > 0 != want || strings.Contains(links[0].Warning, base.Lineage) != want {
			t.Errorf("%q and %q; want warnings: %t", found.LostBases(), links[0].Warning, want)
		}
	}
	checkWarning(false)
	prune("with a wrong listing", &unlistedOnce{r.Repository, base.Name}, true, retention.ErrWholeLog)
	fail(t, os.WriteFile(r.Repository.URL()+manifest, []byte("{"), 0o600))
	prune("with a damaged manifest", r.Repository, true, retention.ErrWholeLog)
	fail(t, r.Repository.Delete(t.Context(), manifest))
	checkWarning(true)
	prune("with the data of the base", r.Repository, true, retention.ErrWholeLog)
	fail(t, r.Repository.Delete(t.Context(), base.Key(base.Data)))
	prune("without --force", r.Repository, false, retention.ErrWholeLog)
	fail(t, os.Chtimes(segment, time.Time{}, time.Now()))
	prune("without a newer backup", r.Repository, true, retention.ErrWholeLog)
	r.saveBackup()
	fail(t, changelog.Idle{ClusterID: base.ClusterID, Lineage: base.Lineage, Until: changelog.Mark{To: time.Now()}}.Store(t.Context(), r.Repository))
	prune("while it is archived", r.Repository, true, retention.ErrWholeLog)
	r.saveBackup()
	policy.Log = time.Hour
	prune("within --keep-log", r.Repository, true, retention.ErrWholeLog)
	policy.Log = 0
	prune("with --force", r.Repository, true, nil)
	checkWarning(false)
	r.checkEnd(end)
}

func inAYear() time.Time { return time.Now().AddDate(1, 0, 0) }

// yearAhead is a folder on a machine whose clock has jumped.
type yearAhead struct{ store.Store }

func (yearAhead) Now(context.Context) (time.Time, error) { return inAYear(), nil }

// A doubt about the clock protects the change log, even if no backup would be deleted.
func TestLongAClockThatHasJumpedDeletesNoLog(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	r.once()
	r.write(3)
	r.once()
	r.saveBackup()
	for _, force := range []bool{false, true} {
		p, err := retention.Prune(t.Context(), yearAhead{r.Repository}, retention.PruneOptions{Log: time.Hour, Force: force, Now: inAYear})
		fail(t, err)
		if kept := len(r.segments()) > 0; kept == force || kept != (len(p.Notes) > 0) {
			t.Fatalf("with --force=%t, the log is kept: %t; %q", force, kept, p.Notes)
		}
	}
}
