package etcdtest

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// ServerOptions describes a cluster of upstream's etcd as processes. The zero
// value is one member of the newest version over plain HTTP.
type ServerOptions struct {
	Program reference.Program // "" means reference.Etcd37
	Members int               // 0 means 1
	// Grows says that others will join a single member. It then has the timers of several members.
	Grows bool
	// Elections gives several members etcd's default timers, as [Elections] does. Without it, they are calm.
	Elections bool

	CA          *certs.CA // if set, clients are served over TLS
	ClientCerts bool      // and must show a certificate of CA
	PeerTLS     bool      // and so do the members with each other

	Flags     []string // added to every member's command line
	Advertise []string // client URL of each member, in the place of where it listens
	// WALBeside puts every log into a folder beside the data directory.
	WALBeside bool
	Fsync     bool // off, data is lost with the machine, not with the process
	// PeerProxies puts a proxy before each member's peer port, which CutPeers
	// needs. It does not go together with PeerTLS.
	PeerProxies bool
	// PeerDelay is how long the proxies delay each message of raft.
	PeerDelay time.Duration
}

// staysAlone reports whether the only election is the one at the start. Short timers then save most
// of a second, while in a larger cluster they would cause elections on a busy machine.
func (o ServerOptions) staysAlone() bool { return o.Members <= 1 && !o.Grows }

// Servers is a cluster of processes that ends with the test.
type Servers struct {
	Members []*Server

	opts  ServerOptions
	dir   string
	probe *http.Client
	peers *peerNetwork
}

// Server is one member: a process that can be killed, paused and started
// again on the same ports and data directory.
type Server struct {
	Name     string
	Endpoint string // client URL
	PeerURL  string
	DataDir  string // does not exist before the first start
	WALDir   string // "" where the log is in the data directory

	t       testing.TB
	cluster *Servers
	path    string
	args    []string
	logFile string
	listen  string     // peer URL at which the process listens
	proxy   *peerProxy // at PeerURL, nil without PeerProxies

	process *process.Process // nil while not running
}

// StartServers starts a new cluster and waits until every member serves.
func StartServers(t testing.TB, opts ServerOptions) *Servers {
	t.Helper()
	s := NewServers(t, opts)
	s.Start()
	return s
}

// NewServers describes a cluster that is not running yet, so that its data
// directories can be filled first, by a restore for example.
func NewServers(t testing.TB, opts ServerOptions) *Servers {
	t.Helper()
	if opts.Program == "" {
		opts.Program = reference.Etcd37
	}
	s := &Servers{opts: opts, dir: t.TempDir(), probe: probe(t, opts.CA), peers: newPeerNetwork()}
	for range max(opts.Members, 1) {
		s.Members = append(s.Members, s.describe(t))
	}
	for _, m := range s.Members {
		m.args = s.argsOf(t, m)
	}
	return s
}

// Join describes one more member, which is not running yet. It starts once it
// was added to the cluster with its PeerURL.
func (s *Servers) Join(t testing.TB) *Server {
	t.Helper()
	if s.opts.staysAlone() {
		t.Fatal("a single member that others join needs ServerOptions.Grows")
	}
	m := s.describe(t)
	s.Members = append(s.Members, m)
	m.args = append(s.argsOf(t, m), "--initial-cluster-state", "existing")
	return m
}

// describe returns the next member, which has no command line yet.
func (s *Servers) describe(t testing.TB) *Server {
	t.Helper()
	name := fmt.Sprintf("m%d", len(s.Members)+1)
	m := &Server{
		Name:     name,
		Endpoint: scheme(s.opts.CA != nil) + porttest.Reserve(t),
		PeerURL:  scheme(s.opts.PeerTLS) + porttest.Reserve(t),
		DataDir:  filepath.Join(s.dir, name+".etcd"),
		t:        t, cluster: s, path: reference.Path(t, s.opts.Program), logFile: filepath.Join(s.dir, name+".log"),
	}
	m.listen = m.PeerURL
	if s.opts.PeerProxies {
		m.proxy, m.PeerURL = s.peers.listen(t, m.listen, s.opts.PeerDelay)
	}
	if s.opts.WALBeside {
		m.WALDir = filepath.Join(s.dir, name+".wal")
	}
	return m
}

// InitialCluster returns the members as --initial-cluster wants them.
func (s *Servers) InitialCluster() string {
	var all []string
	for _, m := range s.Members {
		all = append(all, m.Name+"="+m.PeerURL)
	}
	return strings.Join(all, ",")
}

// Endpoints returns the client URL of every member, in member order.
func (s *Servers) Endpoints() []string {
	var all []string
	for _, m := range s.Members {
		all = append(all, m.Endpoint)
	}
	return all
}

// Start starts all members side by side and waits until each serves
// linearizable reads and knows the version of the cluster.
func (s *Servers) Start() {
	for _, m := range s.Members {
		m.startProcess()
	}
	for _, m := range s.Members {
		m.t.Helper()
		// A restored or full cluster may have an alarm raised: that is the
		// test's business.
		m.await("/health?exclude=NOSPACE&exclude=CORRUPT")
		m.awaitClusterVersion()
	}
}

// Start starts the member and waits until it answers clients. It may lack a
// quorum then.
func (m *Server) Start() {
	m.t.Helper()
	m.startProcess()
	m.await("/version")
}

