package node_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"sigs.k8s.io/yaml"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded/issuer"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/golden"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// The variables that tell the test binary what it is.
const (
	asProgram = "NODE_TEST_PROGRAM"
	dieAt     = "NODE_TEST_DIE_AT"
	dieOf     = "NODE_TEST_DIE_OF" // a signal other than SIGKILL
	inRig     = "NODE_TEST_ETCD"
)

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) == "" {
		process.HeedSignals()
		machinetest.Main(m)
	}
	env := cli.System()
	env.Err = deadly(os.Getenv(dieAt))
	os.Exit(commands.Main(context.Background(), append([]string{"etcdkit"}, os.Args[1:]...), env))
}

// deadly is a standard error that kills the process when it prints this text.
type deadly string

const killed = -1

func (d deadly) Write(p []byte) (int, error) {
	if d != "" && bytes.Contains(p, []byte(d)) {
		number, _ := strconv.Atoi(os.Getenv(dieOf))
		_ = syscall.Kill(os.Getpid(), cmp.Or(syscall.Signal(number), syscall.SIGKILL))
	}
	return os.Stderr.Write(p)
}

// A machine has its own address, /etc, /run and /var/lib, and a real etcd. The test plays its kubelet or its
// systemd, and its API server. "make test-nodes" has the real ones.
type machine struct {
	ca                  *issuer.CA
	t                   *testing.T
	name, address, root string
	systemd             bool

	mu    sync.Mutex
	etcd  *exec.Cmd
	ended chan struct{}
	api   *http.Server
	off   bool
	order []string // of the starts and stops

	habits    habits
	dueAt     time.Time // when etcd starts; zero while no start is planned
	startedAt time.Time
	crashes   int    // since the last stop or reboot
	lastLog   string // the path of the log of etcd's last run
}

// habits make the kubelet or systemd of a machine less convenient than it is by default.
type habits struct {
	startDelay time.Duration // between the order to start etcd and its start
	restarts   bool          // an etcd that has crashed starts again, after a pause that doubles
	keepsLogs  bool          // in /var/log/pods, as the kubelet does
	showsEtcd  bool          // its process is called etcd, which suits only a cluster of one machine
	onAPIStart func()        // is called when the API server has started, except at a boot
}

const (
	manifests = "/etc/kubernetes/manifests/"
	pki       = "/etc/kubernetes/pki/etcd/"
	variables = "/etc/default/etcd"
	etcdUnit  = "/etc/systemd/system/etcd.service"
	etcdLog   = "/etcd.log"
	jobFile   = "/var/lib/etcdkit-node/job.json"
	configMap = `/registry/configmaps/default/c {"apiVersion":"v1","kind":"ConfigMap"}`
	namespace = `/registry/namespaces/default {"apiVersion":"v1","kind":"Namespace","metadata":{"uid":"8f0a3f0e-7c3c-4b0e-9b53-3d0a8c1f2f11"}}`
)

// isolated runs the test again in a network without a route out, and reports whether this is that run.
func isolated(t *testing.T) bool { return isolatedWith(t, reference.Etcd37) }

func isolatedWith(t *testing.T, server reference.Program, flags ...string) bool {
	if enterIsolation(t) {
		return true
	}
	t.Parallel()
	runIsolated(t, server, flags...)
	return false
}

// enterIsolation prepares the namespaces of runIsolated, and reports whether this process is in them.
func enterIsolation(t *testing.T) bool {
	if os.Getenv(inRig) == "" {
		return false
	}
	must(t, exec.Command("ip", "link", "set", "lo", "up").Run())
	_ = syscall.Mount("proc", "/proc", "proc", 0, "") // where a container forbids it, discovery only reads more processes
	leaveTerminal(t)
	return true
}

// leaveTerminal keeps the commands of a test from asking the person who runs it. A new session for each command would
// do that too, but Linux would then give each one as much CPU time as all other tests together (see "autogroup" in sched(7)).
func leaveTerminal(t *testing.T) {
	terminal, err := os.Open("/dev/tty")
	if err != nil { // there is none
		return
	}
	defer terminal.Close()
	must(t, unix.IoctlSetInt(int(terminal.Fd()), unix.TIOCNOTTY, 0))
}

