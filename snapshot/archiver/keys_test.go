package archiver_test

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"aead.dev/minisign"
	"filippo.io/age"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// checkBases writes, runs the archiver once, and checks the number of bases.
func (r *rig) checkBases(when string, want int) {
	r.t.Helper()
	r.write(2)
	r.once()
	if got := len(r.bases()); got != want {
		r.t.Errorf("%s: %d bases, want %d: %q", when, got, want, r.events)
	}
}

// Otherwise the new identity could restore nothing until the next regular base.
func TestANewRecipientGetsANewBase(t *testing.T) {
	t.Parallel()
	r := newEncryptedRig(t)
	r.checkBases("at first", 1)
	r.checkBases("with the same recipient", 1)
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	r.Save.Recipients = []age.Recipient{id.Recipient()}
	r.checkBases("with another recipient", 2)
	r.checkBases("after that", 2)
}

// Two runs were stopped before their bases were stored, so only a segment in the middle has another recipient.
func TestEverySegmentSinceTheBaseNeedsTheRecipient(t *testing.T) {
	t.Parallel()
	r := newEncryptedRig(t)
	r.checkBases("at first", 1)
	first, own := r.bases()[0].Name, r.Save.Recipients
	other, err := age.GenerateX25519Identity()
	fail(t, err)
	for _, r.Save.Recipients = range [][]age.Recipient{{other.Recipient()}, own} {
		r.write(2)
		r.once()
		objects, err := r.Repository.List(t.Context(), "")
		fail(t, err)
		for _, o := range objects {
			if name, ok := repository.ParseKey(o.Key); ok && name.Base != first {
				fail(t, r.Repository.Delete(t.Context(), o.Key))
			}
		}
	}
	r.checkBases("with the first recipient", 2)
	r.checkBases("after that", 2)
}

// A backup with a forgotten recipient is newer than the base of the archive.
func TestARestoreUsesABaseThatItsIdentityFits(t *testing.T) {
	t.Parallel()
	r := newEncryptedRig(t)
	forgotten := r.Save
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	r.Save.Recipients = []age.Recipient{id.Recipient()}
	stop := start(t, r.Options)
	r.awaitLog()
	r.create("kept/", 3)
	r.awaitArchived(r.revision())
	_, err = snapshot.Save(t.Context(), r.Source, r.Repository, forgotten)
	fail(t, err)
	for _, writes := range []int{0, 3} { // at first, that backup has the last revision
		r.awaitArchived(r.write(writes))
		for _, optional := range []bool{false, true} {
			o, err := repository.OpenBackup(t.Context(), r.Repository, "", "latest", repository.OpenOptions{
				Revision: changelog.End, LogOptional: optional, Identities: []age.Identity{id},
			})
			fail(t, err)
			fail(t, o.Close())
		}
	}
	fail(t, stop())
}

// Nobody knows whether the segments of both runs have the same changes, so a restore of the end must not need them.
func TestEncryptedSegmentsThatOverlapCauseABase(t *testing.T) {
	t.Parallel()
	r := newEncryptedRig(t)
	r.checkBases("at first", 1)
	r.checkBases("before the overlap", 1)
	r.repeatLastSegment()
	r.checkBases("after the overlap", 2)
	if !r.reported("two runs have archived") {
		t.Errorf("another reason: %q", r.events)
	}
	r.checkBases("after that", 2)
}

// repeatLastSegment stores the last segment again, as if another run had written it.
func (r *rig) repeatLastSegment() {
	r.t.Helper()
	all := r.segments()
	m := *all[len(all)-1]
	data, _, err := r.Repository.Get(r.t.Context(), m.DataKey())
	fail(r.t, err)
	defer data.Close()
	m.Name, m.Data = strings.Replace(m.Name, m.Writer.Run, "22222222", 1), strings.Replace(m.Data, m.Writer.Run, "22222222", 1)
	m.Writer.Run = "22222222"
	fail(r.t, m.Store(r.t.Context(), r.Repository, data))
}

