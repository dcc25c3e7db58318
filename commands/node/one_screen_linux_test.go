package node_test

import (
	"context"
	"crypto/x509"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

var noteOfBusyMachine = regexp.MustCompile(`(?m)^info .*\n(.+\n)*\n`)

// wantOneScreen waits until health prints the texts. It must then have one list of steps, without connection flags.
func (m *machine) wantOneScreen(lines int, texts ...string) {
	m.t.Helper()
	var report string
	etcdtest.Until(m.t, strings.Join(texts, ", "), func(context.Context) bool {
		_, stdout, both := m.run(lenientHealth + " --command-timeout 3s")
		report = noteOfBusyMachine.ReplaceAllString(stdout, "")
		return hasAll(both, append(texts, "!--endpoints", "!--cacert")) && strings.Count(report, "next: ") == 1
	})
	if got := strings.Count(report, "\n"); got > lines {
		m.t.Errorf("on %s, health prints %d lines, want at most %d", m.name, got, lines)
	}
}

func TestLongStoppedMembersHaveOneListOfStepsOnOneScreen(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2]
	cp3.want(0, stop, "!restore")
	cp1.wantOneScreen(16, "on cp3, find out why etcd has stopped: etcdkit health", "only if cp3 was reset")
	cp3.wantOneScreen(16, "on this node, start etcd: etcdkit node start")

	cp2.want(0, stop)
	const restore = "on cp1, make a new cluster from its data; writes that had not reached it are lost"
	cp1.wantOneScreen(24, "quorum is lost", "on cp2, cp3, find out why etcd is down", restore)
	cp2.wantOneScreen(24, "quorum is lost", "next: on this node, start etcd: etcdkit node start", restore)
}

func TestLongAMemberThatCannotJoinHasOneListOfStepsOnAnotherNode(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2]

	// A copy of cp1 gets messages only on connections that it opens, and without clientAuth it can open none.
	onlyForServers := certificate(cp2.name)
	onlyForServers.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	cp2.whileStopped(func() {
		must(t, cp2.ca.Issue(onlyForServers, cp2.root+pki+"peer-client.crt", cp2.root+pki+"peer-client.key"))
		cp2.setFlag("peer-client-cert-file", pki+"peer-client.crt")
		cp2.setFlag("peer-client-key-file", pki+"peer-client.key")
		must(t, os.RemoveAll(cp2.dataDir()))
		cp1.whileStopped(func() { must(t, os.CopyFS(cp2.dataDir(), os.DirFS(cp1.dataDir()))) })
	})
	cp3.wantOneScreen(16, "cp2: runs, but serves no clients", "the quorum needs every voter", "next: on cp2, find out why etcd serves no clients: etcdkit health")
	cp2.awaitWarning("", "is a copy of the data of cp1", "!on cp2, find out")
}