// skipInOutput finds the reason of a test that was skipped for lack of a program.
var skipInOutput = regexp.MustCompile(`(?s)\.go:\d+: (needs [^\n]*).*--- SKIP`)

// runIsolated runs the test again in namespaces of its own, with further flags of the test binary.
func runIsolated(t *testing.T, server reference.Program, flags ...string) {
	need.Networks(t)
	cmd := exec.CommandContext(t.Context(), self(t), "-test.v", "-test.timeout=20m", "-test.run", "^"+strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^")+"$")
	cmd.Args = append(cmd.Args, flags...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + t.TempDir(), inRig + "=" + reference.Path(t, server), golden.Variable + "=" + os.Getenv(golden.Variable)}
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		need.Granted(t, need.Namespaces, err)
	}
	t.Logf("%s", out)
	must(t, err)
	if skipped := skipInOutput.FindSubmatch(out); skipped != nil {
		t.Skipf("%s", skipped[1])
	}
}

func self(t *testing.T) string {
	path, err := os.Executable()
	must(t, err)
	return path
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func certificate(name string) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0), KeyUsage: x509.KeyUsageDigitalSignature,
	}
}

// newCluster starts machines with some keys of Kubernetes. As with kubeadm, the settings of the first one name only itself.
func newCluster(t *testing.T, size int, systemd bool, flags ...string) (all []*machine) {
	var ca issuer.CA
	authority, dir := certificate("ca"), t.TempDir()
	authority.IsCA, authority.BasicConstraintsValid, authority.KeyUsage = true, true, x509.KeyUsageCertSign
	must(t, ca.Issue(authority, dir+"/ca.crt", dir+"/ca.key"))
	caFile, err := os.ReadFile(dir + "/ca.crt")
	must(t, err)
	var members []string
	for i := range size {
		m := &machine{t: t, name: fmt.Sprint("cp", i+1), address: fmt.Sprint("10.0.0.", i+1), root: t.TempDir(), systemd: systemd, ca: &ca}
		m.write(pki+"ca.crt", string(caFile))
		cert := certificate(m.name)
		for last := range byte(max(size, 3)) { // the source of a connection is its target
			cert.IPAddresses = append(cert.IPAddresses, net.IP{10, 0, 0, last + 1})
		}
		must(t, ca.Issue(cert, m.root+pki+"server.crt", m.root+pki+"server.key"))
		all, members = append(all, m), append(members, m.name+"=https://"+m.address+":2380")
	}
	for _, m := range all {
		m.install(append(flags, "initial-cluster="+strings.Join(members, ",")))
		m.link("add")
		go m.supervise()
		t.Cleanup(m.showLogAfterFailure)
		t.Cleanup(m.powerOff)
	}
	all[0].await("put --yes " + namespace)
	all[0].want(0, "put --yes "+configMap)
	all[0].want(0, "put state first")
	for _, m := range all {
		m.await("get state", "first")
	}
	all[0].write(all[0].settings(), strings.Replace(all[0].read(all[0].settings()), strings.Join(members, ","), members[0], 1))
	return all
}

// systemctl records what is wanted, and refuses to start a unit with a drop-in. Like the real one, it returns from a
// stop only when the process has ended, which supervise reports.
const systemctl = `#!/bin/sh
case $1 in
stop) : >/run/stopped; : >/run/stopping; while [ -e /run/stopping ]; do sleep 0.1; done ;;
start) ! grep -qs Assert /etc/systemd/system/etcd.service.d/* && rm -f /run/stopped ;;
esac
`

