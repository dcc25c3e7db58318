package secrets_test

import (
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded/issuer"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/secrets"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

const installed = "/etc/kubernetes/encryption/config.yaml"

// controlPlaneNode has the files of kubeadm, a real etcd, and the traces of an API server.
type controlPlaneNode struct {
	t                *testing.T
	root             machine.Root
	programs, output string // output is all that its commands have printed
}

func newControlPlaneNode(t *testing.T, c *embedded.Cluster) *controlPlaneNode {
	n := &controlPlaneNode{t: t, root: machinetest.New(t), programs: t.TempDir()}
	self, err := os.Executable()
	n.must(err)
	n.must(os.Symlink(self, n.programs+"/etcdkit"))
	for _, dir := range []string{"/root", "/etc/kubernetes/pki/etcd", "/proc/7/ns", "/proc/self/ns"} {
		n.must(os.MkdirAll(n.root.Path(dir), 0o700))
	}
	for _, name := range []string{"ca", "healthcheck-client"} {
		file := n.root.Path("/etc/kubernetes/pki/etcd/" + name)
		n.must(new(issuer.CA).Issue(&x509.Certificate{NotAfter: time.Now().Add(time.Hour)}, file+".crt", file+".key"))
	}
	n.must(os.Symlink("net:[1]", n.root.Path("/proc/7/ns/net")))
	n.must(os.Symlink("net:[1]", n.root.Path("/proc/self/ns/net")))
	machinetest.Share(t, n.root, c.Members[0].DataDir())
	n.writePod("etcd", "--listen-client-urls="+c.Endpoints()[0], "--advertise-client-urls="+c.Endpoints()[0], "--data-dir="+c.Members[0].DataDir())
	n.writePod("kube-apiserver", "--etcd-servers="+c.Endpoints()[0])
	return n
}

func (n *controlPlaneNode) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *controlPlaneNode) write(name, text string) {
	n.must(os.MkdirAll(filepath.Dir(n.root.Path(name)), 0o700))
	n.must(os.WriteFile(n.root.Path(name), []byte(text), 0o600))
}

func (n *controlPlaneNode) read(name string) string {
	text, _ := os.ReadFile(n.root.Path(name))
	return string(text)
}

func (n *controlPlaneNode) writePod(line ...string) {
	n.write("/etc/kubernetes/manifests/"+line[0]+".yaml", "spec:\n  containers:\n  - name: "+line[0]+"\n    command:\n    - "+strings.Join(line, "\n    - ")+"\n")
}

// restart makes the API server younger than its configuration, and older than any later change.
func (n *controlPlaneNode) restart(endpoint string) {
	line := []string{"kube-apiserver", "--etcd-servers=" + endpoint, "--encryption-provider-config=" + installed}
	n.writePod(line...)
	n.must(os.Chtimes(n.root.Path(installed), time.Time{}, time.Now().Add(-2*time.Hour)))
	n.write("/proc/stat", fmt.Sprintln("btime", time.Now().Add(-time.Hour).Unix()))
	for name, text := range map[string]string{
		"comm": line[0] + "\n", "status": "Name:\tx\nUid:\t0\t0\n", "cmdline": strings.Join(line, "\x00") + "\x00", "stat": strings.Repeat("0 ", 30),
	} {
		n.write("/proc/7/"+name, text)
	}
}

// sh runs a command in a shell. ssh and scp reach the directories that NODE and HOST name.
func (n *controlPlaneNode) sh(code int, command string, environ ...string) string {
	n.t.Helper()
	const remote = `ssh() { sh -c "$(echo "$2" | sed "s|$HERE|$NODE|g")"; }; scp() { cp "$1" "$2" "$HOST/${3#HOST:}"; }; `
	here := strings.NewReplacer(" /root/", " "+n.root.Path("/root")+"/", " /etc/", " "+n.root.Path("/etc")+"/")
	cmd := exec.CommandContext(n.t.Context(), "sh", "-c", remote+here.Replace(command))
	cmd.Env = slices.Concat(clitest.Environ(n.t, nil), machinetest.Environ(n.root), environ,
		[]string{"HERE=" + n.root.Path("/etc"), "PATH=" + n.programs + ":" + os.Getenv("PATH")})
	out, err := cmd.CombinedOutput()
	n.output += string(out)
	if got := cmd.ProcessState.ExitCode(); got != code {
		n.t.Fatalf("%s: %v, want exit code %d\n%s", command, err, code, out)
	}
	return string(out)
}

