package manual_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// site is where the journey takes place: machines that are folders side by side, and the CA of their cluster.
type site struct {
	t       *testing.T
	dir     string
	program string
	ca      *certs.CA
	words   []string // what the reader puts in place of the examples of the guides, in pairs
}

// machine is a folder that stands for the root folder of a host.
type machine struct {
	*site
	name, root   string
	client, peer string           // URLs of its member
	etcd         *process.Process // nil while its manifest is missing
}

// etcdkitScript stands for etcdkit. The paths that discovery finds are not those of the test, so it sets variables instead.
const etcdkitScript = `#!/bin/sh
pki=%[1]s/etc/kubernetes/pki/etcd
[ -e $pki/healthcheck-client.key ] && export ETCDKIT_ENDPOINTS=%[2]s ETCDKIT_CACERT=$pki/ca.crt ETCDKIT_CERT=$pki/healthcheck-client.crt ETCDKIT_KEY=$pki/healthcheck-client.key
export AWS_EC2_METADATA_DISABLED=true ETCDKIT_COMMAND_TIMEOUT=%[3]s %[4]s=%[1]s
[ "$1 $2" = "job run" ] || exec %[5]s "$@"
# A job ignores the variables of its caller, so its file has them while it runs.
own='^ETCDKIT_(ENDPOINTS|CACERT|CERT|KEY)=' file=%[1]s/etc/etcdkit/backup.env
env | grep -E "$own" >>$file
trap 'sed -i -E "/$own/d" $file' EXIT
%[5]s "$@"
`

// scpScript stands for scp -rp FROM TO/etc/. It adapts the paths in the copy to the root folder of the other machine.
const scpScript = `#!/bin/sh -e
at() { echo "$1" | sed 's|^root@\([a-z0-9]*\):|%[1]s/\1|'; }
to=$(at "$3")
cp -pR "$(at "$2")" "$to"
sed -i "s|%[1]s/[a-z0-9]*/etc/|$to|" "$to"etcdkit/*
`

// sshScript stands for ssh root@HOST COMMAND /etc/NAME.
const sshScript = `#!/bin/sh
exec "$2" "%s/${1#root@}/etc/${3##*/}"
`

// newMachine returns a machine with etcdkit, cron and an empty home folder.
func (s *site) newMachine(name string) *machine {
	m := &machine{site: s, name: name, root: filepath.Join(s.dir, name), client: "https://" + porttest.Reserve(s.t), peer: "https://" + porttest.Reserve(s.t)}
	m.write("/usr/local/bin/etcdkit", fmt.Sprintf(etcdkitScript, m.root, m.client, clitest.Patience, machinetest.Variable, s.program), 0o700)
	m.write("/usr/local/bin/scp", fmt.Sprintf(scpScript, s.dir), 0o700)
	m.write("/usr/local/bin/ssh", fmt.Sprintf(sshScript, s.dir), 0o700)
	m.write("/usr/sbin/cron", "", 0o700)
	m.write("/etc/cron.d/.placeholder", "", 0o644)
	m.write("/etc/hostname", name, 0o644)
	m.write("/root/.profile", "", 0o644)
	return m
}

func (m *machine) write(name, content string, mode os.FileMode) {
	m.t.Helper()
	if err := os.MkdirAll(filepath.Dir(m.root+name), 0o755); err != nil {
		m.t.Fatal(err)
	}
	if err := os.WriteFile(m.root+name, []byte(content), mode); err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) read(name string) string { return readFile(m.t, m.root+name) }

