package kube

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestParseKey(t *testing.T) {
	for name, tc := range map[string]struct {
		prefix, key string
		want        Key
		bad         bool
	}{
		"a namespaced object":                 {key: "/registry/secrets/ns/name", want: Key{Resource: "secrets", Namespace: "ns", Name: "name"}},
		"an object without namespace":         {key: "/registry/namespaces/default", want: Key{Resource: "namespaces", Name: "default"}},
		"a node is stored as minion":          {key: "/registry/minions/n1", want: Key{Resource: "nodes", Name: "n1"}},
		"a service has specs":                 {key: "/registry/services/specs/ns/web", want: Key{Resource: "services", Namespace: "ns", Name: "web"}},
		"endpoints are below services":        {key: "/registry/services/endpoints/ns/web", want: Key{Resource: "endpoints", Namespace: "ns", Name: "web"}},
		"a built-in group is not stored":      {key: "/registry/deployments/ns/web", want: Key{Group: "apps", Resource: "deployments", Namespace: "ns", Name: "web"}},
		"a custom resource":                   {key: "/registry/example.com/widgets/ns/w", want: Key{Group: "example.com", Resource: "widgets", Namespace: "ns", Name: "w"}},
		"a custom resource without namespace": {key: "/registry/example.com/widgets/w", want: Key{Group: "example.com", Resource: "widgets", Name: "w"}},
		"a name with a colon":                 {key: "/registry/clusterroles/system:node", want: Key{Group: "rbac.authorization.k8s.io", Resource: "clusterroles", Name: "system:node"}},
		"another prefix":                      {prefix: "/a/b", key: "/a/b/secrets/ns/name", want: Key{Resource: "secrets", Namespace: "ns", Name: "name"}},
		"a prefix with a dot":                 {prefix: "/kubernetes.io", key: "/kubernetes.io/secrets/ns/name", want: Key{Resource: "secrets", Namespace: "ns", Name: "name"}},
		"an OpenShift token":                  {prefix: "/openshift.io", key: "/openshift.io/oauth/accesstokens/sha256~x", want: Key{Group: "oauth.openshift.io", Resource: "oauthaccesstokens", Name: "sha256~x"}},
		"an OpenShift route":                  {prefix: "/openshift.io", key: "/openshift.io/routes/ns/r", want: Key{Group: "route.openshift.io", Resource: "routes", Namespace: "ns", Name: "r"}},
		"another OpenShift object":            {prefix: "/openshift.io", key: "/openshift.io/secrets/ns/s", want: Key{Resource: "secrets", Namespace: "ns", Name: "s"}},
		"a key of another program":            {key: "/other/secrets/ns/name", bad: true},
		"a longer prefix":                     {key: "/registry2/secrets/ns/name", bad: true},
		"no name":                             {key: "/registry/secrets", bad: true},
		"an empty part":                       {key: "/registry/secrets//name", bad: true},
		"too deep":                            {key: "/registry/secrets/a/b/c", bad: true},
		"the compaction record":               {key: "compact_rev_key", bad: true},
	} {
		t.Run(name, func(t *testing.T) {
			if tc.prefix == "" {
				tc.prefix = "/registry"
			}
			if !tc.bad {
				tc.want.Prefix = tc.prefix
			}
			got, ok := ParseKey(tc.prefix, []byte(tc.key))
			if got != tc.want || ok == tc.bad {
				t.Errorf("got %+v, %v; want %+v", got, ok, tc.want)
			}
		})
	}
}

func TestStoragePrefixesOfOpenShift(t *testing.T) {
	for gr, want := range map[GroupResource]string{
		{Group: "oauth.openshift.io", Resource: "oauthaccesstokens"}:    "/openshift.io/oauth/accesstokens/",
		{Group: "oauth.openshift.io", Resource: "oauthauthorizetokens"}: "/openshift.io/oauth/authorizetokens/",
		{Group: "route.openshift.io", Resource: "routes"}:               "/openshift.io/routes/",
		{Resource: "secrets"}: "/openshift.io/secrets/",
	} {
		if got := StoragePrefixes("/openshift.io", gr); len(got) != 1 || got[0] != want {
			t.Errorf("%s is expected below %q, want %q", gr, got, want)
		}
	}
}

