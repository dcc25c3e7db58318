package node_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// The oracle finds out what the machines do, without any code of etcdkit. It asks etcd's peer port who is there, and
// it writes and reads with upstream's client.
type oracle struct {
	t   *testing.T
	all []*machine
	tls *tls.Config
	// mayNeverSettle is set while members that answer can be unable to work together, so that nothing shows when to stop waiting.
	mayNeverSettle bool
}

// A sight is one machine at one moment.
type sight struct {
	machine *machine

	isOff, wantsEtcd, runsEtcd, runsAPIServer bool
	hasJob                                    bool
	crashes                                   int
	startedAt                                 time.Time

	cluster string // the ID at the peer port; "" without an answer
	members []listedMember
}

type listedMember struct {
	PeerURLs  []string
	IsLearner bool
}

// A scan is all machines after they have settled.
type scan struct {
	sights   []sight
	clusters []writable
}

// A writable is a cluster that has taken a write. Two of them can have one ID.
type writable struct {
	id       string
	key      string     // that was written
	machines []*machine // which have returned that key
}

const (
	probePrefix = "probe/"
	// patience must not expire, even on a starved machine.
	patience = 2 * time.Minute
)

func newOracle(t *testing.T, all []*machine) *oracle {
	files := all[0].root + pki
	cfg, err := transport.TLSInfo{TrustedCAFile: files + "ca.crt", CertFile: files + "server.crt", KeyFile: files + "server.key"}.ClientConfig()
	must(t, err)
	return &oracle{t: t, all: all, tls: cfg}
}

func (s sight) answers() bool { return s.cluster != "" }

// isDown reports whether etcd does not answer, although no "node stop" holds it.
func (s sight) isDown() bool { return s.wantsEtcd && !s.answers() }

func (s sight) isSettled() bool {
	if s.isOff || s.machine.has(kubeletStopped) {
		return true
	}
	if s.runsAPIServer != s.machine.has(apiManifest) {
		return false
	}
	if !s.wantsEtcd {
		return !s.runsEtcd
	}
	return s.answers() || (s.crashes > 0 && !s.runsEtcd)
}

// listsVoter reports whether this etcd knows a voter on the machine.
func (s sight) listsVoter(m *machine) bool {
	return slices.ContainsFunc(s.members, func(member listedMember) bool {
		return !member.IsLearner && slices.Contains(member.PeerURLs, "https://"+m.address+":2380")
	})
}

func (s sight) isVoter() bool { return s.listsVoter(s.machine) }

func (s sight) voters() (count int) {
	for _, member := range s.members {
		if !member.IsLearner {
			count++
		}
	}
	return count
}

func (s scan) of(m *machine) sight {
	return s.sights[slices.IndexFunc(s.sights, func(one sight) bool { return one.machine == m })]
}

func (s scan) machines(test func(sight) bool) (found []*machine) {
	for _, one := range s.sights {
		if test(one) {
			found = append(found, one.machine)
		}
	}
	return found
}

func (s scan) takesWrites(m *machine) bool {
	return slices.ContainsFunc(s.clusters, func(c writable) bool { return slices.Contains(c.machines, m) })
}

// isInService reports whether nothing is left to do on a machine.
func (s scan) isInService(m *machine) bool {
	return s.takesWrites(m) && s.of(m).runsAPIServer == m.hasAPIServer()
}

// mayTakeWrites reports whether a machine is a voter, and most voters of its cluster answer. Only then is a write
// worth waiting for.
func (s scan) mayTakeWrites(m *machine) bool {
	own := s.of(m)
	present := s.machines(func(other sight) bool { return other.cluster == own.cluster && own.listsVoter(other.machine) })
	return own.isVoter() && len(present) > own.voters()/2
}

func (s scan) String() string {
	var lines []string
	for _, one := range s.sights {
		var facts []string
		note := func(applies bool, text string) {
			if applies {
				facts = append(facts, text)
			}
		}
		note(one.isOff, "off")
		note(!one.wantsEtcd, "stopped")
		note(one.isDown() && !one.isOff, "crashes")
		note(one.answers(), fmt.Sprintf("cluster %s (members: %d, voters: %d)", one.cluster, len(one.members), one.voters()))
		note(one.answers() && !one.isVoter(), "no voter")
		note(s.takesWrites(one.machine), "takes writes")
		note(one.runsAPIServer, "API server")
		note(one.hasJob, "unfinished job")
		lines = append(lines, fmt.Sprintf("      = %s: %s", one.machine.name, strings.Join(facts, ", ")))
	}
	return strings.Join(lines, "\n")
}

