package kube_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

const storedSecret = `{"kind":"Secret","apiVersion":"v1","metadata":{"name":"a"}}`

// traffic is what has passed a proxy.
type traffic struct{ requests, bytes atomic.Int64 }

// meter makes the commands of a session use a proxy that counts.
func meter(t *testing.T, s *clitest.Session) *traffic {
	t.Helper()
	sum := new(traffic)
	s.Endpoint = faultproxy.StartGRPC(t, s.Endpoint, faultproxy.GRPCHooks{
		Before: func(context.Context, faultproxy.Call) error {
			sum.requests.Add(1)
			return nil
		},
		Answered: func(bytes int) { sum.bytes.Add(int64(bytes)) },
	})
	return sum
}

func TestAListingHasEveryControlPlane(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		planes, others int
		format         string // of a prefix
	}{
		"many control planes":      {101, 0, "/hosted/%03d"},
		"one among the other keys": {1, 15_000, "/app/14000x%d"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := clitest.NewSession(t)
			etcdtest.PutEach(t, s.Client, tc.others, "x", func(i int) string { return fmt.Sprintf("/app/%05d/sessions/1", i) })
			const podsOfEach = 160 // enough to use up the budget of the quick search
			etcdtest.PutEach(t, s.Client, tc.planes*podsOfEach, "k8s\x00"+strings.Repeat("x", 500), func(i int) string {
				return fmt.Sprintf(tc.format+"/pods/a/%d", i/podsOfEach, i)
			})
			etcdtest.PutEach(t, s.Client, tc.planes, storedSecret, func(i int) string { return fmt.Sprintf(tc.format+"/secrets/a/a", i) })
			s.Put("/registry/secrets/a/a", storedSecret)
			sum := meter(t, s)
			got := s.Run("kube", "get", "secrets", "-A", "-o", "name")
			if listed := strings.Count(got.Out, "\n"); got.Code != 0 || listed != tc.planes+1 || got.Err != "" {
				t.Errorf("exit code %d with %d Secrets, want %d\n%s", got.Code, listed, tc.planes+1, got.Err)
			}
			if requests, bytes := int(sum.requests.Load()), sum.bytes.Load(); requests > 100+10*tc.planes || bytes > 2<<20 { // the Pods have 8 MB
				t.Errorf("%d requests, for which etcd sent %d bytes", requests, bytes)
			}
		})
	}
}

// definition returns the key and the value of a CustomResourceDefinition with a large schema.
func definition(plural, group, kind, short string) (key, value string) {
	return "/registry/apiextensions.k8s.io/customresourcedefinitions/" + plural + "." + group,
		fmt.Sprintf(`{"kind":"CustomResourceDefinition","apiVersion":"apiextensions.k8s.io/v1","spec":{"group":%q,"scope":"Namespaced",`+
			`"names":{"plural":%q,"kind":%q,"shortNames":[%q],"categories":["things"]},`+
			`"versions":[{"name":"v1","served":true,"storage":true,"schema":{"description":%q}}]}}`, group, plural, kind, short, strings.Repeat("x", 5000))
}