func (m *machine) install(more []string) {
	client, peer := "https://"+m.address+":2379", "https://"+m.address+":2380"
	flags := append([]string{
		"name=" + m.name, "data-dir=/var/lib/etcd", "unsafe-no-fsync=true",
		"listen-client-urls=" + client, "advertise-client-urls=" + client, "listen-peer-urls=" + peer, "initial-advertise-peer-urls=" + peer,
	}, more...)
	for _, side := range []string{"", "peer-"} {
		flags = append(flags, side+"client-cert-auth=true", side+"trusted-ca-file="+pki+"ca.crt", side+"cert-file="+pki+"server.crt", side+"key-file="+pki+"server.key")
	}
	m.write("/run/bin/systemctl", systemctl)
	m.write("/var/lib/keep", "")
	if !m.systemd {
		m.write(manifests+"etcd.yaml", pod("etcd", flags...))
		m.write(manifests+"kube-apiserver.yaml", pod("kube-apiserver", "bind-address="+m.address, "etcd-servers="+client))
		return
	}
	text := ""
	for _, flag := range flags {
		name, value, _ := strings.Cut(flag, "=")
		text += "ETCD_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_")) + "=" + value + "\n"
	}
	m.write(variables, text)
	m.write("/etc/passwd", "root:x:0:0::/:\netcd:x:123:124::/:\n")
	m.write(etcdUnit, "[Service]\nUser=etcd\nEnvironmentFile=-/etc/default/%p\nExecStart=/usr/bin/etcd\n")
}

func pod(program string, flags ...string) string {
	return "spec:\n  containers:\n  - name: " + program + "\n    command:\n    - " + program + "\n    - --" + strings.Join(flags, "\n    - --") + "\n"
}

func (m *machine) settings() string {
	if m.systemd {
		return variables
	}
	return manifests + "etcd.yaml"
}

func (m *machine) write(name, text string) {
	must(m.t, os.MkdirAll(filepath.Dir(m.root+name), 0o755))
	draft := m.root + "/new-" + filepath.Base(name) // the imitated programs of the machine write other files meanwhile
	must(m.t, os.WriteFile(draft, []byte(text), 0o700))
	must(m.t, os.Rename(draft, m.root+name))
}

// read returns a file, or "".
func (m *machine) read(name string) string {
	raw, _ := os.ReadFile(m.root + name)
	return string(raw)
}

func (m *machine) glob(pattern string) []string {
	names, _ := filepath.Glob(m.root + pattern)
	return names
}

// link adds or deletes the address of the machine.
func (m *machine) link(verb string) {
	must(m.t, exec.Command("ip", "addr", verb, m.address+"/32", "dev", "lo").Run())
}