// wantCommands returns the commands that a scan has printed, which must begin with these texts.
func wantCommands(t *testing.T, out string, beginnings ...string) (commands []string) {
	t.Helper()
	for _, found := range regexp.MustCompile(`(?m)^ {7}(\S.*)$`).FindAllStringSubmatch(out, -1) {
		commands = append(commands, found[1])
	}
	if !slices.EqualFunc(commands, beginnings, strings.HasPrefix) {
		t.Fatalf("want the commands %q in:\n%s", beginnings, out)
	}
	return commands
}

// wantSettings pastes the printed YAML into the ConfigMap of kubeadm, as an editor shows it.
func wantSettings(t *testing.T, out string) {
	t.Helper()
	_, block, _ := strings.Cut(out, "kubeadm-config\n\n")
	block, _, _ = strings.Cut(block, "\n\n")
	var configMap map[string]map[string]string
	var got map[string]any
	if err := yaml.Unmarshal([]byte("data:\n  config: |\n    apiServer:\n      certSANs:\n      - a\n"+block+"\n    dns: {}\n"), &configMap); err != nil {
		t.Fatal(err)
	}
	const want = "map[apiServer:map[certSANs:[a] extraArgs:[map[name:encryption-provider-config value:" + installed + "]] " +
		"extraVolumes:[map[hostPath:/etc/kubernetes/encryption mountPath:/etc/kubernetes/encryption name:encryption readOnly:true]]] dns:map[]]"
	if err := yaml.Unmarshal([]byte(configMap["data"]["config"]), &got); err != nil || fmt.Sprint(got) != want {
		t.Errorf("%v: got %v from:\n%s", err, got, block)
	}
}

