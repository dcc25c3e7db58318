package node_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestHealthNamesCertificatesFromTheFutureOrFromAnotherNode(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 2, false)[0]
	issue := func(name, address string, begins time.Duration) {
		cert := certificate("cp9")
		cert.NotBefore, cert.IPAddresses = time.Now().Add(begins), []net.IP{net.ParseIP(address)}
		must(t, m.ca.Issue(cert, m.root+pki+name+".crt", m.root+pki+name+".key"))
	}
	m.whileStopped(func() {
		m.write(pki+"peer.crt", m.read(pki+"server.crt"))
		m.write(pki+"peer.key", m.read(pki+"server.key"))
		m.setFlag("peer-cert-file", pki+"peer.crt")
		m.setFlag("peer-key-file", pki+"peer.key")
	})
	issue("peer", m.address, 7*time.Hour)
	early := []string{"peer.crt is not valid before", "check the clock", "if the clock needs no correction, issue the peer certificate again"}
	m.awaitWarning("", early...)
	m.refuses("node start --yes", early...)

	issue("peer", "10.0.0.9", -time.Hour)
	m.awaitWarning("", "peer.crt is not valid for "+m.address, "subjectAltName=IP:10.0.0.9,IP:"+m.address, "!give the member its own")
}

// twoDamagedNodes returns a cluster whose first two nodes are stopped, and have a damaged database.
func twoDamagedNodes(t *testing.T) []*machine {
	all := newCluster(t, 3, false)
	const db = "/var/lib/etcd/member/snap/db"
	for _, m := range all[:2] {
		m.want(0, stop)
		m.write(db, strings.Repeat("\x00", 8192)+m.read(db)[8192:])
	}
	return all
}

// A member without quorum stays silent, so health waits for a real timeout.
func TestLongDamagedNodesWithoutQuorumAreSentToTheIntactOne(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := twoDamagedNodes(t)
	all[0].awaitReport("", func(report string) bool { return strings.Contains(report, "on cp3, make a new cluster from its data") })
	all[0].want(3, lenientHealth, "its data directory is damaged", "next: stop etcd and copy the directory", "snapshot rescue /var/lib/etcd",
		"etcdkit node restore /var/lib/etcd", "!node rejoin")
}

func TestDamagedNodesWithoutQuorumJoinTheIntactOne(t *testing.T) {
	if !isolated(t) {
		return
	}
	all := twoDamagedNodes(t)
	all[2].want(0, "node restore /var/lib/etcd --yes")
	all[0].want(0, rejoin+" --endpoints https://"+all[2].address+":2379")
	wantVoters(t, "first", all[0], all[2])
}

func TestTheLastLineSaysThatANodeWasStoppedOnPurpose(t *testing.T) {
	if !isolated(t) {
		return
	}
	const why = `etcd is stopped on purpose, by "node stop"`
	all := newCluster(t, 3, false)
	all[0].want(0, stop)
	all[0].awaitWarning("", "error: the etcd of this node does not answer at https://"+all[0].address+":2379: "+why)
	all[1].want(0, stop)
	all[2].want(0, stop)
	all[0].awaitWarning("", "no endpoint answered: https://"+all[0].address+":2379: no answer: connection refused; "+why)
}