// Advertise sets the client URL that the member advertises from its next start on, such as that of a proxy before it.
func (m *Server) Advertise(url string) { m.args = append(m.args, "--advertise-client-urls", url) }

// Launch starts the member without waiting, because a member that its cluster refuses never answers.
func (m *Server) Launch() {
	m.t.Helper()
	m.startProcess()
}

// Kill ends the process at once, as a power cut would.
func (m *Server) Kill() {
	m.t.Helper()
	m.running().Kill()
	m.process = nil
}

// Stop asks the process to end, and waits until it has.
func (m *Server) Stop() {
	m.t.Helper()
	m.running().Stop()
	m.process = nil
}

// Pause halts the process without ending it: its connections stay open, and
// nothing is answered any more.
func (m *Server) Pause() {
	m.t.Helper()
	m.running().Pause()
}

// Resume resumes a paused process.
func (m *Server) Resume() {
	m.t.Helper()
	m.running().Resume()
}

// Log returns what the running member has logged, in earlier runs too.
func (m *Server) Log() string {
	m.t.Helper()
	return m.running().Log()
}

// PID returns the ID of the running process.
func (m *Server) PID() int {
	m.t.Helper()
	return m.running().PID()
}

// Running reports whether the member was started and not ended by the test.
func (m *Server) Running() bool { return m.process != nil }

func (m *Server) running() *process.Process {
	m.t.Helper()
	if m.process == nil {
		m.t.Fatalf("member %s is not running", m.Name)
	}
	return m.process
}

func (m *Server) startProcess() {
	m.t.Helper()
	if m.process != nil {
		m.t.Fatalf("start member %s: already running", m.Name)
	}
	m.process = process.Start(m.t, process.Command{Path: m.path, Args: m.args, Env: cleanEnv(), Log: m.logFile})
}

// cleanEnv is the environment without what etcd would take for its flags.
func cleanEnv() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "ETCD_") })
}

// await polls the path until it answers 200.
func (m *Server) await(path string) {
	m.t.Helper()
	m.process.Await(func(ctx context.Context) bool {
		_, ok := m.Get(ctx, path)
		return ok
	})
}

// awaitClusterVersion waits for a decision that can come four seconds after the first election. Until then, a
// member that joins ends with "incompatible with current running cluster".
func (m *Server) awaitClusterVersion() {
	m.t.Helper()
	m.process.Await(func(ctx context.Context) bool {
		versions, _ := m.Get(ctx, "/version")
		return strings.Contains(versions, `"etcdcluster":"3.`)
	})
}

// Get returns the body of a response, and whether its status is 200.
func (m *Server) Get(ctx context.Context, path string) (body string, ok bool) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, m.Endpoint+path, nil)
	if err != nil {
		m.t.Fatal(err)
	}
	resp, err := m.cluster.probe.Do(req)
	if err != nil {
		return "", false
	}
	defer resp.Body.Close()
	raw, _ := io.ReadAll(resp.Body)
	return string(raw), resp.StatusCode == http.StatusOK
}

func (s *Servers) argsOf(t testing.TB, m *Server) []string {
	t.Helper()
	args := []string{
		"--name", m.Name, "--data-dir", m.DataDir,
		"--listen-client-urls", m.Endpoint, "--advertise-client-urls", m.Endpoint,
		"--listen-peer-urls", m.listen, "--initial-advertise-peer-urls", m.PeerURL,
		"--initial-cluster", s.InitialCluster(), "--initial-cluster-token", filepath.Dir(m.DataDir),
		"--log-level", "warn", "--bcrypt-cost", strconv.Itoa(bcrypt.MinCost),
	}
	if i := slices.Index(s.Members, m); i < len(s.opts.Advertise) {
		args = append(args, "--advertise-client-urls", s.opts.Advertise[i])
	}
	switch { // the flags of the test come later, and win
	case s.opts.staysAlone():
		args = append(args, "--heartbeat-interval=10", "--election-timeout=100")
	case !s.opts.Elections:
		args = append(args, fmt.Sprint("--heartbeat-interval=", calmHeartbeat), fmt.Sprint("--election-timeout=", calmElection))
	}
	if m.WALDir != "" {
		args = append(args, "--wal-dir", m.WALDir)
	}
	if !s.opts.Fsync {
		args = append(args, "--unsafe-no-fsync")
	}
	if s.opts.CA != nil {
		pair := s.opts.CA.Server(t)
		args = append(args, "--cert-file", pair.CertFile, "--key-file", pair.KeyFile)
		if s.opts.ClientCerts {
			args = append(args, "--trusted-ca-file", s.opts.CA.File, "--client-cert-auth")
		}
		if s.opts.PeerTLS {
			args = append(args, "--peer-cert-file", pair.CertFile, "--peer-key-file", pair.KeyFile,
				"--peer-trusted-ca-file", s.opts.CA.File, "--peer-client-cert-auth")
		}
	}
	return append(args, s.opts.Flags...)
}

func scheme(secure bool) string {
	if secure {
		return "https://"
	}
	return "http://"
}

func probe(t testing.TB, ca *certs.CA) *http.Client {
	t.Helper()
	var cfg *tls.Config
	if ca != nil {
		cfg = ca.ClientConfig(t, ca.Client(t, "probe"))
	}
	return &http.Client{
		Timeout:   time.Minute,
		Transport: &http.Transport{TLSClientConfig: cfg, DisableKeepAlives: true},
	}
}
