package maintain

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/etcdkit/etcdkit/health/cluster"
)

// After a finished replacement, the same command line selects the new member, which is healthy.
func TestReplaceAsksBeforeItBeginsByRemovingALivingVoter(t *testing.T) {
	declined := errors.New("declined")
	for name, tc := range map[string]struct {
		dead, otherURL, dryRun bool
		answer                 error
		wantAsked              bool
	}{
		"declined":                         {answer: declined, wantAsked: true},
		"confirmed":                        {wantAsked: true},
		"a dry run":                        {dryRun: true},
		"a dead member":                    {dead: true},
		"it stays until the new one votes": {otherURL: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, endpoints := soundWorld(t, 3)
			w.members[2].dead = tc.dead
			opts := ReplaceOptions{Old: "m3", Name: "m3", PeerURLs: w.members[2].m.PeerURLs, DryRun: tc.dryRun}
			if tc.otherURL {
				opts.PeerURLs = []string{"http://new:2380"}
			}
			opts.Added = func(command string) { w.join(opts, command) }
			asked := false
			opts.ConfirmRemoval = func(old cluster.Member) error {
				asked = old.Name == "m3"
				return tc.answer
			}
			_, err := Replace(t.Context(), w.tools(), endpoints[:2], opts)
			wantChanges := tc.answer == nil && !tc.dryRun
			if !errors.Is(err, tc.answer) || asked != tc.wantAsked || (w.changes > 0) != wantChanges {
				t.Errorf("%s: %v, asked: %v, %d changes", name, err, asked, w.changes)
			}
		})
	}
}

func TestReplaceChecksItsPlanAgainAfterTheQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, endpoints := soundWorld(t, 5)
		w.version = strictVersion // it accepts no new member while a voter is down
		opts := ReplaceOptions{Old: "m5", Name: "m5", PeerURLs: w.members[4].m.PeerURLs}
		opts.Added = func(command string) { w.join(opts, command) }
		opts.ConfirmRemoval = func(cluster.Member) error {
			w.members[3].dead = true
			return nil
		}
		if _, err := Replace(t.Context(), w.tools(), endpoints[:2], opts); !errors.Is(err, ErrRefused) || w.changes > 0 {
			t.Errorf("%v, %d changes; want a refusal before the first change", err, w.changes)
		}
	})
}
