package encryption

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

const (
	someSecret = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
	// stagedByHand and activeByHand are what the steps of the scan write.
	stagedByHand = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n- resources: [secrets]\n  providers:\n" +
		"  - identity: {}\n  - secretbox: {keys: [{name: key1, secret: " + someSecret + "}]}\n"
	activeByHand = fileHead + "  - secretbox: {keys: [{name: key1, secret: " + someSecret + "}]}\n  - identity: {}\n"
)

func (n *mockNode) wantRefusal(opts Options, text string) {
	n.t.Helper()
	before := n.fingerprint()
	opts.NoWait = true
	_, err := n.try(n.t.Context(), opts)
	if !errors.Is(err, maintain.ErrRefused) || !strings.Contains(err.Error(), text) {
		n.t.Fatalf("got %v, want a refusal with %q", err, text)
	}
	if n.fingerprint() != before {
		n.t.Error("it has changed something")
	}
}

func wantWait(t *testing.T, o Outcome, text string) {
	t.Helper()
	if o.Left == nil || !strings.Contains(o.Left.Reason, text) {
		t.Fatalf("it waits for %+v, want %q", o.Left, text)
	}
}

func (n *mockNode) editManifest(old, text string) {
	file := n.node().APIServer.Manifest()
	n.write(file, strings.Replace(n.read(file), old, text, 1))
}

// configureByHand does what the steps of the scan do, which set no automatic reload.
func (n *mockNode) configureByHand(content string) {
	n.write(File, content)
	n.editManifest("    image:", "    - --"+flagFile+"="+File+"\n    volumeMounts: [{name: enc, mountPath: "+directory+"}]\n    image:")
	n.editManifest("spec:\n", "spec:\n  volumes: [{name: enc, hostPath: {path: "+directory+"}}]\n")
	n.loaded, n.hasFlag = []byte(content), true
}

func TestTourOfSecretsEncryptAndRotateFromOneTerminal(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		c := newCluster(t, size)
		for keys := 1; keys <= 3; keys++ {
			if last := c.encrypt(); last.Secrets != 3 || last.IsRotation != (keys > 1) {
				t.Errorf("got %+v", last)
			}
			c.wantEncrypted(keys)
		}
		for _, n := range c.nodes {
			if n.restarts != 1 || !strings.Contains(n.read(n.node().APIServer.Manifest()), "# a comment") {
				t.Errorf("%s was restarted %d times, or its manifest has lost the comment", n.name, n.restarts)
			}
		}
	}
}

func TestAPlanChangesNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	before := c.fingerprint()
	p, err := c.nodes[0].plan(t.Context(), Options{})
	must(t, err)
	p.Close()
	var actions []Action
	for _, step := range p.Steps {
		actions = append(actions, step.Action)
	}
	const want = "[create-key stage-key restart wait confirm-stored edit-kubeadm-config activate-key wait rewrite]"
	if fmt.Sprint(actions) != want || c.fingerprint() != before {
		t.Errorf("the steps are %v, or something has changed", actions)
	}
}

// Both runs have decided to create a key, and the second one claims it between the first one's last look and its claim.
func TestTwoFirstRunsCreateOneKey(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	for keys := 1; keys <= 2; keys++ {
		first, err := c.nodes[0].plan(t.Context(), Options{Rotate: true, NoWait: true})
		must(t, err)
		var winner Outcome
		first.Starting = func(Step) { winner = c.nodes[1].step(Options{Rotate: true}) }
		loser, err := first.Run(t.Context())
		must(t, err)
		first.Close()
		wantWait(t, loser, "this node lacks the key "+winner.Key)
		c.nodes[1].handOver()
		c.finish()
		c.wantEncrypted(keys)
	}
}

