//go:build nodes

package nodes_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/guide"
)

// site is a kubeadm cluster whose first node takes backups, and a machine outside it.
type site struct {
	t                    *testing.T
	cp1, cp2, cp3, vault *machine
	nodes                []*machine
}

// examples replaces the examples of the guides with the store on vault. The site has no service for pings.
var examples = strings.NewReplacer("root@monitor", "root@vault", "https://s3.example.com", "http://10.99.0.20:7070",
	" --ping-url file:/etc/etcdkit/ping-url", "", "KEY_ID=...", "KEY_ID=reader", "ACCESS_KEY=...", "ACCESS_KEY=of-the-guides")

// block returns the first code block of a guide that contains a text.
func block(t *testing.T, page, text string) string {
	t.Helper()
	return examples.Replace(guide.Read(t, project+"docs/"+page).Block(text))
}

// useSite returns the site, in working order. The next test takes it over as it is, unless this one fails.
func useSite(t *testing.T) *site {
	s := &site{t: t, cp1: &machine{t: t, name: "cp1"}, cp2: &machine{t: t, name: "cp2"}, cp3: &machine{t: t, name: "cp3"}, vault: &machine{t: t, name: "vault"}}
	s.nodes = []*machine{s.cp1, s.cp2, s.cp3}
	passed := inRig("passed")
	t.Cleanup(func() {
		if !t.Failed() {
			must(t, os.WriteFile(passed, nil, 0o600))
			return
		}
		for _, n := range s.nodes {
			n.logState()
		}
	})
	_, notSaved := os.Stat(inRig("saved"))
	notPassed := os.Remove(passed)
	code, _ := s.cp1.try("pidof etcd")
	switch {
	case notSaved != nil:
		rig(t, "cluster")
		s.setUpBackups()
		rig(t, "save")
	case notPassed != nil || code != 0:
		rig(t, "reset")
	}
	for _, n := range s.nodes {
		n.await(n.kubectl("get --raw /readyz"))
	}
	return s
}

// initCommand returns the first command of the guide to backups.
func initCommand(t *testing.T) string {
	t.Helper()
	return regexp.MustCompile(`(.*\\\n)*.*\n`).FindString(strings.TrimPrefix(block(t, "backups.md", "snapshot init s3:"), "$ "))
}

func (s *site) setUpBackups() {
	step := func(text string) string { return block(s.t, "backups.md", text) }
	s.cp1.run(initCommand(s.t), "configuration in the backup has their keys")
	s.cp1.endTimer("backup")
	s.cp1.run(step("ssh "))
	s.vault.run(block(s.t, "reference/jobs.md", "systemctl enable"))
	s.vault.endTimer("verify")
	s.vault.endTimer("age")
}

// endTimer disables a timer, which must be active. It would change the backups in the middle of a test.
func (m *machine) endTimer(name string) {
	m.t.Helper()
	m.run("systemctl list-timers", "etcdkit-"+name+".service")
	m.run("systemctl disable --now etcdkit-" + name + ".timer")
}

// kubectl returns a command that asks the API server of this node, and not the load balancer.
func (m *machine) kubectl(args string) string {
	return "kubectl --server https://" + m.name + ":6443 --request-timeout 20s -n shop " + args
}

// job runs a service of etcdkit, which must succeed.
func (m *machine) job(name string) {
	m.t.Helper()
	m.run("systemctl start etcdkit-" + name + " || { journalctl --sync; journalctl -n 30 -o cat -u etcdkit-" + name + "; exit 1; }")
}