func TestACustomResourceNeedsOnlyTheLikelyDefinitions(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	s.Put("/registry/secrets/a/a", storedSecret)
	_, other := definition("others", "b.io", "Other", "o")
	etcdtest.PutEach(t, s.Client, 200, other, func(i int) string {
		key, _ := definition(fmt.Sprintf("other%ds", i), "b.io", "", "")
		return key
	})
	for _, d := range [][4]string{
		{"policies", "a.io", "Policy", "pol"},
		{"people", "a.io", "Person", "pe"},
		{"podmonitors", "a.io", "PodMonitor", "person"},
		{"twins", "a.io", "Twin", "ta"},
		{"twins", "b.io", "Twin", "tb"},
		{"persontags", "a.io", "PersonTag", "person"},
	} {
		s.Put(definition(d[0], d[1], d[2], d[3]))
		s.Put("/registry/"+d[1]+"/"+d[0]+"/default/x", fmt.Sprintf(`{"kind":%q,"apiVersion":"%s/v1","metadata":{"name":"x"}}`, d[2], d[1]))
	}
	sum := meter(t, s)
	for line, tc := range map[string]struct {
		want     string
		readsAll bool
	}{
		"kube get policies x":         {want: "policy.a.io/x"},
		"kube get Policy x":           {want: "policy.a.io/x"},
		"kube get policies.v1.a.io x": {want: "policy.a.io/x"},
		"kube get twin.b.io x":        {want: "twin.b.io/x"},
		"kube get twin x":             {want: "it can be twins.a.io or twins.b.io"},
		"kube get pol x":              {want: "policy.a.io/x", readsAll: true},
		"kube get person x":           {want: "person.a.io/x", readsAll: true}, // a kind precedes short names
		"kube get things":             {want: "twin.b.io/x", readsAll: true},
		"__complete kube get pod":     {want: "podmonitors\npods\n"},
		"__complete kube get oth":     {want: "other199s\n"},
		"__complete kube get tb":      {want: "tb\n", readsAll: true},
	} {
		args := strings.Fields(line)
		if args[0] == "kube" {
			args = append(args, "-o", "name")
		}
		var out clitest.LockedBuffer
		env := clitest.NewEnv(t, args, &out, &out)
		env.Environ = append(env.Environ, "ETCDKIT_ENDPOINTS="+s.Endpoint)
		commands.Main(t.Context(), append([]string{"etcdkit"}, args...), env)
		bytes := sum.bytes.Swap(0)
		if !strings.Contains(out.String(), tc.want) || (bytes > 200_000 && !tc.readsAll) {
			t.Errorf("%s: etcd sent %d bytes; want %q in\n%s", line, bytes, tc.want, out.String())
		}
	}
}

// The proxy answers the reads of some directories only when all of them have arrived.
func TestIndependentReadsRunSideBySideAndOnce(t *testing.T) {
	t.Parallel()
	filled := clitest.NewSession(t)
	fillMixed(t, filled.Client)
	for line, dirs := range map[string]string{
		"get configmaps,deployments -n team-a,team-b": "configmaps/team-a/ configmaps/team-b/ deployments/team-a/ deployments/team-b/",
		"get all -A": "pods/ services/specs/ deployments/ cronjobs/",
		"get configmaps -n team-a -l app=missing":                    "configmaps/team-a/",
		"get widget w1 w2 -n team-a":                                 "apiextensions.k8s.io/customresourcedefinitions/",
		"describe deployments,statefulsets,jobs -n team-a":           "replicasets/team-a/ pods/team-a/ events/team-a/",
		"extract " + t.TempDir() + " configmaps,deployments,widgets": "configmaps/team-a/ configmaps/team-b/ deployments/team-a/",
		"extract " + t.TempDir() + " widgets -n team-a":              "apiextensions.k8s.io/customresourcedefinitions/",
	} {
		var mu sync.Mutex
		reads, arrived := map[string]int{}, make(chan struct{})
		wait := func(ctx context.Context, call faultproxy.Call) error {
			for dir := range strings.FieldsSeq(dirs) {
				if !strings.Contains(call.Body, "/registry/"+dir) || !strings.HasSuffix(call.Method, "/Range") {
					continue
				}
				mu.Lock()
				reads[dir]++
				if reads[dir] == 1 && len(reads) == len(strings.Fields(dirs)) {
					close(arrived)
				}
				mu.Unlock()
				select {
				case <-arrived:
				case <-ctx.Done():
				}
			}
			return ctx.Err()
		}
		s := &clitest.Session{T: t, Endpoint: faultproxy.StartGRPC(t, filled.Endpoint, faultproxy.GRPCHooks{Before: wait})}
		if got := s.Run(strings.Fields("kube " + line + " --etcd-prefix /registry")...); got.Code != 0 && got.Code != 4 { // a value is encrypted
			t.Errorf("%s: %+v", line, got)
		}
		mu.Lock()
		for dir := range strings.FieldsSeq(dirs) {
			if reads[dir] != 1 {
				t.Errorf("%s: %s was read %d times", line, dir, reads[dir])
			}
		}
		mu.Unlock()
	}
}