func TestRunsWaitForEachOther(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.nodes[0].step(Options{})
	var runs sync.WaitGroup
	for _, n := range c.nodes {
		opts := c.stores()
		opts.Waiting = func(w Waiting) { // the operator copies the file only now
			if strings.Contains(w.Reason, "lacks the key") {
				_ = os.MkdirAll(n.root.Path(directory), 0o700)
				_ = os.WriteFile(n.root.Path(ReceivedFile), []byte(c.nodes[0].read(File)), 0o600)
			}
		}
		runs.Go(func() {
			if _, err := n.try(t.Context(), opts); err != nil {
				t.Error(err)
			}
		})
	}
	runs.Wait()
	c.wantEncrypted(1)
}

// Each run is ended after one event more than the run before it, and begins anew after each change.
func TestKilledAtEachPoint(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	visit := func(n *mockNode, rotate bool) {
		for events := 1; ; events++ {
			before, wasRunning := c.fingerprint(), !n.isDown
			ctx, kill := context.WithCancel(t.Context())
			left := events
			c.Lock()
			c.onEvent = func() {
				left--
				if left == 0 {
					kill()
				}
			}
			c.Unlock()
			opts := c.stores()
			opts.NoWait, opts.Rotate = true, rotate
			_, err := n.try(ctx, opts)
			kill()
			if !errors.Is(err, context.Canceled) {
				must(t, err)
				return
			}
			if wasRunning && n.isDown && !strings.Contains(hint.Of(err), "is stopped") {
				t.Errorf("it does not say that it has left the API server stopped: %s", hint.Of(err))
			}
			if c.fingerprint() != before && !n.isDown {
				events = 0
			}
		}
	}
	for keys := 1; keys <= 2; keys++ {
		visit(c.nodes[0], true)
		c.nodes[0].handOver()
		visit(c.nodes[1], false)
		visit(c.nodes[0], false)
		c.wantEncrypted(keys)
	}
}

func TestNothingIsEncryptedBeforeTheKeyIsStored(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	n.wantRefusal(Options{KeyStored: "key-1"}, "there is none yet")
	first := n.step(Options{})
	wantWait(t, first, "it is not confirmed")
	if _, err := n.try(t.Context(), Options{}); !errors.Is(err, maintain.ErrRefused) || !strings.Contains(hint.Of(err), "--key-stored "+first.Key) {
		t.Fatalf("got %v\n%s", err, hint.Of(err))
	}
	c.storedKeys = []string{first.Key}
	n.step(Options{KeyStored: first.Key})
	c.wantEncrypted(1)

	wantWait(t, n.step(Options{Rotate: true}), "it is not confirmed")
	n.wantRefusal(Options{KeyStored: first.Key}, "does not name the newest key")
	wantWait(t, n.step(Options{Rotate: true}), "it is not confirmed") // it creates no third key
	c.finish()
	c.wantEncrypted(2)
}

func TestNoKeyEncryptsWithoutProofFromEachServer(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		disturb func(first, other *mockNode)
		want    string
	}{
		"down":       {func(_, n *mockNode) { n.isDown = true }, "cannot ask the API server of cp2"},
		"not loaded": {func(_, n *mockNode) { n.isStuck, n.loaded, n.hasFlag = true, nil, false }, "is not loaded yet on cp2"},
		"another key": {
			func(_, n *mockNode) { n.isStuck, n.loaded = true, []byte(stagedByHand) }, "cp2 has loaded an encryption configuration that this node does not have",
		},
		"only a member so far": {func(first, n *mockNode) {
			n.isDown, n.isUnlisted, first.members = true, true, []Member{{Host: n.host()}}
		}, "cannot ask the API server of 127.0.0.12"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 2)
			first, other := c.nodes[0], c.nodes[1]
			first.step(Options{})
			first.handOver()
			other.step(c.stores())
			other.write(File, first.read(File)) // back to the staged form
			other.loaded = []byte(first.read(File))
			first.onLock = func() { // after the decision to activate the key
				c.Lock()
				defer c.Unlock()
				test.disturb(first, other)
			}
			wantWait(t, first.step(Options{}), test.want)
			if keysIn([]byte(first.read(File)))[0] != "" {
				t.Error("the key encrypts")
			}
		})
	}
}

