package secrets

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/kube"
)

// A bad finding outweighs what could not be seen, and only a complete look at
// everything that was asked for ends well.
func TestVerdict(t *testing.T) {
	t.Parallel()
	count := func(s State, p Place) []Count { return []Count{{State: s, Place: p, Count: 1}} }
	read, unread := []Coverage{{Place: Live, Read: true}}, []Coverage{{Place: Live, Read: true}, {Place: WAL, Reason: "damaged"}}
	for name, tc := range map[string]struct {
		report Report
		failOn string
		want   []error
	}{
		"everything is encrypted":          {Report{Summary: count(Encrypted, Live), Places: read}, "plain", nil},
		"an old key is no default reason":  {Report{Summary: count(Stale, Live), Places: read}, "", nil},
		"in clear":                         {Report{Summary: count(Plain, Live), Places: read}, "", []error{ErrHit}},
		"in clear, as configured":          {Report{Summary: count(PlainAsConfigured, Live), Places: read}, "", []error{ErrHit}},
		"in no known format":               {Report{Summary: count(Unknown, Live), Places: read}, "", []error{ErrHit}},
		"in clear where nobody asked":      {Report{Summary: count(Plain, History), Places: read}, "plain@live", nil},
		"in clear where somebody asked":    {Report{Summary: count(Plain, Live), Places: read}, "stale,plain@live", []error{ErrHit}},
		"a credential":                     {Report{Credentials: []Credential{{Place: Live, Count: 1}}, Places: read}, "credentials", []error{ErrHit}},
		"a credential that nobody asked":   {Report{Credentials: []Credential{{Place: Live, Count: 1}}, Places: read}, "", nil},
		"a value does not open":            {Report{NotOpened: 1, Places: read}, "", []error{errNotOpened}},
		"in clear, and another is closed":  {Report{Summary: count(Plain, Live), NotOpened: 1, Places: read}, "", []error{ErrHit, errNotOpened}},
		"a place was not read":             {Report{Summary: count(Encrypted, Live), Places: unread}, "", []error{ErrIncomplete}},
		"in clear, and a place not read":   {Report{Summary: count(Plain, Live), Places: unread}, "", []error{ErrHit}},
		"a plugin did not answer":          {Report{CannotTell: 1, Places: read}, "", []error{ErrIncomplete}},
		"a value is closed, a plugin mute": {Report{CannotTell: 1, NotOpened: 1, Places: read}, "", []error{errNotOpened}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			failOn := DefaultFailOn()
			if tc.failOn != "" {
				var err error
				failOn, err = ParseFailOn(strings.Split(tc.failOn, ","))
				if err != nil {
					t.Fatal(err)
				}
			}
			err := tc.report.Verdict(failOn)
			for _, known := range []error{ErrHit, errNotOpened, ErrIncomplete} {
				if errors.Is(err, known) != slices.Contains(tc.want, known) {
					t.Errorf("got %v, want %v", err, tc.want)
				}
			}
		})
	}
}

func TestHitsAreStoredVersions(t *testing.T) {
	t.Parallel()
	r := &Report{
		Summary:     []Count{{State: Plain, Place: Live, Count: 3}, {State: Stale, Place: Live, Count: 5}, {State: Plain, Place: WAL, Count: 7}},
		Credentials: []Credential{{Place: Live, Count: 11}, {Place: WAL, Count: 13}},
	}
	for text, want := range map[string]int{"plain": 10, "plain@live": 3, "stale@wal": 0, "plain,stale": 15, "credentials": 24, "credentials@wal": 13} {
		failOn, err := ParseFailOn(strings.Split(text, ","))
		if got := failOn.Hits(r); err != nil || got != want {
			t.Errorf("%s: %d hits, %v; want %d", text, got, err, want)
		}
	}
}