// processes returns what the machine itself knows.
func (m *machine) processes() sight {
	m.mu.Lock()
	defer m.mu.Unlock()
	return sight{
		machine: m, isOff: m.off, wantsEtcd: m.wantsEtcd(), runsEtcd: m.etcd != nil && !m.hasEtcdEnded(), runsAPIServer: m.api != nil,
		hasJob: m.has(jobFile), crashes: m.crashes, startedAt: m.startedAt,
	}
}

// oracleMark lets the packets of the oracle pass a port that a test has closed.
const oracleMark = 1

func markForFirewall(_, _ string, socket syscall.RawConn) error {
	return socket.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_MARK, oracleMark) }) // only root closes ports
}

// look also asks the peer port, which answers without quorum.
func (o *oracle) look(m *machine) sight {
	s := m.processes()
	if !s.runsEtcd {
		return s
	}
	ctx, cancel := context.WithTimeout(o.t.Context(), 30*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+m.address+":2380/members", nil)
	must(o.t, err)
	cfg := o.tls.Clone()
	cfg.NextProtos = nil
	resp, err := (&http.Transport{TLSClientConfig: cfg, DisableKeepAlives: true, DialContext: (&net.Dialer{Control: markForFirewall}).DialContext}).RoundTrip(req)
	if err != nil {
		return s
	}
	defer resp.Body.Close()
	if json.NewDecoder(resp.Body).Decode(&s.members) == nil {
		s.cluster = resp.Header.Get("X-Etcd-Cluster-ID")
	}
	return s
}

func (o *oracle) lookAtAll() (s scan) {
	for _, m := range o.all {
		s.sights = append(s.sights, o.look(m))
	}
	return s
}

// scan waits until each etcd is stopped, answers or has crashed, and until each cluster that can take a write has
// taken one.
func (o *oracle) scan(step int) scan {
	began, patience := time.Now(), patience
	if o.mayNeverSettle {
		patience = 10 * time.Second
	}
	for try := 0; ; try++ {
		for _, m := range o.all {
			for !o.look(m).isSettled() && time.Since(began) < patience {
				time.Sleep(200 * time.Millisecond)
			}
		}
		s := o.lookAtAll()
		isComplete := o.findClusters(&s, fmt.Sprintf("%s%03d/%d/", probePrefix, step, try))
		// An etcd that has just started goes through the earlier member lists of its cluster.
		again := o.lookAtAll()
		again.clusters = s.clusters
		isSettled := !slices.ContainsFunc(again.sights, func(one sight) bool { return !one.isSettled() })
		if isComplete && isSettled && again.String() == s.String() {
			return s
		}
		if time.Since(began) > patience {
			o.t.Logf("the machines have not settled in step %d", step)
			return s
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// findClusters writes a key through one machine, and counts to its cluster each machine that returns the key. It
// repeats that with the other machines, and reports whether each one that should take writes does.
func (o *oracle) findClusters(s *scan, prefix string) (isComplete bool) {
	candidates := s.machines(func(one sight) bool { return s.mayTakeWrites(one.machine) })
	isComplete = true
	for _, m := range candidates {
		keys, err := o.keys(m, prefix)
		if err != nil {
			isComplete = false
			continue
		}
		if i := slices.IndexFunc(s.clusters, func(c writable) bool { return slices.Contains(keys, c.key) }); i >= 0 {
			s.clusters[i].machines = append(s.clusters[i].machines, m)
			continue
		}
		key := prefix + m.name
		if o.put(m, key) != nil {
			return false // the write may still arrive
		}
		s.clusters = append(s.clusters, writable{id: s.of(m).cluster, key: key, machines: []*machine{m}})
	}
	return isComplete
}

func (o *oracle) withClient(m *machine, use func(context.Context, *clientv3.Client) error) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + m.address + ":2379"}, TLS: o.tls, Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(o.t.Context(), 5*time.Second)
	defer cancel()
	return use(ctx, client)
}

func (o *oracle) put(m *machine, key string) error {
	return o.withClient(m, func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.Put(ctx, key, "")
		return err
	})
}

// keys makes a linearizable read.
func (o *oracle) keys(m *machine, prefix string) (keys []string, err error) {
	err = o.withClient(m, func(ctx context.Context, client *clientv3.Client) error {
		resp, err := client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		if err != nil {
			return err
		}
		for _, kv := range resp.Kvs {
			keys = append(keys, string(kv.Key))
		}
		return nil
	})
	return keys, err
}
