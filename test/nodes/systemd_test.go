//go:build nodes

package nodes_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
)

// settingsOfEtcd are in /etc/default/etcd of a machine. Debian's service adds the name and the data directory.
const settingsOfEtcd = `ETCD_LISTEN_PEER_URLS="http://%[1]s:2380"
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://%[1]s:2380"
ETCD_LISTEN_CLIENT_URLS="http://127.0.0.1:2379,http://%[1]s:2379"
ETCD_ADVERTISE_CLIENT_URLS="http://%[1]s:2379"
ETCD_INITIAL_CLUSTER="m1=http://10.99.0.21:2380,m2=http://10.99.0.22:2380,m3=http://10.99.0.23:2380"
ETCD_INITIAL_CLUSTER_STATE="new"
`

// startDebiansEtcd makes a cluster of m1, m2 and m3, and waits until it takes writes.
func startDebiansEtcd(t *testing.T) []*machine {
	members := []*machine{{t: t, name: "m1"}, {t: t, name: "m2"}, {t: t, name: "m3"}}
	for i, m := range members {
		m.write("/etc/default/etcd", fmt.Sprintf(settingsOfEtcd, fmt.Sprintf("10.99.0.%d", 21+i)))
		m.run("install -d -m 700 -o etcd -g etcd /var/lib/etcd; systemctl enable --now --no-block etcd")
	}
	members[0].await("etcdkit put mark started")
	return members
}

func TestRestoreUnderSystemd(t *testing.T) {
	bootNew(t, "m1", "m2", "m3")
	members := startDebiansEtcd(t)
	m1, m2, m3 := members[0], members[1], members[2]
	m1.run("etcdkit put mark saved")
	m1.run("etcdkit snapshot save /var/backups/etcd/; etcdkit put mark mistake")

	const restore = "etcdkit node restore /var/backups/etcd/latest --api-servers-stopped"
	r := beginRecovery(t)
	r.wantExit(refused, m1, restore+" --dry-run", "m2", "m3")
	r.run(m2, "etcdkit node stop")
	r.run(m3, "etcdkit node stop")
	m3.reboot()
	m3.run("systemctl start multi-user.target; ! pidof etcd")
	r.run(m1, restore)
	r.run(m2, "etcdkit node rejoin")
	r.run(m3, "etcdkit node rejoin")

	m3.reboot()
	m1.await("etcdkit put marked again")
	for _, m := range members {
		m.awaitRecovered()
		m.wantNoDrift()
		if got := m.await("etcdkit get mark --prefix --print-value-only 2>/dev/null"); got != "saved\nagain" {
			t.Errorf("%s has %q", m.name, got)
		}
		if foreign := m.run("find /var/lib/etcd ! -user etcd"); foreign != "" {
			t.Errorf("on %s, etcd does not own:\n%s", m.name, foreign)
		}
	}

	beginRecovery(t).failedStarts(m3)
	t.Run("full disk", fullDisk)
	t.Run("NOSPACE", noSpace)
}

// failedStarts keeps the service from starting in several ways, and follows the advice of health each time.
func (r *recovery) failedStarts(m *machine) {
	m.restartAfter("chown -R root: /var/lib/etcd/default")
	r.follow(m, badVerdict, `(?s)files of another user.*permission denied`, "chown ", "etcdkit node ")

	m.restartAfter("systemd-run --unit other systemd-socket-activate -l 0.0.0.0:2380 sleep infinity; until ss -ltn | grep :2380; do sleep .1; done")
	r.search(m, search{"another program uses etcd's port", "ss ", "pid=", "systemctl stop other"})

	m.restartAfter("echo ETCD_AUTH_TOKEN=other >>/etc/default/etcd")
	r.search(m, search{unknownFailure, "journalctl ", unknownFailure, "sed -i /AUTH_TOKEN/d /etc/default/etcd"})

	m.restartAfter("LC_ALL=C sed -i s/again/wrong/ /var/lib/etcd/default/member/wal/*.wal")
	r.follow(m, badVerdict, "damaged", "etcdkit ")
}

// restartAfter runs a script while the service is stopped.
func (m *machine) restartAfter(script string) {
	m.run("systemctl stop etcd; systemctl reset-failed; " + script + "; systemctl start etcd || journalctl --sync")
}

// operatorOfServices returns an operator for the cluster of TestRestoreUnderSystemd, and its last machine.
func operatorOfServices(t *testing.T) (*operator, *machine) {
	m3 := &machine{t: t, name: "m3"}
	o := newOperator(t, &machine{t: t, name: "m1"}, &machine{t: t, name: "m2"}, m3)
	o.mark = "saved"
	return o, m3
}

func fullDisk(t *testing.T) {
	o, m := operatorOfServices(t)
	m.restartAfter(`cd /var/lib; mv etcd old; mkdir etcd; mount -t tmpfs -o size=400m none etcd; cp -a old/. etcd
		cat /dev/zero >etcd/forgotten.tar || :`)
	// etcd runs on as long as its database has free pages.
	m.await("head -c 100000 /dev/zero | etcdkit put large || :; ! pidof etcd")
	m.wantExit(badVerdict, "etcdkit health --sample 0", "is full")
	o.chores[distro.DeleteFiles] = func(m *machine) {
		m.run("rm " + regexp.MustCompile(`\S+forgotten.tar`).FindString(o.printed))
		if _, out := m.try("etcdkit health --sample 0"); strings.Contains(out, "is full") {
			t.Errorf("after space was freed:\n%s", out)
		}
	}
	o.follow()
}

func noSpace(t *testing.T) {
	o, m := operatorOfServices(t)
	m.restartAfter("echo ETCD_QUOTA_BACKEND_BYTES=16000000 >>/etc/default/etcd")
	m.await("while head -c 1000000 /dev/zero | etcdkit put large; do :; done; etcdkit alarm list | grep NOSPACE")
	o.follow()
}
