package node_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"filippo.io/age"
	"golang.org/x/crypto/nacl/secretbox"

	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

// completeKubeadm adds the files without which a node command warns of what it cannot check.
func (m *machine) completeKubeadm() {
	encoded := func(file string) string { return base64.StdEncoding.EncodeToString([]byte(m.read(pki + file))) }
	m.write("/etc/kubernetes/admin.conf", fmt.Sprintf("users: [{user: {client-certificate-data: %s, client-key-data: %s}}]", encoded("server.crt"), encoded("server.key")))
	m.write("/etc/systemd/system/kubelet.service", "[Service]\nExecStart=/usr/bin/kubelet\n")
}

// confirm runs a command on a terminal of 80 columns, and answers yes. It returns the lines that stay on the screen.
func (m *machine) confirm(line string) (lines []string) {
	m.t.Helper()
	cmd := m.command(append([]string{self(m.t)}, strings.Fields(line)...)...)
	cmd.SysProcAttr.Setpgid = false // it gets a session
	cmd.Env = append(cmd.Env, asProgram+"=1", "TERM=xterm")
	terminal := pty.Start(m.t, 80, cmd)
	terminal.Wait("[y/N]")
	terminal.Type("y\n")
	terminal.End()
	screen := pty.NewEmulator(m.t, 80, 100)
	_, _ = screen.WriteString(terminal.Raw()) // it cannot fail
	for _, row := range screen.Lines() {
		lines = append(lines, strings.TrimRight(regexp.MustCompile(`\x1b\[[\d;]*m`).ReplaceAllString(row, ""), " "))
	}
	m.t.Logf("%s# etcdkit %s (%d lines)\n%s", m.name, line, len(lines), strings.Join(lines, "\n"))
	return lines
}

func TestLongACorrectRestoreOnATerminal(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	cp1, cp2, cp3 := all[0], all[1], all[2]
	for _, m := range all {
		m.completeKubeadm()
	}
	cp1.want(0, save)
	cp1.want(0, "put state second")
	const tell = "etcdkit node rejoin --endpoints https://10.0.0."
	cp2.wantScreen("node stop", 10, "stop etcd", "stop all but one of cp1, cp3: etcdkit node stop")
	cp3.wantScreen("node stop", 12, "has no quorum", "on cp1, restore it: etcdkit node restore SOURCE")
	cp1.wantScreen("node restore /var/lib/backups/latest", 33, "set the old data aside", "on cp2, cp3, join this cluster: "+tell+"1:2379")
	cp1.refuses(rejoin, "this node is done", "yet to join: cp2, cp3", "on cp2, cp3, join this cluster", "!node restore")
	cp1.await(lenientHealth, "DEGRADED", "yet to join: cp2, cp3", tell+"1:2379")
	cp3.want(0, stop, "the cluster of cp1 has the right data", "etcdkit node rejoin", "!node restore")
	cp2.wantScreen("node rejoin", 23, "set the old data aside", "on cp3, join the cluster too: "+tell+"2:2379")
	cp1.refuses(rejoin+" --endpoints https://10.0.0.1:2379", "yet to join: cp3", "!member remove")
	cp1.await(lenientHealth, "DEGRADED", "yet to join: cp3", "2 of 2 voters", "!kubeadm join", "!kubeadm token")
	cp3.wantScreen("node rejoin", 23, "set the old data aside", "check the cluster: etcdkit health")
	wantVoters(t, "first", all...)
	cp1.want(0, rejoin+" --dry-run", "!is done")
	cp1.want(0, lenientHealth, "3 of 3 voters", "!yet to join")

	// The API server of a removed node cannot delete its key.
	cp1.want(0, "put --yes --force /registry/masterleases/"+cp3.address+" lease")
	cp1.await("member remove cp3 --yes")
	cp3.powerOff()
	cp3.link("del")
	cp1.want(0, save)
	cp1.refuses(rejoin, "!yet to join")
	cp1.await(lenientHealth, "2 of 2 voters", "!"+cp3.address, "!yet to join")
	cp1.want(0, start, "!warning")
	cp2.want(0, stop)
	cp1.want(0, restore, "!warning", "!"+cp3.address)
}

// wantScreen confirms a command, which must fit in so many lines without a warning, show a text once, and end with the next step.
func (m *machine) wantScreen(line string, most int, once, next string) {
	m.t.Helper()
	lines := m.confirm(line)
	text := strings.Join(strings.Fields(strings.Join(lines, " ")), " ")
	if len(lines) > most || strings.Contains(text, "warning") || strings.Count(text, once) != 1 || !strings.HasSuffix(text, next) {
		m.t.Errorf("%s: want at most %d lines, no warning, %q once, and %q at the end", line, most, once, next)
	}
}

func TestADrillPromisesNoSecretsWhoseKeyThisNodeLacks(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	const file, etcdKey = "/etc/kubernetes/pki/enc.yaml", "/registry/secrets/shop/db"
	configure := func(key [32]byte) {
		m.write(file, "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n"+
			"resources: [{resources: [secrets], providers: [{secretbox: {keys: [{name: key1, secret: "+base64.StdEncoding.EncodeToString(key[:])+"}]}}]}]")
	}
	key, nonce := [32]byte{1}, [24]byte{2}
	configure(key)
	m.write(apiManifest, m.read(apiManifest)+"    - --encryption-provider-config="+file+"\n")
	put := m.command(self(t), "put", "--yes", etcdKey)
	put.Env = append(put.Env, asProgram+"=1")
	put.Stdin = bytes.NewReader(secretbox.Seal(append([]byte("k8s:enc:secretbox:v1:key1:"), nonce[:]...), []byte(`{"kind":"Secret"}`), &nonce, &key))
	must(t, put.Run())
	identity, err := age.GenerateX25519Identity()
	must(t, err)
	m.write("/etc/backup.key", identity.String())
	m.want(0, save+" --node-files --encrypt-to "+identity.Recipient().String())

	const drill = "snapshot verify /var/lib/backups/latest --drill --identity /etc/backup.key"
	m.want(0, drill, "will be readable")
	configure([32]byte{3})
	m.want(0, drill, "!will be readable", "lacks these keys: secretbox key1", "from the encryption configuration in the backup")
	m.refuses(restore+" --identity /etc/backup.key", "could not read Secrets")
}