func TestConditionsAreStatesInPlaces(t *testing.T) {
	t.Parallel()
	got, err := ParseFailOn([]string{"plain", " stale@live "})
	if want := (FailOn{{State: Plain}, {State: Stale, Place: Live}}); err != nil || !slices.Equal(got, want) || got[1].String() != "stale@live" || got[0].String() != "plain" {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	for _, wrong := range [][]string{nil, {""}, {"green"}, {"plain@moon"}, {"plain@"}, {"plain", "live"}} {
		if got, err := ParseFailOn(wrong); err == nil {
			t.Errorf("%q: accepted as %v", wrong, got)
		}
	}
	if places, err := ParsePlaces([]string{"live", " wal"}); err != nil || !slices.Equal(places, []Place{Live, WAL}) {
		t.Errorf("got %v, %v", places, err)
	}
	if _, err := ParsePlaces([]string{"live", "moon"}); err == nil {
		t.Error("a place that does not exist is accepted")
	}
}

// A value is current if the API server would store it the same way now.
func TestStateOfAStoredValue(t *testing.T) {
	t.Parallel()
	secret := kube.GroupResource{Resource: "secrets"}
	keys := []kube.NamedKey{{Name: "new"}, {Name: "old"}}
	rule := func(providers ...kube.Provider) *kube.EncryptionConfig {
		return &kube.EncryptionConfig{Rules: []kube.Rule{{Resources: []kube.GroupResource{secret}, Providers: providers}}}
	}
	aescbc, identity := kube.Provider{Kind: kube.AESCBC, Keys: keys}, kube.Provider{Kind: kube.Identity}
	vault := kube.Provider{Kind: kube.KMS, KMS: &kube.KMSConfig{Name: "vault", APIVersion: "v2"}}
	sealed := func(provider, key string) kube.Storage {
		return kube.Storage{Format: kube.Encrypted, Provider: provider, Key: key}
	}
	plain := kube.Storage{Format: kube.Protobuf}
	for name, tc := range map[string]struct {
		config  *kube.EncryptionConfig
		current string // key of the KMS plugin
		stored  kube.Storage
		want    State
	}{
		"in clear, nothing configured":      {nil, "", plain, Plain},
		"encrypted, nothing configured":     {nil, "", sealed("aescbc", "new"), Encrypted},
		"no format, nothing configured":     {nil, "", kube.Storage{}, Unknown},
		"no format":                         {rule(aescbc), "", kube.Storage{}, Unknown},
		"in clear":                          {rule(aescbc, identity), "", plain, Plain},
		"in clear, identity first":          {rule(identity, aescbc), "", plain, PlainAsConfigured},
		"in clear, of another resource":     {&kube.EncryptionConfig{}, "", plain, Plain},
		"encrypted, of another resource":    {&kube.EncryptionConfig{}, "", sealed("aescbc", "new"), Stale},
		"by the first key":                  {rule(aescbc), "", sealed("aescbc", "new"), Current},
		"by the second key":                 {rule(aescbc), "", sealed("aescbc", "old"), Stale},
		"by another provider":               {rule(aescbc), "", sealed("secretbox", "new"), Stale},
		"by the second provider":            {rule(vault, aescbc), "", sealed("aescbc", "new"), Stale},
		"by a plugin that was not asked":    {rule(vault), "", sealed("kms:v2:vault", "k1"), CurrentProvider},
		"by the current key of a plugin":    {rule(vault), "k1", sealed("kms:v2:vault", "k1"), Current},
		"by an earlier key of a plugin":     {rule(vault), "k2", sealed("kms:v2:vault", "k1"), Stale},
		"by a plugin that stores no key id": {rule(vault), "k1", sealed("kms:v2:vault", ""), CurrentProvider},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			opts := Options{Config: tc.config, CurrentKeys: map[string]string{"kms:v2:vault": tc.current}}
			if got := newJudge(opts, nil).state(secret, tc.stored); got != tc.want {
				t.Errorf("got %s, want %s", got, tc.want)
			}
		})
	}
}

