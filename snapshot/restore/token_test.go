package restore_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// Members from different snapshots, or with different bumps, must not form one cluster.
func TestWhichTokensARestoreAccepts(t *testing.T) {
	t.Parallel()
	const foreign = "etcdkit-0123456789ab"
	b := snapshottest.Kubernetes()
	automatic, err := restore.Plan(t.Context(), snapshottest.Source(b), restore.Options{Bump: restore.Bump{Auto: true}})
	fail(t, err)
	own := automatic.Token
	for name, tc := range map[string]struct {
		given, want, refusal string
		bump                 uint64
		unchecked            bool
	}{
		"the automatic bump":      {bump: restore.UsualBump, want: own},
		"no bump":                 {want: own + "-bump-0"},
		"the token of this bump":  {bump: 7, given: own + "-bump-7", want: own + "-bump-7"},
		"the user's own token":    {given: "mine", want: "mine"},
		"a token without a check": {given: foreign, unchecked: true, want: foreign},
		"another bump":            {bump: 7, given: own + "-bump-8", refusal: "another --bump-revision"},
		"another snapshot":        {given: foreign, refusal: "another snapshot"},
	} {
		opts := snapshottest.Single(t.TempDir())
		opts.Token, opts.CheckToken, opts.Bump = tc.given, !tc.unchecked, restore.Bump{By: tc.bump, Compacted: tc.bump > 0}
		plan, planErr := restore.Plan(t.Context(), restore.Source{Reader: bytes.NewReader(b), At: bytes.NewReader(b)}, opts)
		r, err := restore.Run(t.Context(), snapshottest.Source(b), opts)
		if tc.refusal != "" {
			if planErr == nil || err == nil || !strings.Contains(err.Error(), tc.refusal) {
				t.Errorf("%s: plan %v, restore %v; want %q", name, planErr, err, tc.refusal)
			}
			continue
		}
		fail(t, err)
		if r.Token != tc.want || plan.Token != tc.want {
			t.Errorf("%s: planned %q, restored %q; want %q", name, plan.Token, r.Token, tc.want)
		}
	}
}