func TestAWaitEndsAtItsDeadline(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.nodes[0].step(Options{})
	_, err := c.nodes[0].try(t.Context(), Options{Deadline: time.Nanosecond})
	if err == nil || !strings.Contains(err.Error(), "not loaded yet on cp2, cp3") || !strings.Contains(hint.Of(err), "ssh 127.0.0.13 ") {
		t.Errorf("got %v\n%s", err, hint.Of(err))
	}
}

func TestAReceivedFileIsChecked(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	first, other := c.nodes[0], c.nodes[1]
	c.encrypt()
	old := first.read(File)
	first.step(Options{Rotate: true})
	good := first.read(File)
	for length := range len(good) - 1 {
		if r, err := parseRing([]byte(good[:length])); err == nil && len(r.keys) != 1 {
			t.Errorf("the first %d bytes pass for the file", length)
		}
	}
	current, _ := parseRing([]byte(good))
	for content, want := range map[string]string{
		"":                                "incomplete",
		good[:len(good)-20]:               "incomplete",
		strings.Replace(good, "}", "", 1): "incomplete",
		old:                               "an older file",
		stagedByHand:                      "other keys",
		string(ring{keys: current.keys[1:]}.text()):                "other keys",
		string(ring{keys: current.keys[:1]}.with(newKey()).text()): "other keys",
	} {
		other.write(ReceivedFile, content)
		other.wantRefusal(c.stores(), want)
		c.wantNoKeyShown()
	}
	other.write(ReceivedFile, strings.TrimSpace(strings.ReplaceAll(good, "\n", "\r\n")))
	must(t, os.Chmod(other.root.Path(ReceivedFile), 0o644))
	c.finish()
	c.wantEncrypted(2)
	if !strings.Contains(c.seen.String(), "is not private") {
		t.Error("no warning of the mode")
	}
}

func TestAFileThatWasCopiedIntoPlace(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	first, other := c.nodes[0], c.nodes[1]
	first.step(Options{})
	first.handOver()
	other.write(File, stagedByHand)
	other.wantRefusal(Options{}, "no key is ever removed")
	must(t, os.Remove(other.root.Path(ReceivedFile)))
	other.write(File, first.read(File)[:150])
	other.wantRefusal(Options{}, "incomplete")
	other.write(File, strings.ReplaceAll(first.read(File), "\n", "\r\n"))
	must(t, os.Chmod(other.root.Path(File), 0o644))
	c.finish()
	c.wantEncrypted(1)
}

func TestTheStepsOfTheScanAreContinued(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(a, b *mockNode){
		"working copy":     func(a, _ *mockNode) { a.write(workingCopy, stagedByHand) },
		"file in place":    func(a, _ *mockNode) { a.write(File, stagedByHand) },
		"one loaded":       func(a, _ *mockNode) { a.configureByHand(stagedByHand) },
		"all loaded":       func(a, b *mockNode) { a.configureByHand(stagedByHand); b.configureByHand(stagedByHand) },
		"moved too early":  func(a, _ *mockNode) { a.configureByHand(stagedByHand); a.write(File, activeByHand) },
		"one encrypts":     func(a, b *mockNode) { a.configureByHand(activeByHand); b.configureByHand(stagedByHand) },
		"all encrypt":      func(a, b *mockNode) { a.configureByHand(activeByHand); b.configureByHand(activeByHand) },
		"flags were reset": func(a, b *mockNode) { a.write(File, activeByHand); b.write(File, activeByHand) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 2)
			prepare(c.nodes[0], c.nodes[1])
			c.nodes[0].step(Options{})
			c.nodes[0].handOver()
			c.finish()
			c.wantEncrypted(1)
			if c.nodes[1].read(File) != activeByHand {
				t.Error("it has created another key")
			}
			c.encrypt()
			c.wantEncrypted(2)
		})
	}
}

