package encryption

import (
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// compare compares the keys of a node with those of all others.
func (n *mockNode) compare() Mismatch {
	node := n.node()
	if strings.Contains(n.read(node.APIServer.Manifest())+n.read(node.APIServer.StoppedManifest()), "--"+flagFile) {
		node.EncryptionConfig = File
	}
	found := Compare(n.t.Context(), n.root, node, func() (all []Member) {
		for _, each := range n.nodes {
			all = append(all, Member{each.name, each.host()})
		}
		return all
	}, time.Minute)
	n.see(found)
	return found
}

// follow runs the commands of some steps, twice. The test takes the place of ssh and of a restart.
func (n *mockNode) follow(steps hint.Steps) {
	n.t.Helper()
	for _, step := range steps {
		at := n
		for _, other := range n.nodes {
			if step.Where.String() == other.name {
				at = other
			}
		}
		switch {
		case strings.HasPrefix(step.Command, "ssh "+n.nodes[0].host()+" "):
			n.nodes[0].write(ReceivedFile, n.read(File))
		case step.Command == distro.RestartCommand:
			at.loaded = []byte(at.read(File))
		default:
			command := strings.ReplaceAll(step.Command, directory, at.root.Path(directory))
			if out, err := exec.CommandContext(n.t.Context(), "sh", "-ec", command+"; ("+command+") || :").CombinedOutput(); err != nil || command == "" {
				n.t.Fatalf("%s: %v\n%s", step.Text(), err, out)
			}
		}
	}
}

func threeKeys() (one, two, three ring) {
	var r ring
	for _, letter := range []string{"A", "B", "C"} {
		r = r.with(key{"key-" + letter, strings.Repeat(letter, 42) + "A="})
	}
	return ring{keys: r.keys[:1]}.active(), ring{keys: r.keys[:2]}.active(), r.active()
}

func TestOnlyEvidenceIsAMismatch(t *testing.T) {
	t.Parallel()
	one, two, three := threeKeys()
	const lacksB, writesB = "cp1 lacks the key key-B", "cp1 writes Secrets with the key key-B"
	for name, test := range map[string]struct {
		own, other ring
		prepare    func(own, other *mockNode)
		want       string
	}{
		"the same":                 {own: two, other: two},
		"staged here":              {own: two.staged(), other: one},
		"staged there":             {own: two, other: two.staged()},
		"the first key is staged":  {own: one.staged()},
		"an earlier file":          {own: two, other: one, want: lacksB},
		"two rotations behind":     {own: three, other: one, want: "cp1 lacks the key key-C"},
		"no file there":            {own: two, want: lacksB},
		"down":                     {own: two, other: one, prepare: func(_, n *mockNode) { n.isDown = true }},
		"too old to report a hash": {own: two, prepare: func(_, n *mockNode) { n.version = "v1.33.4" }},
		"an unknown hash":          {own: one, other: two},
		"a received file tells":    {own: one, other: two, prepare: func(_, n *mockNode) { n.handOver() }, want: writesB},
		"the flag is lost":         {other: two, prepare: func(n, _ *mockNode) { n.write(File, string(two.text())) }, want: writesB},
		"a file of the operator":   {prepare: func(n, _ *mockNode) { n.configureByHand(activeByHand + "# mine\n") }, want: "cp1 lacks the key key1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 2)
			for i, r := range []ring{test.other, test.own} {
				if !r.isEmpty() {
					c.nodes[i].configureByHand(string(r.text()))
				}
			}
			if test.prepare != nil {
				test.prepare(c.nodes[1], c.nodes[0])
			}
			if got := c.nodes[1].compare().Evidence; !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestThePrintedRepairEndsAMismatch(t *testing.T) {
	t.Parallel()
	one, two, three := threeKeys()
	for name, test := range map[string]struct {
		files []ring // the last node starts
		keys  int
	}{
		"one is behind":      {[]ring{one, three}, 3},
		"two are behind":     {[]ring{one, one, two}, 2},
		"one has no file":    {[]ring{{}, one}, 1},
		"this one is behind": {[]ring{two, one}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, len(test.files))
			for i, r := range test.files {
				if !r.isEmpty() {
					c.nodes[i].configureByHand(string(r.text()))
				}
			}
			own := c.nodes[len(c.nodes)-1]
			if len(test.files[0].keys) == test.keys {
				c.nodes[0].handOver()
			}
			own.isDown = true
			found := own.compare()
			own.follow(found.Repair)
			if again := own.compare(); found.Evidence == "" || again.Evidence != "" {
				t.Fatalf("before the repair: %q; after it: %q", found.Evidence, again.Evidence)
			}
			own.isDown, own.loaded = false, []byte(own.read(File))
			if found.Afterward != nil {
				own.step(c.stores())
				own.handOver()
			}
			c.finish()
			c.wantEncrypted(test.keys)
		})
	}
}

// follow runs the command twice, and the second time must not move the next key of that name.
func TestThePrintedMoveOfAKeyDropsNoLine(t *testing.T) {
	t.Parallel()
	_, two, three := threeKeys()
	sameName := two.with(key{two.name(), someSecret}).active()
	for name, test := range map[string]struct {
		own          ring
		lineEnd, end string
	}{
		"different names":      {three, "\n", "\n"},
		"two keys of one name": {sameName, "\n", "\n"},
		"no last line end":     {sameName, "\n", ""},
		"an empty last line":   {sameName, "\n", "\n\n"},
		"line ends of Windows": {sameName, "\r\n", "\r\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			written := func(r ring) string {
				return strings.ReplaceAll(strings.TrimSpace(string(r.text())), "\n", test.lineEnd) + test.end
			}
			c := newCluster(t, 3)
			own := c.nodes[2]
			c.nodes[0].configureByHand(string(two.text()))
			c.nodes[1].configureByHand(string(two.text()))
			own.configureByHand(written(test.own))
			own.follow(own.compare().Repair)
			// The staged form has the same lines, and writes with the key of the others.
			if got, want := own.read(File), written(test.own.staged()); got != want {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
		})
	}
}

func TestAMismatchSortsItsNodes(t *testing.T) {
	t.Parallel()
	one, two, _ := threeKeys()
	c := comparison{file: File, keys: two.keySet(), own: two, known: two.catalog()}
	got := c.judge([]server{{name: "cp3", hash: one.hash()}, {name: "cp2", hash: one.hash()}}).Evidence
	if want := "the API servers of cp2, cp3 lack the key key-B,"; !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestARestartThatKeepsItsKeys(t *testing.T) {
	t.Parallel()
	one, two, three := threeKeys()
	c := newCluster(t, 2)
	c.nodes[0].configureByHand(string(one.text()))
	own := c.nodes[1]
	own.configureByHand("")
	for _, test := range []struct {
		loaded, file ring
		want         bool
	}{{two, two, true}, {two, three.staged(), true}, {two.staged(), two, false}, {two, three, false}} {
		own.loaded = test.loaded.text()
		own.write(File, string(test.file.text()))
		if got := own.compare(); got.Evidence == "" || got.KeepsKeys != test.want {
			t.Errorf("from %v to %v: got %+v", keysIn(own.loaded), keysIn(test.file.text()), got)
		}
	}
}

func TestNoStateOfARotationIsAMismatch(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	for _, n := range c.nodes {
		n.onLock = func() {
			for _, each := range c.nodes {
				if got := each.compare().Evidence; got != "" {
					t.Errorf("%s: %s", each.name, got)
				}
			}
		}
	}
	c.encrypt()
	c.encrypt()
}

func TestAStoppedAPIServerStartsOnlyWithSharedKeys(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.encrypt()
	first, own := c.nodes[0], c.nodes[1]
	first.isStuck = true
	r, _ := parseRing([]byte(own.read(File)))
	own.write(File, string(r.with(key{"other", someSecret}).active().text()))
	own.isDown = true
	api := own.node().APIServer
	own.write(api.StoppedManifest(), own.read(api.Manifest()))
	must(t, removeFile(own.root.Path(api.Manifest())))
	if _, err := own.plan(t.Context(), Options{}); !errors.Is(err, maintain.ErrRefused) || !strings.Contains(err.Error(), "cp1 lacks the key other") {
		t.Errorf("got %v", err)
	}
}