func TestAnEncryptedBaseWithoutALogIsNotContinuedSilently(t *testing.T) {
	t.Parallel()
	r := newEncryptedRig(t)
	r.once()
	r.loseKey()
	r.wantRefusal()
}

// loseKey removes the recipients without allowing clear text.
func (r *rig) loseKey() {
	r.Save.Recipients = nil
	r.Save.LastSave = func(string) repository.Encryption { return repository.NoneKnown }
}

func (r *rig) wantRefusal() {
	r.t.Helper()
	opts := r.Options
	opts.Once = true
	if err := archiver.Run(r.t.Context(), opts); !errors.Is(err, snapshot.ErrClearText) {
		r.t.Errorf("got %v, want a refusal of clear text", err)
	}
}

func TestARunInClearTextEndsAtItsNextBaseAfterAnEncryptedBackup(t *testing.T) {
	t.Parallel()
	r := newEncryptedRig(t)
	encrypted := r.Save
	r.loseKey()
	r.BaseEvery = time.Second
	ended := make(chan error, 1)
	go func() { ended <- archiver.Run(t.Context(), r.Options) }()
	r.awaitLog()
	etcdtest.Until(t, "the end of the run", func(ctx context.Context) bool {
		_, _ = snapshot.Save(ctx, r.Source, r.Repository, encrypted) // a base that has begun before it can end after it
		r.write(1)
		return len(ended) > 0
	})
	if err := <-ended; !errors.Is(err, snapshot.ErrClearText) {
		t.Errorf("got %v, want a refusal of clear text", err)
	}
}

func TestLongARunThatSignsLeavesNothingUnsignedAfterItsBase(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	plain := r.Repository
	sign := func() {
		_, key, err := minisign.GenerateKey(rand.Reader)
		fail(t, err)
		r.Repository = repository.Signing{Key: &key}.Repository(plain)
	}
	r.checkBases("without a key", 1)
	sign()
	r.checkBases("with a key", 2)
	r.checkBases("with the same key", 2)
	signing := r.Repository
	r.Repository = plain
	r.checkBases("without the key", 2)
	if !r.reported("NOT SIGNED") {
		t.Errorf("no warning: %q", r.events)
	}
	r.Repository = signing
	r.checkBases("after unsigned changes", 3)
	sign()
	r.checkBases("with another key", 4)
}

func TestOnlyABaseThatTheLogCannotReplaceIsRequired(t *testing.T) {
	t.Parallel()
	r := newEncryptedRig(t)
	r.checkBases("at first", 1)
	r.BaseEvery = time.Nanosecond
	r.checkBases("on schedule", 2)
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	r.BaseEvery, r.Save.Recipients = 0, []age.Recipient{id.Recipient()}
	r.checkBases("with another recipient", 3)
	if all := r.bases(); all[1].Writer.Required || !all[2].Writer.Required {
		t.Errorf("%+v and %+v; want that only the last base is required", all[1].Writer, all[2].Writer)
	}
}

func TestABackupWithOtherKeysDoesNotReplaceTheLastBase(t *testing.T) {
	t.Parallel()
	r := newEncryptedRig(t)
	r.checkBases("at first", 1)
	r.checkBases("with a log", 1)
	keepsBase := func(later time.Duration) bool {
		now := func() time.Time { return time.Now().Add(later) }
		pruned, err := retention.Prune(t.Context(), clockless{r.Repository}, retention.PruneOptions{Last: 1, Now: now, Force: true, DryRun: true})
		fail(t, err)
		return slices.ContainsFunc(pruned.Decisions, func(d *retention.Decision) bool { return d.Keep && d.Backup.IsFromArchiver() })
	}
	r.saveBackup()
	if keepsBase(0) {
		t.Error("the base is kept beside a backup with the same keys")
	}
	r.Save.Recipients = nil
	r.saveBackup()
	if !keepsBase(0) {
		t.Error("a backup with other keys replaces the base")
	}
	if keepsBase(72 * time.Hour) {
		t.Error("the base of an abandoned log is kept")
	}
}