// command returns a process that sees the files of the machine.
func (m *machine) command(line ...string) *exec.Cmd {
	const enter = `for d in /var/lib /var/log /run /etc; do [ ! -d "$0$d" ] || mount -n --bind "$0$d" $d || exit; done; exec "$@"`
	cmd := exec.Command("sh", append([]string{"-c", enter, m.root}, line...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Setpgid: true}
	timeout := "1m"
	if strings.HasPrefix(m.t.Name(), "TestLong") { // these tests often wait for silent members
		timeout = "15s"
	}
	cmd.Env = []string{"PATH=/run/bin:" + os.Getenv("PATH"), "HOME=" + m.root, "TMPDIR=" + os.TempDir(), "ETCDCTL_COMMAND_TIMEOUT=" + timeout, "ETCDCTL_DIAL_TIMEOUT=" + timeout}
	cmd.Env = append(cmd.Env, "GOMAXPROCS=1", "GOGC=400") // many machines share few cores
	return cmd
}

func (m *machine) supervise() {
	for ; m.t.Context().Err() == nil; time.Sleep(100 * time.Millisecond) {
		m.mu.Lock()
		hadAPIServer := m.api != nil
		isStopping := m.has("/run/stopping")
		m.reconcile()
		if isStopping {
			_ = os.Remove(m.root + "/run/stopping")
		}
		if started := !hadAPIServer && m.api != nil; started && m.habits.onAPIStart != nil {
			m.habits.onAPIStart()
		}
		m.mu.Unlock()
	}
}

func (m *machine) has(name string) bool {
	_, err := os.Stat(m.root + name)
	return err == nil
}

// wantsEtcd reports whether the kubelet or systemd is told to run etcd.
func (m *machine) wantsEtcd() bool {
	if m.systemd {
		return m.has(etcdUnit) && !m.has("/run/stopped")
	}
	return m.has(m.settings())
}

// unitText returns etcd.service, followed by its drop-ins.
func (m *machine) unitText() string {
	text := m.read(etcdUnit)
	for _, file := range m.glob(etcdUnit + ".d/*.conf") {
		text += "\n" + m.read(strings.TrimPrefix(file, m.root))
	}
	return text
}

// isHeldStopped reports whether a boot would leave etcd stopped.
func (m *machine) isHeldStopped() bool {
	if m.systemd {
		return strings.Contains(m.unitText(), "Assert")
	}
	return !m.wantsEtcd()
}

// etcdCommand returns the process that the settings describe, or nil if the manifest has just been moved away.
func (m *machine) etcdCommand() *exec.Cmd {
	must(m.t, os.MkdirAll(m.root+"/bin", 0o700))
	server := m.root + "/bin/server" // discovery on the other machines would find a process called etcd
	if m.habits.showsEtcd {
		server = m.root + "/bin/etcd"
	}
	_ = os.Symlink(os.Getenv(inRig), server)
	cmd := m.command(server)
	text := m.read(m.settings())
	if m.systemd {
		for line := range strings.Lines(m.unitText()) {
			if assignments, ok := strings.CutPrefix(line, "Environment="); ok {
				cmd.Env = append(cmd.Env, strings.Fields(strings.ReplaceAll(assignments, `"`, ""))...)
			}
		}
		cmd.Env = append(cmd.Env, strings.Fields(text)...)
		return cmd
	}
	if text == "" {
		return nil
	}
	var manifest struct {
		Spec struct{ Containers []struct{ Command []string } }
	}
	must(m.t, yaml.Unmarshal([]byte(text), &manifest))
	cmd.Args = append(cmd.Args, manifest.Spec.Containers[0].Command[1:]...)
	return cmd
}

func (m *machine) startEtcd() {
	cmd := m.etcdCommand()
	if cmd == nil {
		return
	}
	messages, err := os.Create(m.root + etcdLog)
	must(m.t, err)
	defer messages.Close()
	cmd.Stderr, m.lastLog = messages, messages.Name()
	if m.habits.keepsLogs {
		podLog := m.newPodLog()
		cmd.Stderr, m.lastLog = podLog, podLog.file.Name()
	}
	must(m.t, cmd.Start())
	ended := make(chan struct{})
	go func() { _ = cmd.Wait(); close(ended) }()
	m.etcd, m.ended, m.order = cmd, ended, append(m.order, "+etcd")
	m.startedAt = time.Now()
}

// showLogAfterFailure shows how the last run of etcd has ended.
func (m *machine) showLogAfterFailure() {
	if m.t.Failed() {
		raw, _ := os.ReadFile(m.lastLog) // a reset has deleted it
		m.t.Logf("the log of etcd on %s ends with:\n%s", m.name, process.Tail(string(raw)))
	}
}

func (m *machine) hasEtcdEnded() bool {
	select {
	case <-m.ended:
		return true
	default:
		return false
	}
}

// reconcileEtcd starts and stops etcd. Without habits.restarts, an etcd that crashes stays down until its next start.
func (m *machine) reconcileEtcd() {
	switch {
	case m.off || !m.wantsEtcd():
		if m.etcd != nil {
			_ = m.etcd.Process.Signal(syscall.SIGTERM)
			<-m.ended
			m.etcd, m.order = nil, append(m.order, "-etcd")
		}
		m.dueAt = time.Time{}
		m.crashes = 0
	case m.etcd == nil:
		if m.dueAt.IsZero() {
			m.dueAt = time.Now().Add(m.habits.startDelay)
		}
		if !time.Now().Before(m.dueAt) {
			m.startEtcd()
		}
	case m.habits.restarts && m.hasEtcdEnded():
		m.etcd = nil
		m.dueAt = time.Now().Add(time.Second << min(m.crashes, 4))
		m.crashes++
	}
}

// reconcile starts and stops both programs.
func (m *machine) reconcile() {
	if !m.off && !m.kubeletRuns() {
		return
	}
	m.reconcileEtcd()
	switch wanted := !m.off && m.has(manifests+"kube-apiserver.yaml"); {
	case !wanted && m.api != nil:
		_ = m.api.Close()
		m.api, m.order = nil, append(m.order, "-api")
	case wanted && m.api == nil:
		api := &http.Server{Addr: m.address + ":6443", Handler: http.HandlerFunc(m.readyz), ErrorLog: log.New(io.Discard, "", 0)}
		go func() { _ = api.ListenAndServeTLS(m.root+pki+"server.crt", m.root+pki+"server.key") }()
		m.api, m.order = api, append(m.order, "+api")
	}
}

// unready is a file that keeps the API server from becoming ready.
const unready = "/run/unready"

func (m *machine) readyz(w http.ResponseWriter, r *http.Request) {
	if m.glob(unready) != nil {
		w.WriteHeader(http.StatusInternalServerError)
	}
	m.reportKeys(w, r)
}

// events returns the starts and stops since the last call.
func (m *machine) events() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer func() { m.order = nil }()
	return strings.Join(m.order, " ")
}

