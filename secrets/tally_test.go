package secrets

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/kube"
)

// findVersions adds so many versions of one object to a tally.
func findVersions(t *tally, place Place, c class, name string, n int) {
	j := newJudge(Options{}, t.scope)
	for i := range n {
		t.add(place, j.version(c, []byte("/registry/secrets/ns/"+name), stamp{mod: int64(i + 1)}))
	}
}

// All versions are counted. In each place only so many are listed.
func TestAReportCountsAllAndListsSome(t *testing.T) {
	t.Parallel()
	tally := newTally(newScope([]string{"/registry"}, Options{}), Options{MostNamed: 2})
	plain, sealed := class{Resource: "secrets", State: Plain}, class{Resource: "secrets", State: Encrypted, Provider: "aescbc", Key: "k"}
	opened, closed, later := sealed, sealed, sealed
	opened.open = openResult{checked: true}
	closed.open = openResult{checked: true, reason: "no key opens it"}
	later.open = openResult{checked: true, reason: "no answer", noAnswer: true}
	findVersions(tally, Live, plain, "a", 3)
	findVersions(tally, History, plain, "a", 1)
	findVersions(tally, Live, sealed, "b", 5)
	findVersions(tally, Live, opened, "b", 7)
	findVersions(tally, Live, closed, "b", 3)
	findVersions(tally, History, later, "b", 1)
	findVersions(tally, Live, class{Resource: "configmaps", rules: "jwt,gitlab-token"}, "c", 3)
	tally.addPlace(History, false, 9, "damaged")
	tally.addPlace(Live, true, 8, "")
	tally.finish(Options{})

	r := tally.report
	var summary []string
	for _, c := range r.Summary {
		summary = append(summary, fmt.Sprint(c.Place, " ", c.State, " ", c.Count))
	}
	if got, want := strings.Join(summary, ", "), "live plain 3, live encrypted 15, history plain 1, history encrypted 1"; got != want {
		t.Errorf("summary: got %s, want %s", got, want)
	}
	if r.Opened != 7 || r.NotOpened != 3 || r.CannotTell != 1 || r.NotNamed != 1 {
		t.Errorf("opened %d, not %d, cannot tell %d, not named %d", r.Opened, r.NotOpened, r.CannotTell, r.NotNamed)
	}
	if len(r.Findings) != 3 || r.Findings[0].Name != "a" || r.Findings[0].Namespace != "ns" || r.Findings[2].Place != History {
		t.Errorf("findings %+v", r.Findings)
	}
	if len(r.Unopened) != 3 || r.Unopened[0].CannotTell || !r.Unopened[2].CannotTell {
		t.Errorf("unopened %+v", r.Unopened)
	}
	if want := []Credential{{"configmaps", Live, "gitlab-token", 3}, {"configmaps", Live, "jwt", 3}}; !slices.Equal(r.Credentials, want) || len(r.Detected) != 2 {
		t.Errorf("credentials %+v, %d listed", r.Credentials, len(r.Detected))
	}
	if want := []Coverage{{Live, true, 8, 21, ""}, {History, false, 9, 2, "damaged"}}; !slices.Equal(r.Places, want) {
		t.Errorf("places %+v, want %+v", r.Places, want)
	}
	if !slices.Equal(r.NotLookedAt, []Place{Free, WAL, Other}) {
		t.Errorf("not looked at: %v", r.NotLookedAt)
	}
	if !slices.Equal(r.Prefixes, []string{"/registry"}) || len(r.Keys) != 1 || len(r.Next) == 0 {
		t.Errorf("prefixes %q, keys %+v, next steps %+v", r.Prefixes, r.Keys, r.Next)
	}
}

// The name of an old OpenShift token is the token itself, so a finding shows only its size.
func TestAFindingContainsNoToken(t *testing.T) {
	t.Parallel()
	const dir = "/openshift.io/oauth/accesstokens/"
	for name, want := range map[string]string{"hunter2": "<7 bytes>", "sha256~public": "sha256~public"} {
		tally := newTally(newScope([]string{"/openshift.io"}, Options{Detect: true}), Options{})
		tally.list(Live, &class{State: Plain}, named{etcdKey: dir + name})
		if got := tally.report.Findings[0].EtcdKey; got != dir+want {
			t.Errorf("%s: got %s, want %s", name, got, dir+want)
		}
	}
}

// What a file beside the member's own holds is found in one place, whatever its place
// in that file was.
func TestTheFindingsOfAFileAreMerged(t *testing.T) {
	t.Parallel()
	scope := newScope([]string{"/registry"}, Options{})
	whole, file := newTally(scope, Options{MostNamed: 3}), newTally(scope, Options{})
	plain, leak := class{Resource: "secrets", State: Plain}, class{Resource: "configmaps", rules: "jwt"}
	findVersions(file, Live, plain, "a", 2)
	findVersions(file, History, plain, "a", 2)
	findVersions(file, Free, leak, "c", 4)
	file.report.addDamage("page 7")
	whole.merge(Other, file, "db.bak")
	whole.merge(Other, newTally(scope, Options{}), "")
	whole.finish(Options{})

	r := whole.report
	if len(r.Summary) != 1 || r.Summary[0].Count != 4 || r.Summary[0].Place != Other || r.NotNamed != 1 {
		t.Errorf("summary %+v, not named %d", r.Summary, r.NotNamed)
	}
	if len(r.Findings) != 3 || len(r.Detected) != 3 || r.Credentials[0].Count != 4 {
		t.Errorf("%d findings, %d detected, credentials %+v", len(r.Findings), len(r.Detected), r.Credentials)
	}
	for _, f := range r.Findings {
		if f.Place != Other || f.File != "db.bak" {
			t.Errorf("finding %+v, want it in db.bak", f)
		}
	}
	for _, d := range r.Detected {
		if d.Place != Other || d.File != "db.bak" {
			t.Errorf("credential %+v, want it in db.bak", d)
		}
	}
	if !slices.Equal(r.Damage, []string{"db.bak: page 7"}) {
		t.Errorf("damage %q", r.Damage)
	}
}

// A key may leave the configuration if nothing is stored with it. Which keys a plugin
// has is its own matter.
func TestWhichKeysAreConfiguredAndInUse(t *testing.T) {
	t.Parallel()
	config := &kube.EncryptionConfig{Rules: []kube.Rule{{Providers: []kube.Provider{
		{Kind: kube.AESCBC, Keys: []kube.NamedKey{{Name: "new"}, {Name: "old"}}}, {Kind: kube.KMS, KMS: &kube.KMSConfig{Name: "vault", APIVersion: "v2"}},
	}}}}
	summary := []Count{
		{Place: Live, State: Plain, Count: 9},
		{Place: Live, Provider: "aescbc", Key: "new", Count: 1},
		{Place: WAL, Provider: "aescbc", Key: "new", Count: 2},
		{Place: Live, Provider: "aescbc", Key: "lost", Count: 3},
		{Place: Live, Provider: "kms:v2:vault", Key: "7", Count: 4},
		{Place: Live, Provider: "kms:v2:other", Key: "7", Count: 5},
	}
	var got []string
	for _, k := range keyUse(summary, config) {
		got = append(got, fmt.Sprintf("%s %s %t %d+%d", k.Provider, k.Key, k.Configured, k.Counts[Live], k.Counts[WAL]))
	}
	want := []string{"aescbc new true 1+2", "aescbc old true 0+0", "aescbc lost false 3+0", "kms:v2:vault 7 true 4+0", "kms:v2:other 7 false 5+0"}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
