package encryption

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

func TestOnlyCommentsAndLayoutMayDiffer(t *testing.T) {
	t.Parallel()
	const block = `---
kind: EncryptionConfiguration # ours
apiVersion: "apiserver.config.k8s.io/v1"
resources:
  - resources:
      - secrets
    providers:
      - secretbox:
          keys:
            - name: key1
              secret: '` + someSecret + `'
      - identity: {}
`
	const asJSON = `{"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration", "resources": [{"resources": ["secrets"],
		"providers": [{"identity": {}}, {"secretbox": {"keys": [{"name": "key1", "secret": "` + someSecret + `"}]}}]}]}`
	with := func(old, text string) string { return strings.Replace(activeByHand, old, text, 1) }
	for name, test := range map[string]struct{ file, want string }{
		"a comment":                {"# Ansible managed\n" + activeByHand, activeByHand},
		"a key in a comment":       {activeByHand + "#" + key{"old", someSecret}.line(), activeByHand},
		"the layout of a manual":   {block, activeByHand},
		"JSON":                     {asJSON, stagedByHand},
		"another resource":         {file: with("secrets", "secrets, configmaps")},
		"another rule":             {file: activeByHand + "- {resources: [pods], providers: [identity: {}]}\n"},
		"another provider":         {file: with("secretbox", "aescbc")},
		"two keys in a provider":   {file: with("}]}", "}, {name: key2, secret: "+someSecret+"}]}")},
		"no identity":              {file: with(identityLine, "")},
		"an unknown field":         {file: activeByHand + "owner: me\n"},
		"a second document":        {file: activeByHand + "---\n" + stagedByHand},
		"a number as a name":       {file: with("key1", `"1"`)},
		"a Boolean of YAML 1.1":    {file: with("key1", `"no"`)},
		"a name that can be a key": {file: with("key1", strings.Repeat("k", 32))},
	} {
		r, err := parseRing([]byte(test.file))
		if (err == nil) != (test.want != "") || (err == nil && string(r.text()) != test.want) {
			t.Errorf("%s: got %v and\n%s", name, err, r.text())
		}
	}
}

// comment puts a comment into the file, and lets the API server load it.
func (n *mockNode) comment(text string) {
	n.loaded = []byte("# " + text + "\n" + n.read(File))
	n.write(File, string(n.loaded))
}

func TestThreeNodesWithACommentOnOne(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.encrypt()
	first, other := c.nodes[0], c.nodes[1]
	first.comment("mine")
	if own, seen := first.compare(), other.compare(); own.Evidence+own.NotCompared+seen.Evidence != "" || !strings.Contains(seen.NotCompared, "server of cp1 has") {
		t.Errorf("cp1 finds %q and %q, and cp2 %q and %q", own.Evidence, own.NotCompared, seen.Evidence, seen.NotCompared)
	}
	before := c.fingerprint()
	p, err := first.plan(t.Context(), Options{Rotate: true})
	must(t, err)
	p.Close()
	if p.Steps[0].Action != ProtectFile || p.Steps[1].Action != CreateKey || len(p.Notes) != 1 || !strings.Contains(p.Notes[0], "comments") || c.fingerprint() != before {
		t.Errorf("the plan has %v and %q, or has changed something", p.Steps, p.Notes)
	}
	c.encrypt()
	c.wantEncrypted(2)

	other.comment("mine")
	first.wantRefusal(Options{Rotate: true}, "cp2 has loaded an encryption configuration")
	_, err = first.plan(t.Context(), Options{Rotate: true})
	if advice := hint.Of(err); !strings.Contains(advice, "only in comments") || !strings.Contains(advice, distro.EncryptCommand) {
		t.Errorf("the advice is %s", advice)
	}
	if left := other.step(Options{}).Left; left != nil {
		t.Errorf("it waits for %+v", left)
	}
	c.encrypt()
	c.wantEncrypted(3)
	for _, n := range c.nodes {
		if n.restarts != 1 {
			t.Errorf("%s was restarted %d times", n.name, n.restarts)
		}
	}
}

func TestCommentsOnAllNodes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.encrypt()
	for _, n := range c.nodes {
		n.comment("Ansible managed")
	}
	c.nodes[0].step(Options{Rotate: true})
	c.nodes[0].handOver()
	c.nodes[1].step(c.stores())
	c.nodes[2].step(c.stores())
	c.finish()
	c.wantEncrypted(2)

	for _, n := range c.nodes {
		n.comment("written for " + n.name)
	}
	c.nodes[0].wantRefusal(Options{Rotate: true}, "cp2, cp3 has loaded")
	c.finish()
	c.wantEncrypted(2)
}

func TestACommentWithoutAutomaticReloadNeedsOneRestart(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	for _, n := range c.nodes {
		n.configureByHand(activeByHand)
		n.comment(n.name)
	}
	if n := c.nodes[0]; IsSetUp(n.root, n.node()) {
		t.Error("the steps by hand count as those of the command")
	}
	c.finish()
	c.wantEncrypted(1)
	for _, n := range c.nodes {
		if n.restarts != 1 || !IsSetUp(n.root, n.node()) {
			t.Errorf("%s was restarted %d times, or is not set up", n.name, n.restarts)
		}
	}
}

func TestARunWaitsForTheReloadOfATidiedFile(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.encrypt()
	n := c.nodes[0]
	n.comment("mine")
	n.isStuck = true
	if _, err := n.try(t.Context(), Options{Deadline: time.Nanosecond}); !strings.Contains(fmt.Sprint(err), "has not loaded the file yet") {
		t.Errorf("got %v", err)
	}
}

func TestTidyingKeepsAnAnnouncedKey(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.encrypt()
	n := c.nodes[0]
	before := n.read(File)
	n.step(Options{Rotate: true})
	n.write(draftFile, n.read(File)) // as after a kill between the claim and the staging
	n.write(File, before)
	n.comment("mine")
	c.finish()
	c.wantEncrypted(2)
}

// sed and grep know only the lines that etcdkit writes.
func TestARepairOfAnotherLayoutEditsNoLines(t *testing.T) {
	t.Parallel()
	one, two, _ := threeKeys()
	c := newCluster(t, 3)
	c.nodes[0].configureByHand(string(one.text()))
	c.nodes[1].configureByHand(string(one.text()))
	c.nodes[2].configureByHand(strings.ReplaceAll(string(two.text()), "}\n", "} # mine\n"))
	found := c.nodes[2].compare()
	if !strings.Contains(found.Evidence, "cp1, cp2 lack the key key-B") || slices.ContainsFunc(found.Repair, func(s hint.Step) bool { return s.Command != distro.RestartCommand }) {
		t.Errorf("got %s\n%s", found.Evidence, found.Repair)
	}
}
