package node_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

const restart = "node restart --yes --deadline 2m"

// restarts checks that a restart succeeds, with these starts and stops.
func (m *machine) restarts(events, line string, texts ...string) {
	m.t.Helper()
	m.events()
	m.want(0, line, texts...)
	if got := m.events(); got != events {
		m.t.Fatalf("%s: %s, want %s", line, got, events)
	}
}

const (
	ofPods  = "-api -etcd +etcd +api"
	theLock = "get --prefix etcdkit/lock/"
)

func TestTourOfNodeRestartThatKeepsTheQuorum(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2]
	cp1.restarts("", restart+" --dry-run", "take the maintenance lock", "!quorum")
	cp1.restarts(ofPods, restart, "Done: restart of cp1", "check the cluster: etcdkit health", "!node stop", "!quorum")
	cp1.want(0, theLock, "!restart")

	cp3.interrupt(restart, 4)
	cp2.await(theLock, "!restart")
	cp1.refuses(restart, "only 1 of 3 voters", "on cp3, first bring etcd back", "etcdkit node restart --force")
	cp1.refuses("node restart --force", "no quorum and serves no requests", "although the cluster has no quorum")
	cp1.restarts(ofPods, restart+" --force")
	cp3.restarts("+etcd +api", restart, "!no quorum yet")
	wantVoters(t, "first", all...)
}

// A member without quorum stays silent, so these restarts wait for real timeouts.
func TestLongRestartsWithoutQuorum(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2]
	cp3.interrupt(restart, 4)
	cp2.await(theLock, "!restart")
	cp2.want(0, stop)
	cp1.want(0, restart, "[5/5]", "cannot take the maintenance lock", "the cluster has no quorum yet")
	cp3.restarts("+etcd +api", restart, "!no quorum yet")
	cp2.restarts("+etcd +api", restart, "!quorum")
	wantVoters(t, "first", all...)
}

func TestLongRestartsTakeTurnsAndCheckTheQuorumUnderTheLock(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2]
	var running sync.WaitGroup
	cp1.write(unready, "")
	running.Go(func() { cp1.want(0, restart) })
	cp2.await(theLock, "node restart (https://10.0.0.1:2380)")
	cp2.events()
	cp2.want(1, restart+" --deadline 1s", "holds the lock", "![2/", "!may be stopped")

	// The plan of cp2 finds all voters. One is gone when its turn comes.
	cp1.await("get state")
	waiting := cp2.command(append([]string{self(t)}, strings.Fields(restart)...)...)
	waiting.Env = append(waiting.Env, asProgram+"=1")
	messages, err := os.Create(cp2.root + "/messages")
	must(t, err)
	waiting.Stderr = messages
	must(t, waiting.Start())
	etcdtest.Until(t, "the first step", func(context.Context) bool { return strings.Contains(cp2.read("/messages"), "[1/") })
	cp3.want(0, stop)
	must(t, os.Remove(cp1.root+unready))
	running.Wait()
	_ = waiting.Wait()
	out := cp2.read("/messages")
	if waiting.ProcessState.ExitCode() != 5 || !hasAll(out, []string{"would lose its quorum", "![2/"}) || cp2.events() != "" {
		t.Fatalf("%v:\n%s", waiting.ProcessState, out)
	}
	cp1.want(0, theLock, "!restart")
}

func TestARestartChecksTheStartFirst(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	const file, manifest = "/etc/kubernetes/encryption/config.yaml", manifests + "kube-apiserver.yaml"
	plain := m.read(manifest)
	m.write(manifest, plain+"    - --encryption-provider-config="+file+"\n")
	m.refuses(restart, file+" is missing")
	m.write(file, "resources: [")
	m.refuses(restart, "would not start again", file)
	m.write(manifest, plain)
	m.want(0, "put --yes --force /registry/secrets/default/s k8s:enc:secretbox:v1:key1:"+strings.Repeat("x", 64))
	m.refuses(restart, "could not read Secrets")
	m.want(0, "del --yes --force /registry/secrets/default/s")

	m.refuses("node restart", "0 of 1 voter", "although the cluster has no quorum")
	_, _, out := m.run(restart, dieAt+"=[4/", fmt.Sprint(dieOf, "=", int(syscall.SIGINT)))
	if !hasAll(out, []string{"this node may be stopped", "run the same command again", "etcdkit node start"}) {
		t.Fatal("an interrupted restart does not say how to go on")
	}
	m.want(0, restart)
	m.want(0, "get state", "first")

	m.want(0, stop)
	must(t, os.RemoveAll(m.root+"/var/lib/etcd"))
	m.refuses(restart+" --force", "new, empty cluster", "node start --force")
}

func TestLongARestartOfAServiceWithAPassword(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, true)
	cp1, cp2 := all[0], all[1]
	cp1.want(0, "user add root:secret")
	cp1.want(0, "auth enable --force")
	cp1.refuses(restart+" --user root:wrong", "correct --user")
	cp1.restarts("-etcd +etcd", restart+" --user root:secret", "!denies", "!secret")
	cp1.want(0, theLock+" --user root:secret", "!restart")
	cp1.restarts("-etcd +etcd", restart, "etcd denies the maintenance lock")
	cp1.write("/etc/pw", "secret")
	cp1.write("/etc/job.yaml", "contexts: {job: {endpoints: 'https://"+cp1.address+":2379', user: root, password-file: /etc/pw}}\nrepositories: {main: {url: /backups/, context: job}}")
	cp1.restarts("-etcd +etcd", restart+" --config /etc/job.yaml", "!denies", "!secret")
	cp2.want(0, stop)
	cp1.refuses(restart, "would lose its quorum")
}

func TestARestartOfANodeWithOnlyAnAPIServer(t *testing.T) {
	if !isolated(t) {
		return
	}
	cp1 := newCluster(t, 1, false)[0]
	api := &machine{t: t, name: "api", address: "10.0.0.2", root: t.TempDir()}
	api.install(nil)
	must(t, os.Remove(api.root+api.settings()))
	for _, name := range []string{"ca.crt", "server.crt", "server.key"} {
		api.write(pki+name, cp1.read(pki+name))
	}
	api.write(manifests+"kube-apiserver.yaml", pod("kube-apiserver", "bind-address="+api.address, "etcd-servers=https://10.0.0.1:2379",
		"etcd-cafile="+pki+"ca.crt", "etcd-certfile="+pki+"server.crt", "etcd-keyfile="+pki+"server.key"))
	api.link("add")
	api.reboot()
	go api.supervise()
	t.Cleanup(api.powerOff)
	api.restarts("-api +api", restart, "take the maintenance lock", "!cannot take", "!quorum")
}