// A restore takes back the claim, kubeadm-config and the Secrets, but not the files.
func TestAfterARestore(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	plain := c.maps["kubeadm-config"]
	first := c.encrypt()
	older := c.maps[claimName]
	c.encrypt()
	c.maps[claimName], c.secrets["a"] = older, first.Key
	c.finish()
	c.wantEncrypted(2)

	c.nodes[0].step(Options{Rotate: true}) // and in the middle of a rotation, to before the first key
	c.maps, c.secrets["a"] = map[string]configMap{"kubeadm-config": plain}, ""
	c.nodes[1].wantRefusal(Options{Rotate: true}, "cp1 has loaded an encryption configuration that this node does not have")
	c.nodes[0].handOver()
	c.nodes[1].step(Options{})
	c.finish()
	c.wantEncrypted(3)
}

func TestRefusalsBeforeAnyChange(t *testing.T) {
	t.Parallel()
	const kms = fileHead + "  - kms: {apiVersion: v2, name: vault, endpoint: 'unix:///run/kms'}\n"
	setKubeadm := func(text string) func(*mockNode) {
		return func(n *mockNode) { n.maps["kubeadm-config"].Data["ClusterConfiguration"] = text }
	}
	for _, test := range []struct {
		want    string
		prepare func(*mockNode)
		applies bool // the scan still advises the command, because the obstacle can pass
	}{
		{"this node has Kubernetes 1.33", func(n *mockNode) { n.editManifest("v1.34.3", "v1.33.4") }, false},
		{"cp2 has Kubernetes 1.33", func(n *mockNode) { n.nodes[1].version = "v1.33.4" }, false},
		{"KMS plugin", func(n *mockNode) { n.configureByHand(kms) }, false},
		{"in more than comments and layout", func(n *mockNode) { n.configureByHand(strings.Replace(activeByHand, "secrets", "secrets, pods", 1)) }, false},
		{"uses /etc/enc.yaml", func(n *mockNode) { n.editManifest("    image:", "    - --"+flagFile+"=/etc/enc.yaml\n    image:") }, false},
		{"that file is missing", func(n *mockNode) { n.configureByHand(activeByHand); _ = os.Remove(n.root.Path(File)) }, false},
		{"into another etcd", func(n *mockNode) {
			n.editManifest("    image:", "    - --etcd-servers-overrides=/events#https://a,/secrets#https://b\n    image:")
		}, false},
		{"kubespray manages", func(n *mockNode) { n.write("/etc/kubernetes/kubelet.env", "") }, false},
		{"Cluster API manages", func(n *mockNode) { n.write("/run/cluster-api/placeholder", "") }, false},
		{"Cluster API manages", func(n *mockNode) { n.annotation = "cluster.x-k8s.io/machine" }, false},
		{"does not run as root", func(n *mockNode) { n.editManifest("spec:\n", "spec:\n  securityContext: {runAsUser: 999}\n") }, false},
		{"form that kubeadm writes", func(n *mockNode) { n.editManifest("- kube-apiserver", "- sh") }, false},
		{"does not mount that directory", func(n *mockNode) {
			n.editManifest("    image:", "    volumeMounts: [{mountPath: "+File+"}]\n    image:")
		}, false},
		{"no valid ClusterConfiguration", func(n *mockNode) { delete(n.maps, "kubeadm-config") }, false},
		{"neither the form", setKubeadm("apiVersion: kubeadm.k8s.io/v2"), false},
		{"names another", setKubeadm("apiVersion: kubeadm.k8s.io/v1beta3\napiServer: {extraArgs: {" + flagFile + ": /a}}"), false},
		{"cannot ask the API server of cp2", func(n *mockNode) { n.nodes[1].isDown = true }, true},
		{"cannot ask the API server of this node", func(n *mockNode) { n.isDown = true }, true},
		{"cp2 has loaded an encryption configuration", func(n *mockNode) { n.nodes[1].configureByHand(stagedByHand) }, true},
		{"cannot list the Secrets", func(n *mockNode) { n.secrets["a"] = "lost" }, true},
		{"no node of this cluster has announced", func(n *mockNode) { n.write(ReceivedFile, stagedByHand) }, true},
	} {
		t.Run(test.want, func(t *testing.T) {
			t.Parallel()
			n := newCluster(t, 2).nodes[0]
			test.prepare(n)
			n.wantRefusal(Options{}, test.want)
			if err := Applies(t.Context(), n.root, n.node(), time.Minute); (err == nil) != test.applies {
				t.Errorf("Applies: %v", err)
			}
		})
	}
	n := newCluster(t, 1).nodes[0]
	minikube := n.node()
	minikube.Name = distro.Minikube
	if err := Applies(t.Context(), n.root, minikube, time.Minute); !errors.Is(err, errUnsupported) {
		t.Errorf("minikube: %v", err)
	}
}