func TestStoragePrefixesMatchParseKey(t *testing.T) {
	for _, key := range []string{
		"/registry/secrets/ns/n", "/registry/minions/n", "/registry/services/specs/ns/n", "/registry/services/endpoints/ns/n",
		"/registry/deployments/ns/n", "/registry/ingress/ns/n", "/registry/example.com/widgets/ns/n",
		"/registry/apiregistration.k8s.io/apiservices/v1.apps", "/registry/controllers/ns/n",
	} {
		k, ok := ParseKey("/registry", []byte(key))
		gr := GroupResource{Group: k.Group, Resource: k.Resource}
		covered := slices.ContainsFunc(StoragePrefixes("/registry", gr), func(p string) bool {
			return len(key) > len(p) && key[:len(p)] == p
		})
		if !ok || !covered {
			t.Errorf("%s is a key of %s, which is expected below %q", key, k.GroupResource(), StoragePrefixes("/registry", gr))
		}
	}
}

// finderCase is a keyspace and the prefixes of its control planes.
type finderCase struct {
	pairs []string // key, value, ...
	want  []string
}

func (tc finderCase) check(t *testing.T) {
	var f Finder
	for i := 0; i < len(tc.pairs); i += 2 {
		f.Add([]byte(tc.pairs[i]), []byte(tc.pairs[i+1]))
	}
	var merged Finder
	merged.Merge(&f)
	if got, again := f.Prefixes(), merged.Prefixes(); !slices.Equal(got, tc.want) || !slices.Equal(again, tc.want) {
		t.Errorf("got %q, merged %q, want %q", got, again, tc.want)
	}
}

// A control plane is found by the values of its objects.
func TestFinder(t *testing.T) {
	const pod = "k8s\x00pod"
	for name, tc := range map[string]finderCase{
		"one value of an API server": {[]string{"/registry/secrets/a/b", pod}, []string{"/registry"}},
		"names without values":       {[]string{"/x/y/pods/a/b", "", "/x/y/namespaces/a", ""}, nil},
		"one name with other values": {[]string{"/app/secrets/db", "hunter2", "/app/secrets/mail", "x"}, nil},
		"two control planes":         {[]string{"/t1/pods/a/b", pod, "/t2/pods/a/b", pod}, []string{"/t1", "/t2"}},
		"a prefix with a dot":        {[]string{"/kubernetes.io/pods/a/b", pod}, []string{"/kubernetes.io"}},
		"names of resources in another program's keys": {
			[]string{"/app/pods/a", "x", "/app/events/b", `{"time":1}`, "/app/services/c", "y"}, nil,
		},
		"objects in JSON": {
			[]string{"/k/pods/a/b", `{"kind":"Pod","apiVersion":"v1"}`, "/k/secrets/a/b", `{"kind":"Secret","apiVersion":"v1"}`}, []string{"/k"},
		},
		"a prefix without a slash":                {[]string{"registry/pods/a/b", pod}, nil},
		"a prefix of four parts":                  {[]string{"/a/b/c/d/pods/n/x", pod}, []string{"/a/b/c/d"}},
		"a prefix of five parts":                  {[]string{"/a/b/c/d/e/pods/n/x", pod}, []string{"/a/b/c/d/e"}},
		"a prefix of 17 parts":                    {[]string{strings.Repeat("/a", 17) + "/pods/n/x", pod}, nil},
		"a control plane with only new resources": {[]string{"/registry/podgroups/a/b", pod}, []string{"/registry"}},
		"other keys":                              {[]string{"foo", "bar"}, nil},
	} {
		t.Run(name, tc.check)
	}
}