// Without a configuration Secrets are judged. With one, the resources that it covers
// are, too, except the API server's own bookkeeping.
func TestWhichKeysAreJudged(t *testing.T) {
	t.Parallel()
	covering := func(resources ...kube.GroupResource) *kube.EncryptionConfig {
		return &kube.EncryptionConfig{Rules: []kube.Rule{{Resources: resources, Providers: []kube.Provider{{Kind: kube.Identity}}}}}
	}
	configMaps, all := covering(kube.GroupResource{Resource: "configmaps"}), covering(kube.GroupResource{Group: "*", Resource: "*"})
	for name, tc := range map[string]struct {
		opts Options
		key  string
		want string // resource and name, "" if it is not looked at
	}{
		"a Secret":                         {Options{}, "/registry/secrets/ns/a", "secrets ns/a"},
		"a Secret of a nested tenant":      {Options{}, "/registry/tenant/secrets/ns/a", "secrets ns/a"},
		"a Secret under another prefix":    {Options{}, "/other/secrets/ns/a", ""},
		"what only begins like a Secret":   {Options{}, "/registry/secretsale/ns/a", ""},
		"a ConfigMap":                      {Options{}, "/registry/configmaps/ns/a", ""},
		"a ConfigMap that is configured":   {Options{Config: configMaps}, "/registry/configmaps/ns/a", "configmaps ns/a"},
		"a Pod, ConfigMaps are configured": {Options{Config: configMaps}, "/registry/pods/ns/a", ""},
		"a Pod, everything is configured":  {Options{Config: all}, "/registry/pods/ns/a", "pods ns/a"},
		"a Pod, credentials are searched":  {Options{Detect: true}, "/registry/pods/ns/a", "pods ns/a"},
		"bookkeeping":                      {Options{Config: all}, "/registry/ranges/serviceips", ""},
		"one that is judged in either way": {Options{Config: all}, "/registry/tenant/nodes/a", "nodes /a"},
		"judged as a tenant's object":      {Options{Config: covering(kube.GroupResource{Resource: "namespaces"})}, "/registry/tenant/namespaces/a", "namespaces /a"},
		"judged as the outer one's":        {Options{Config: covering(kube.GroupResource{Resource: "tenant"})}, "/registry/tenant/nodes/a", "tenant nodes/a"},
		"an object of a nested tenant":     {Options{Detect: true}, "/registry/tenant/nodes/a", "nodes /a"},
		"an odd key of a ConfigMap":        {Options{Config: configMaps}, "/registry/configmaps/a/b/c/d", "configmaps /a/b/c/d"},
		"an odd key of no resource":        {Options{Detect: true}, "/registry/a", ""},
		"a key that no API server writes":  {Options{}, "/registry/secrets/a/b/c/d", "secrets /a/b/c/d"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k, ok := newScope([]string{"/registry", "/registry/tenant"}, tc.opts).match([]byte(tc.key))
			got := ""
			if ok {
				got = k.Resource + " " + k.Namespace + "/" + k.Name
			}
			if got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

// What lies below another directory that is read is not read twice.
func TestWhichDirectoriesAreRead(t *testing.T) {
	t.Parallel()
	widgets := kube.GroupResource{Group: "example.com", Resource: "widgets"}
	config := func(resources ...kube.GroupResource) *kube.EncryptionConfig {
		return &kube.EncryptionConfig{Rules: []kube.Rule{{Resources: resources}}}
	}
	for name, tc := range map[string]struct {
		prefixes []string
		opts     Options
		want     string
	}{
		"Secrets":              {[]string{"/registry"}, Options{}, "/registry/secrets/"},
		"configured resources": {[]string{"/registry"}, Options{Config: config(widgets)}, "/registry/example.com/widgets/ /registry/secrets/"},
		"everything":           {[]string{"/registry"}, Options{Config: config(widgets, kube.GroupResource{Group: "*", Resource: "*"})}, "/registry/"},
		"for credentials":      {[]string{"/registry", "/a", "/registry/tenant"}, Options{Detect: true}, "/a/ /registry/"},
		"two control planes":   {[]string{"/b", "/a"}, Options{}, "/a/secrets/ /b/secrets/"},
	} {
		if got := string(bytes.Join(newScope(tc.prefixes, tc.opts).dirs, []byte(" "))); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

// An object of a tenant does not belong to the control plane above it.
func TestWhichControlPlaneAnObjectBelongsTo(t *testing.T) {
	t.Parallel()
	s := newScope([]string{"/registry", "/registry/tenant"}, Options{})
	for key, want := range map[string]string{
		"/registry/pods/ns/a": "/registry", "/registry/tenant/pods/ns/a": "/registry/tenant", "/registry/tenant/x": "", "/other/pods/ns/a": "",
	} {
		if got, ok := s.prefixOf([]byte(key)); got != want || ok != (want != "") {
			t.Errorf("%s: got %q, %t; want %q", key, got, ok, want)
		}
	}
}

func TestNumbersInNamesAreSortedByValue(t *testing.T) {
	t.Parallel()
	sorted := []string{"", "a", "a-1", "a-01", "a-2", "a-9", "a-10", "a-10-2", "a-10-11", "a-100", "a-b", "b-1", "b1", "b1a"}
	for i, a := range sorted {
		for j, b := range sorted {
			if got, want := compareNatural(a, b), compare(i, j); got != want {
				t.Errorf("%q and %q: got %d, want %d", a, b, got, want)
			}
		}
	}
}

func compare(a, b int) int { return min(1, max(-1, a-b)) }

// Secrets are judged, and other objects are searched for credentials if that was asked
// for. A value is named if somebody has to look at it.
func TestWhatIsToldOfAValue(t *testing.T) {
	t.Parallel()
	const secret, configMap = "/registry/secrets/ns/a", "/registry/configmaps/ns/a"
	token, sealed := "k8s\x00 "+gitlabToken()+"\n", "k8s:enc:aescbc:v1:key:"+strings.Repeat("\x07", 32)
	opener := kube.NewOpener(&kube.EncryptionConfig{}, nil)
	for name, tc := range map[string]struct {
		opts       Options
		key, value string
		part       bool // the value's end is missing
		unopened   bool // the decrypt check is not for it
		want       class
		named      bool
	}{
		"a Secret in clear":           {Options{}, secret, "k8s\x00", false, false, class{State: Plain}, true},
		"an encrypted Secret":         {Options{}, secret, sealed, false, false, class{State: Encrypted, Provider: "aescbc", Key: "key"}, false},
		"a part that says enough":     {Options{}, secret, "k8s\x00", true, false, class{State: Plain}, true},
		"a token in a Secret":         {Options{Detect: true}, secret, token, false, false, class{State: Plain}, true},
		"a token in a ConfigMap":      {Options{Detect: true}, configMap, token, false, false, class{rules: "gitlab-token"}, true},
		"a ConfigMap without a token": {Options{Detect: true}, configMap, "k8s\x00", false, false, class{}, false},
		"an encrypted ConfigMap":      {Options{Detect: true}, configMap, sealed, false, false, class{}, false},
		"a Secret that does not open": {Options{Opener: opener}, secret, sealed, false, false, class{State: Encrypted, Provider: "aescbc", Key: "key", open: openResult{checked: true}}, true},
		"one that need not be opened": {Options{Opener: opener}, secret, sealed, false, true, class{State: Encrypted, Provider: "aescbc", Key: "key"}, false},
		"a Secret in clear opens":     {Options{Opener: opener}, secret, "k8s\x00", false, false, class{State: Plain}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScope([]string{"/registry"}, tc.opts)
			k, ok := s.match([]byte(tc.key))
			if !ok && tc.key == secret {
				t.Fatal("a Secret is not looked at")
			}
			v, told := newJudge(tc.opts, s).value(t.Context(), k, stored{etcdKey: []byte(tc.key), value: []byte(tc.value), complete: !tc.part, opened: !tc.unopened})
			if !told {
				t.Fatal("nothing is told")
			}
			got := *v.class
			if (got.open.reason != "") != tc.want.open.checked {
				t.Errorf("does not open because %q", got.open.reason)
			}
			got.Resource, got.number, got.open.reason = "", 0, ""
			if got != tc.want || (v.name != nil) != tc.named {
				t.Errorf("got %+v, named %t; want %+v, named %t", got, v.name != nil, tc.want, tc.named)
			}
		})
	}
	if _, told := newJudge(Options{}, newScope([]string{"/registry"}, Options{})).value(t.Context(), kube.Key{Resource: "secrets"}, stored{value: []byte("k8s:enc:aes")}); told {
		t.Error("a mark that is cut off is judged")
	}
}

// Keys in etcd may name any number of providers and keys. From a number on, new ones are
// counted together.
func TestTheNumberOfClassesIsBounded(t *testing.T) {
	t.Parallel()
	j := newJudge(Options{}, nil)
	for i := range maxClasses {
		j.intern(class{State: Encrypted, Key: strconv.Itoa(i)})
	}
	if known := j.intern(class{State: Encrypted, Key: "0"}); known.Key != "0" {
		t.Errorf("a known key is now %q", known.Key)
	}
	a, b := j.intern(class{State: Encrypted, Key: "a"}), j.intern(class{State: Encrypted, Key: "b"})
	if a != b || a.Key != "" {
		t.Errorf("new keys are told apart: %q and %q", a.Key, b.Key)
	}
	c := j.intern(class{Key: "c", rules: "jwt,gitlab-token", open: openResult{checked: true, reason: "no key a opens it"}})
	if c.rules != "jwt" || c.open.reason != "the value cannot be decrypted" {
		t.Errorf("details are kept: %+v", c)
	}
	if len(j.classes) != maxClasses+2 {
		t.Errorf("%d classes, want %d", len(j.classes), maxClasses+2)
	}
}