func readFile(t *testing.T, name string) string {
	t.Helper()
	raw, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// here adapts the examples and the absolute paths of a guide to this machine.
func (m *machine) here(text string) string {
	text = strings.NewReplacer(m.words...).Replace(text)
	return regexp.MustCompile(`(?m)(^|[ =>]|file:)(/etc/|/root/|/var/lib/|/usr/local/bin)`).ReplaceAllString(text, "${1}"+m.root+"$2")
}

// try runs commands in the reader's shell, which has no other variables than a login.
func (m *machine) try(commands string) (code int, out string) {
	sh := &clitest.GuideShell{Dir: m.root + "/root", Env: []string{"HOME=" + m.root + "/root", "PATH=" + m.root + "/usr/local/bin:" + os.Getenv("PATH")}}
	commands = m.here(commands)
	// A list with && that fails does not end a shell with -e.
	return sh.Sh(m.t, "set -e\n"+strings.ReplaceAll(commands, " &&", "\n"))
}

// run runs commands that must succeed, and lets the kubelet notice what they have changed.
func (m *machine) run(commands string) string {
	m.t.Helper()
	code, out := m.try(commands)
	if code != 0 {
		m.t.Fatalf("on %s: exit code %d\n%s\n%s", m.name, code, commands, out)
	}
	m.kubelet()
	return out
}

// await repeats commands until they succeed.
func (m *machine) await(commands string) {
	m.t.Helper()
	last := ""
	etcdtest.Until(m.t, commands, func(context.Context) bool {
		code, out := m.try(commands)
		if code != 0 && out != last {
			m.t.Logf("on %s: exit code %d\n%s", m.name, code, out)
		}
		last = out
		return code == 0
	})
}

// cron runs the jobs of a file of /etc/cron.d once, with the environment that cron gives them. It returns the mails that cron would send.
func (m *machine) cron(file string) (mails string) {
	m.t.Helper()
	sh := &clitest.GuideShell{Dir: m.root + "/root", Env: []string{"HOME=" + m.root + "/root", "LOGNAME=root", "SHELL=/bin/sh", "PATH=/usr/bin:/bin"}}
	for line := range strings.Lines(m.here(file)) {
		_, command, isJob := strings.Cut(line, " root ")
		if !isJob {
			sh.Env = append(sh.Env, strings.TrimSpace(line))
			continue
		}
		code, out := sh.Sh(m.t, command)
		mails += out
		if code != 0 {
			mails += fmt.Sprintf("exit code %d\n", code)
		}
	}
	return mails
}

// kubeadm does what kubeadm does for etcd: it issues certificates and writes the manifests. The initial cluster has the members at the time
// when the node joined, and never changes.
func (m *machine) kubeadm(initialCluster string) {
	m.t.Helper()
	const pki = "/etc/kubernetes/pki/etcd/"
	if m.read(pki+"ca.crt") != readFile(m.t, m.ca.File) {
		m.t.Fatalf("%s has another CA", m.name)
	}
	pair := m.ca.Server(m.t)
	for _, name := range []string{"server", "healthcheck-client"} {
		m.write(pki+name+".crt", readFile(m.t, pair.CertFile), 0o644)
		m.write(pki+name+".key", readFile(m.t, pair.KeyFile), 0o600)
	}
	flags := []string{
		"--name=" + m.name, "--data-dir=/var/lib/etcd", "--initial-cluster=" + initialCluster,
		"--advertise-client-urls=" + m.client, "--listen-client-urls=" + m.client, "--initial-advertise-peer-urls=" + m.peer, "--listen-peer-urls=" + m.peer,
	}
	for _, kind := range []string{"--", "--peer-"} {
		flags = append(flags, kind+"cert-file="+pki+"server.crt", kind+"key-file="+pki+"server.key", kind+"trusted-ca-file="+pki+"ca.crt", kind+"client-cert-auth=true")
	}
	if strings.Contains(initialCluster, ",") {
		flags = append(flags, "--initial-cluster-state=existing")
	}
	for program, flags := range map[string][]string{"etcd": flags, "kube-apiserver": {"--encryption-provider-config=" + encryptionConfig}} {
		m.write("/etc/kubernetes/manifests/"+program+".yaml",
			"apiVersion: v1\nkind: Pod\nspec:\n  containers:\n  - command:\n    - "+strings.Join(slices.Insert(flags, 0, program), "\n    - ")+"\n", 0o600)
	}
}

// kubelet starts etcd if it has a manifest, and stops it otherwise.
func (m *machine) kubelet() {
	manifest, err := os.ReadFile(m.root + "/etc/kubernetes/manifests/etcd.yaml")
	switch {
	case err != nil && m.etcd != nil:
		m.etcd.Kill() // the last members of a cluster would wait for a new leader
		m.etcd = nil
	case err == nil && m.etcd == nil:
		args := regexp.MustCompile(`(?m)--.*$`).FindAllString(m.here(string(manifest)), -1)
		m.etcd = process.Start(m.t, process.Command{Path: reference.Path(m.t, reference.Etcd37), Args: append(args, "--log-level=warn"), Log: filepath.Join(m.dir, m.name+".log")})
	}
}

// lose destroys the machine.
func (m *machine) lose() {
	if err := os.RemoveAll(m.root + "/etc"); err != nil {
		m.t.Fatal(err)
	}
	m.kubelet()
	if err := os.RemoveAll(m.root); err != nil {
		m.t.Fatal(err)
	}
}

// sample runs a block with one command and its output, and compares the labels of the outputs.
func (m *machine) sample(block string) string {
	m.t.Helper()
	command := regexp.MustCompile(`^\$ (.*\\\n)*.*\n`).FindString(block)
	out := m.run(strings.TrimPrefix(command, "$ "))
	for _, label := range labelsIn(strings.Split(block[len(command):], "\n")) {
		if !strings.Contains(out, label) {
			m.t.Errorf("the sample has %q, but %s prints:\n%s", label, command, out)
		}
	}
	return out
}