// Control planes, custom resources and namespaces can have the names of resources.
func TestFinderKeepsNestedPrefixesApart(t *testing.T) {
	const pod = "k8s\x00pod"
	for name, tc := range map[string]finderCase{
		"a custom resource named secrets": {
			[]string{"/registry/pods/a/b", pod, "/registry/vault.io/secrets/a/b", `{"kind":"Secret","apiVersion":"vault.io/v1"}`, "/registry/vault.io/pods/a/b", "k8s:enc:aescbc:v1:key:x"}, []string{"/registry"},
		},
		"a namespace named secrets": {[]string{"/registry/podtemplates/secrets/a", pod, "/registry/pods/a/b", pod}, []string{"/registry"}},
		"a pod template named a in the namespace secrets, below pods": {
			[]string{"/x/pods/secrets/a/b", pod, "/x/pods/namespaces/a", pod}, []string{"/x", "/x/pods"},
		},
		"a control plane below another one": {
			[]string{"/registry/pods/a/b", pod, "/registry/tenant-b/secrets/a/b", pod}, []string{"/registry", "/registry/tenant-b"},
		},
		"a control plane below another one, with a dot": {
			[]string{"/registry/pods/a/b", pod, "/registry/tenant.b/secrets/a/b", pod}, []string{"/registry", "/registry/tenant.b"},
		},
		"a control plane below another one, with a dot, in JSON": {
			[]string{
				"/registry/pods/a/b", pod, "/registry/tenant.b/namespaces/a", `{"kind":"Namespace","apiVersion":"v1"}`,
				"/registry/tenant.b/secrets/a/b", `{"kind":"Secret","apiVersion":"v1"}`,
			}, []string{"/registry", "/registry/tenant.b"},
		},
		"custom resources owned by core objects": {
			[]string{
				"/registry/pods/a/b", pod, "/registry/vault.io/secrets/a/b", `{"apiVersion":"vault.io/v1","kind":"Secret","metadata":{"ownerReferences":[{"apiVersion":"v1"}]}}`,
				"/registry/vault.io/pods/a/b", `{"apiVersion":"vault.io/v1","kind":"Pod"}`,
			}, []string{"/registry"},
		},
		"a prefix with the name of a resource": {[]string{"/pods/registry/secrets/a/b", pod}, []string{"/pods/registry"}},
		"a control plane below a resource of another one": {
			[]string{"/registry/pods/a/b", pod, "/registry/pods/secrets/a/b", pod}, []string{"/registry", "/registry/pods"},
		},
		"namespaces with the names of resources": {
			[]string{"/registry/cronjobs/namespaces/a", pod, "/registry/services/specs/pods/a", pod, "/registry/ranges/serviceips", pod}, []string{"/registry"},
		},
	} {
		t.Run(name, tc.check)
	}
}

// The result must not depend on the order of the keys or on the number of
// finders, because the members of a cluster are restored separately and must get
// the same result.
func TestTheOrderOfTheKeysDoesNotMatter(t *testing.T) {
	need.FirstTier(t)
	type pair struct{ key, value string }
	var pairs []pair
	for i := range 3 * maxCandidates { // more than a finder remembers
		dir := fmt.Sprintf("/app/%05d", i)
		pairs = append(pairs, pair{dir + "/pods/n/a", `{"kind":"Pod","apiVersion":"v1"}`})
		if i%7 == 0 {
			pairs = append(pairs, pair{dir + "/secrets/n/a", `{"kind":"Secret","apiVersion":"v1"}`})
		}
	}
	pairs = append(pairs, pair{"/zz/pods/n/a", `{"kind":"Pod","apiVersion":"v1"}`}, pair{"/zz/events/n/a", `{"kind":"Event","apiVersion":"v1"}`},
		pair{"/hosted/one/pods/n/a", "k8s\x00"}, pair{"/hosted/pods/secrets/a", "k8s\x00"})
	var want []string
	r := rand.New(rand.NewPCG(1, 2))
	for try := range 20 {
		r.Shuffle(len(pairs), func(i, j int) { pairs[i], pairs[j] = pairs[j], pairs[i] })
		finders := make([]Finder, 1+try%4)
		for i, p := range pairs {
			finders[i%len(finders)].Add([]byte(p.key), []byte(p.value))
		}
		for i := range finders[1:] {
			finders[0].Merge(&finders[1+i])
		}
		got := finders[0].Prefixes()
		if try == 0 {
			want = got
		}
		if !slices.Equal(got, want) || !slices.Contains(got, "/zz") || !slices.Contains(got, "/hosted") {
			t.Fatalf("try %d: %d prefixes, %q..., want the same %d each time, including /hosted and /zz", try, len(got), got[:3], len(want))
		}
	}
}
