package encryption

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

func refusal(status int, message string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"message": %q}`, message)
	}
}

func TestRefusedSecretsHoldUpNeitherTheOthersNorARotation(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	want := map[string]string{}
	refuse := func(name string, status int, message, cause string) {
		c.secrets[name], c.patchOf[name], want[name] = "", refusal(status, message), cause
	}
	for i := range 12 {
		refuse(fmt.Sprint("0", i), 422, `secrets "x" is forbidden: ValidatingAdmissionPolicy 'frozen' with binding 'b' denied request: hunter2`, "ValidatingAdmissionPolicy frozen denies")
	}
	refuse("denied", 400, `admission webhook "guard.example" denied the request: hunter2`, "webhook guard.example denies")
	refuse("hangs", 500, `Internal error occurred: failed calling webhook "slow.example": hunter2`, "webhook slow.example fails")
	refuse("orphan", 404, `namespaces "shop" not found`, noNamespace)
	refuse("quoted", 403, `its value is admission webhook "hunter2" denied the request`, "answers 403 Forbidden")
	refuse("unchanged", 200, "", "does not store it")
	wantLeft := func(o Outcome) {
		t.Helper()
		if len(o.NotRewritten) != len(want) || strings.Contains(c.seen.String(), "hunter2") {
			t.Fatalf("got %+v", o)
		}
		for _, s := range o.NotRewritten {
			if !strings.Contains(s.Cause, want[s.Name]) || s.Key != c.secrets[s.Name] {
				t.Errorf("got %+v, want %q", s, want[s.Name])
			}
		}
	}
	first := c.encrypt()
	wantLeft(first)
	if steps := StepsFor(first.NotRewritten).String(); strings.Count(steps, "create namespace shop") != 1 || !strings.Contains(steps, "-n shop patch secret 00 ") {
		t.Errorf("the steps are:\n%s", steps)
	}

	c.patched = nil
	if again := c.nodes[0].step(Options{}); again.Secrets != 0 || slices.ContainsFunc(c.patched, func(name string) bool { return want[name] == "" }) {
		t.Errorf("a repetition has rewritten %d Secrets, and patched %v", again.Secrets, c.patched)
	}

	refuse("a", 403, "", "answers 403")
	c.secrets["a"] = first.Key
	second := c.encrypt()
	wantLeft(second)
	if second.Key == first.Key || c.secrets["b"] != second.Key {
		t.Errorf("the key %s follows %s, and the Secrets have %v", second.Key, first.Key, c.secrets)
	}
	clear(c.patchOf)
	if last := c.nodes[1].step(Options{}); last.Secrets != len(want) || last.NotRewritten != nil {
		t.Errorf("got %+v", last)
	}
	c.wantEncrypted(2)
}

func TestARewriteEndsIfAllRequestsHang(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	for i := range 100 {
		c.secrets[fmt.Sprint(i)] = ""
	}
	for name := range c.secrets {
		c.patchOf[name] = func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	}
	opts := c.stores()
	opts.Patience = 50 * time.Millisecond
	left := c.nodes[0].step(opts).NotRewritten
	hasOtherCause := func(s NotRewritten) bool { return !strings.Contains(s.Cause, "no request has succeeded") }
	if len(left) != len(c.secrets) || slices.ContainsFunc(left, hasOtherCause) {
		t.Errorf("got %+v", left)
	}
}

func TestARewriteObeysRetryAfter(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	var times []time.Time
	c.patchOf["a"] = func(w http.ResponseWriter, _ *http.Request) {
		c.Lock()
		defer c.Unlock()
		times = append(times, time.Now())
		if len(times) > 1 {
			c.secrets["a"] = keysIn(c.nodes[0].loaded)[0]
			return
		}
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusTooManyRequests)
	}
	var last Progress
	opts := c.stores()
	opts.Rewriting = func(p Progress) { last = p }
	c.nodes[0].step(opts)
	c.wantEncrypted(1)
	if len(times) != 2 || times[1].Sub(times[0]) < time.Second || last != (Progress{Rewritten: 3, Total: 3}) {
		t.Errorf("the requests came at %v, and the progress is %+v", times, last)
	}
}

func TestALargeNamespaceIsNotInTheWayOfTheOthers(t *testing.T) {
	t.Parallel()
	all := []Secret{{"z", "only"}}
	for i := range 500 {
		all = append(all, Secret{"a", fmt.Sprint(i)})
	}
	if at := slices.Index(inTurns(all), Secret{"z", "only"}); at > 1 {
		t.Errorf("it comes after %d others", at)
	}
}

func TestAKeyIsWithdrawnOnlyAfterItsNodeIsDeleted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	first, other := c.nodes[0], c.nodes[1]
	first.step(Options{})
	const deleteNode, withdraw = "delete node cp1", "delete configmap " + claimName
	wantSteps := func(n *mockNode, wanted, unwanted string) {
		t.Helper()
		if steps := n.step(Options{}).Left.Next.String(); !strings.Contains(steps, wanted) || strings.Contains(steps, unwanted) {
			t.Errorf("want %q without %q:\n%s", wanted, unwanted, steps)
		}
	}
	first.isDown = true
	wantSteps(other, deleteNode, withdraw)
	first.isUnlisted = true
	wantSteps(other, withdraw, deleteNode)

	first.isDown, first.isUnlisted, other.isDown = false, false, true
	wantSteps(first, "delete node cp2", withdraw)
}