// The claim then has the hash of a file that no node has any more.
func TestRotateAfterAnOldKeyWasRemovedByHand(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.encrypt()
	c.encrypt()
	both, _ := parseRing([]byte(c.nodes[0].read(File)))
	for _, n := range c.nodes {
		n.loaded = ring{keys: both.keys[1:]}.active().text()
		n.write(File, string(n.loaded))
	}
	c.encrypt()
	c.wantEncrypted(2)
}

// loadByHand replaces the file, and lets the API server load it.
func (n *mockNode) loadByHand(r ring) {
	n.loaded = r.text()
	n.write(File, string(n.loaded))
}

func TestNoNodeIsToldToCopyFromItself(t *testing.T) {
	t.Parallel()
	replaced := func(r ring) ring { return ring{keys: r.keys[:1]}.with(key{r.name(), someSecret}).active() }
	for name, test := range map[string]struct {
		nodes  int
		change func(creator *mockNode, r ring)
		want   string
	}{
		"the key is replaced":   {3, func(n *mockNode, r ring) { n.loadByHand(replaced(r)) }, "on cp2, "},
		"an old key is removed": {3, func(n *mockNode, r ring) { n.loadByHand(ring{keys: r.keys[1:]}.active()) }, "you are removing an old key"},
		"the only node has not loaded a replacement": {1, func(n *mockNode, r ring) {
			n.isStuck = true
			n.write(File, string(replaced(r).text()))
		}, "stored outside the cluster"},
		"only this API server has another file": {3, func(n *mockNode, r ring) { n.isStuck, n.loaded = true, replaced(r).text() }, "without dropping a key"},
		"this API server and another one": {3, func(n *mockNode, r ring) {
			n.isStuck, n.loaded = true, replaced(r).text()
			n.nodes[2].loadByHand(replaced(r))
		}, "on cp3, "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, test.nodes)
			c.encrypt()
			c.encrypt()
			creator := c.nodes[0]
			r, _ := parseRing([]byte(creator.read(File)))
			test.change(creator, r)
			c.seen.Reset()
			_, _ = creator.try(t.Context(), Options{NoWait: true, Deadline: time.Nanosecond}) // seen has the plan, and a refusal
			_, err := creator.try(t.Context(), Options{Deadline: time.Nanosecond})
			got := strings.Join(strings.Fields(fmt.Sprint(err, " ", hint.Of(err))), " ")
			if strings.Contains(got, "on cp1, ") || !strings.Contains(got, test.want) || strings.Contains(c.seen.String(), "file of cp1") {
				t.Errorf("got %s\nwant %q, and nothing from cp1", got, test.want)
			}
		})
	}
}

func TestOnlyAnotherKeyIsConfirmedAgain(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(ring) ring
		asks   bool
	}{
		"an old key is removed": {func(r ring) ring { return ring{keys: r.keys[1:]} }, false},
		"the key is replaced":   {func(r ring) ring { return ring{}.with(key{r.name(), someSecret}) }, true},
		"a replacement is kept": {func(r ring) ring { return ring{}.with(key{r.name(), someSecret}).with(r.keys[1]) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 2)
			c.encrypt()
			c.encrypt()
			both, _ := parseRing([]byte(c.nodes[0].read(File)))
			for _, n := range c.nodes {
				n.loadByHand(test.change(both).active())
			}
			if left := c.nodes[0].step(Options{}).Left; (left != nil) != test.asks {
				t.Errorf("it waits for %+v", left)
			}
			if key := c.nodes[0].step(Options{Rotate: true}).Key; (key == both.name()) != test.asks {
				t.Errorf("a rotation from %s has the key %s", both.name(), key)
			}
		})
	}
}