// The test takes the place of kubectl, kubeadm and the API servers. All other commands run in a shell, as they are printed.
func TestTheStepsThatEncryptHaveABeginningAndAnEnd(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, embedded.Options{Members: 1})
	endpoint, outside := c.Endpoints()[0], t.TempDir()
	s := &clitest.Session{T: t, Endpoint: endpoint, Client: etcdtest.Client(t, endpoint)}
	one, two := newControlPlaneNode(t, c), newControlPlaneNode(t, c)
	one.write("/etc/etcdkit/config.yaml", "repositories: {main: {url: '"+t.TempDir()+"/'}}")
	config := "ETCDKIT_CONFIG=" + one.root.Path("/etc/etcdkit/config.yaml")
	s.Put("/registry/secrets/shop/db", `{"apiVersion":"v1","kind":"Secret"}`)

	const scan = "etcdkit secrets scan"
	all := []string{
		"(umask 077; set -C; { printf", "(umask 077; set -C; mkdir", "scp ", "ssh NODE", "kubectl -n kube-system edit", "kubeadm upgrade",
		scan + " -o wide", "sed ", "etcdkit node restart", scan + " -o wide", "kubectl get secrets", scan + " /", "grep ",
	}
	out := one.sh(3, scan)
	wantSettings(t, out)
	steps := wantCommands(t, out, all...)
	write, install, store, distribute, check, useKey, remove := steps[0], steps[1], steps[2], steps[3], steps[6], steps[7], steps[12]

	one.sh(2, install) // too early, and leaves no empty file in the way
	one.sh(0, write)
	first := one.read(secrets.WorkingCopy)
	key := regexp.MustCompile(`secret: (.{44})\}`).FindStringSubmatch(first)[1]
	wantCommands(t, one.sh(3, scan), all[1:]...)
	one.sh(2, write)
	one.sh(2, remove) // the working copy is the only one
	one.sh(0, install)
	wantCommands(t, one.sh(3, scan), all[2:]...)
	one.sh(0, store, "HOST="+outside)
	one.sh(0, distribute, "NODE="+two.root.Path("/etc"))
	one.sh(2, distribute, "NODE="+two.root.Path("/etc"))
	wantCommands(t, two.sh(3, scan), all[2:12]...) // no second key
	stored, _ := filepath.Glob(outside + "/*")
	for _, file := range []string{one.root.Path(secrets.WorkingCopy), one.root.Path(installed), two.root.Path(installed), stored[0]} {
		info, err := os.Stat(file)
		one.must(err)
		if text, _ := os.ReadFile(file); string(text) != first || info.Mode() != 0o600 {
			t.Errorf("%s has another content, or the mode %v", file, info.Mode())
		}
	}

	checksum := func(n *controlPlaneNode) string { return regexp.MustCompile(`(?m)^\w{64}`).FindString(n.sh(0, check)) }
	one.restart(endpoint)
	wantCommands(t, one.sh(3, scan), slices.Concat([]string{"scp "}, all[6:])...)
	two.sh(1, check) // its API server has not started with the file
	two.restart(endpoint)
	if checksum(one) != checksum(two) {
		t.Error("the checksums of the same file differ")
	}
	one.sh(0, useKey)
	one.sh(1, check)
	one.restart(endpoint)
	wantCommands(t, one.sh(3, scan), scan+" -o wide", "kubectl get secrets", scan+" /", "scp ", "grep ")
	if checksum(one) == checksum(two) {
		t.Error("the check misses an API server that still writes clear text")
	}
	two.sh(0, useKey)
	two.restart(endpoint)

	s.Put("/registry/secrets/shop/db", sealedWith(key))
	scanFiles := wantCommands(t, one.sh(0, scan), scan+" /", "scp ", "grep ")[0]
	one.sh(0, "etcdkit snapshot save @main", config) // also commits the database
	const before, after = "/etc/kubernetes/tmp/kubeadm-backup-etcd-2026-01-02-03-04-05", "/etc/kubernetes/tmp/kubeadm-backup-etcd-2026-02-02-03-04-05"
	one.must(os.CopyFS(one.root.Path(before+"/etcd"), os.DirFS(c.Members[0].DataDir())))
	one.must(os.MkdirAll(one.root.Path(after), 0o700))
	one.must(os.Symlink(c.Members[0].DataDir(), one.root.Path(after+"/etcd"))) // the copy of a link is a link
	withCopy := wantCommands(t, one.sh(3, scanFiles), "etcdkit defrag-all", scanFiles, "etcdkit snapshot save", "etcdkit snapshot prune", "scp ", "grep ", "rm -r "+before)
	one.sh(0, withCopy[6])
	if one.read(before+"/etcd/member/snap/db") != "" || strings.Contains(withCopy[6], after) {
		t.Errorf("%s leaves the copy, or deletes more", withCopy[6])
	}
	one.sh(0, wantCommands(t, one.sh(3, scanFiles), "etcdkit defrag-all", scanFiles, "etcdkit snapshot save", "etcdkit snapshot prune", "scp ", "grep ")[0]+" --yes")
	out = one.sh(3, scanFiles, config)
	if strings.Contains(out, "done: ") || !strings.Contains(out, "the WAL only has to age out") {
		t.Errorf("with a working copy:\n%s", out)
	}
	steps = wantCommands(t, out, "etcdkit snapshot save @main", "etcdkit snapshot prune @main", "scp ", "grep ")

	one.write(secrets.WorkingCopy, strings.Replace(first, key, strings.Repeat("A", 43)+"=", 1))
	one.sh(1, remove) // it has another key
	wantCommands(t, one.sh(0, scan), scan+" /", "scp -p "+secrets.WorkingCopy)
	one.write(secrets.WorkingCopy, first)

	for _, step := range steps {
		one.sh(0, step, config, "HOST="+outside)
	}
	if one.read(secrets.WorkingCopy) != "" || !strings.Contains(one.read(installed), key) {
		t.Error("the working copy is left, or the node has lost the key")
	}
	for command, want := range map[string]string{
		scan: "done: nothing is left to do for the current objects", scanFiles + " --fail-on unknown": "done: nothing is left to do on this member, if you have changed",
	} {
		if out := one.sh(0, command); !strings.Contains(out, want) || strings.Contains(out, "next steps") {
			t.Errorf("want %q and no steps:\n%s", want, out)
		}
	}
	out = one.sh(3, scanFiles)
	if !strings.Contains(out, "PENDING: only the WAL still has 1 copy") || !strings.Contains(out, "done: ") || strings.Contains(out, "BAD") || strings.Contains(out, "error:") {
		t.Errorf("the last scan contradicts itself:\n%s", out)
	}
	if strings.Contains(one.output+two.output, key) {
		t.Error("a command has shown the key")
	}
}