func (m *machine) powerOff() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.etcd != nil {
		_ = m.etcd.Process.Kill()
	}
	m.off = true
	m.reconcile()
}

func (m *machine) reboot() {
	m.powerOff()
	m.mu.Lock()
	defer m.mu.Unlock()
	_ = os.Remove(m.root + "/run/stopped")
	if m.systemd && m.isHeldStopped() {
		m.write("/run/stopped", "")
	}
	m.off = false
	m.reconcile()
}

// run runs a command line of etcdkit, and returns its output with single spaces.
func (m *machine) run(line string, environ ...string) (code int, stdout, both string) {
	cmd := m.command(append([]string{self(m.t)}, strings.Fields(line)...)...)
	var out, errs strings.Builder
	cmd.Env, cmd.Stdout, cmd.Stderr = append(append(cmd.Env, asProgram+"=1"), environ...), &out, &errs
	_ = cmd.Run()
	m.t.Logf("%s# etcdkit %.200s\n%s%s", m.name, line, &errs, &out)
	return cmd.ProcessState.ExitCode(), out.String(), strings.Join(strings.Fields(out.String()+" "+errs.String()), " ")
}

// hasAll reports whether out contains the texts, except those that begin with "!".
func hasAll(out string, texts []string) bool {
	for _, text := range texts {
		if absent, negated := strings.CutPrefix(text, "!"); strings.Contains(out, absent) == negated {
			return false
		}
	}
	return true
}

func (m *machine) want(code int, line string, texts ...string) (stdout string) {
	m.t.Helper()
	got, stdout, out := m.run(line)
	if got != code || !hasAll(out, texts) {
		m.t.Fatalf("%s: exit %d, want %d and %q", line, got, code, texts)
	}
	return stdout
}

// refuses also checks that the command has stopped and started nothing.
func (m *machine) refuses(line string, texts ...string) {
	m.t.Helper()
	m.events()
	m.want(5, line, append(texts, "![1/")...)
	if events := m.events(); events != "" {
		m.t.Fatalf("%s was refused after %s", line, events)
	}
}

func (m *machine) await(line string, texts ...string) {
	m.t.Helper()
	etcdtest.Until(m.t, line, func(context.Context) bool {
		code, _, out := m.run(line)
		return code == 0 && hasAll(out, texts)
	})
}

type result struct {
	ClusterID string
	Revision  int64
	Steps     []struct{ Action string }
	WayBack   []string
}

func (m *machine) result(line string) (r result) {
	m.t.Helper()
	must(m.t, json.Unmarshal([]byte(m.want(0, line+" -o json")), &r))
	return r
}

// interrupt kills a command before a step, which counts from 1.
func (m *machine) interrupt(line string, step int) {
	m.t.Helper()
	if code, _, _ := m.run(line, fmt.Sprintf("%s=[%d/", dieAt, step)); code != killed {
		m.t.Fatalf("%s: exit %d before step %d", line, code, step)
	}
}

// forgetLastStep leaves the record of a process that has died between a step and its note.
func (m *machine) forgetLastStep() {
	var job map[string]json.RawMessage
	var done []string
	must(m.t, json.Unmarshal([]byte(m.read(jobFile)), &job))
	must(m.t, json.Unmarshal(job["done"], &done))
	job["done"], _ = json.Marshal(done[:max(0, len(done)-1)])
	raw, _ := json.Marshal(job)
	m.write(jobFile, string(raw))
}
