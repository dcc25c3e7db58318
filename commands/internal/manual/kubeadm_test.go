package manual_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/kube/sample"
	"github.com/etcdkit/etcdkit/internal/testing/certs"
	"github.com/etcdkit/etcdkit/internal/testing/clitest"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/internal/testing/process"
	"github.com/etcdkit/etcdkit/internal/testing/reference"
)

// controlPlane is a kubeadm cluster without Kubernetes: the folders of its nodes, and etcd.
type controlPlane struct {
	nodes []*kubeadmNode
	ca    *certs.CA
	pair  certs.Pair // of all servers and clients
	repo  string
	env   []string
}

// kubeadmNode is a control-plane node. Its files are below dir.
type kubeadmNode struct {
	dir, name, client, peer string
	etcd                    *process.Process // nil if its manifest is missing
}

// newControlPlane starts a control plane with the manifests that kubeadm writes.
func newControlPlane(t *testing.T) *controlPlane {
	t.Helper()
	ca := certs.NewCA(t)
	pair := ca.Server(t)
	c := &controlPlane{ca: ca, pair: pair, repo: t.TempDir() + "/"}
	var joined, endpoints []string
	for i := range 3 {
		n := &kubeadmNode{dir: t.TempDir(), name: fmt.Sprint("cp", i+1), client: "https://" + etcdtest.ReservePort(t), peer: "https://" + etcdtest.ReservePort(t)}
		c.nodes, endpoints = append(c.nodes, n), append(endpoints, n.client)
		joined = append(joined, n.name+"="+n.peer)
		writeManifest(t, n, strings.Join(joined, ","), ca.File, pair)
	}
	bin := t.TempDir()
	clitest.Installed(t, bin)
	c.env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "HOME="+bin, "XDG_STATE_HOME="+bin, "ETCDKIT_ENDPOINTS="+strings.Join(endpoints, ","),
		"ETCDKIT_CACERT="+ca.File, "ETCDKIT_CERT="+pair.CertFile, "ETCDKIT_KEY="+pair.KeyFile, "ETCDKIT_COMMAND_TIMEOUT=1m")
	return c
}

// writeManifest writes the static pod of etcd. Its --initial-cluster contains the members at the
// time when the node joined, and never changes.
func writeManifest(t *testing.T, n *kubeadmNode, initialCluster, ca string, pair certs.Pair) {
	t.Helper()
	flags := []string{
		"--advertise-client-urls=" + n.client, "--cert-file=" + pair.CertFile, "--client-cert-auth=true", "--data-dir=/var/lib/etcd",
		"--initial-advertise-peer-urls=" + n.peer, "--initial-cluster=" + initialCluster, "--key-file=" + pair.KeyFile,
		"--listen-client-urls=" + n.client, "--listen-peer-urls=" + n.peer, "--name=" + n.name, "--peer-cert-file=" + pair.CertFile,
		"--peer-client-cert-auth=true", "--peer-key-file=" + pair.KeyFile, "--peer-trusted-ca-file=" + ca, "--trusted-ca-file=" + ca,
	}
	if strings.Contains(initialCluster, ",") {
		flags = append(flags, "--initial-cluster-state=existing")
	}
	manifests := filepath.Join(n.dir, "etc/kubernetes/manifests")
	if err := os.MkdirAll(manifests, 0o755); err != nil {
		t.Fatal(err)
	}
	text := "apiVersion: v1\nkind: Pod\nspec:\n  containers:\n  - command:\n    - etcd\n    - " + strings.Join(flags, "\n    - ") + "\n"
	for name, content := range map[string]string{"etcd.yaml": text, "kube-apiserver.yaml": "apiVersion: v1\nkind: Pod\n"} {
		if err := os.WriteFile(filepath.Join(manifests, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// sync does what the kubelet does: it starts a static pod if there is a manifest, and stops it otherwise.
func (n *kubeadmNode) sync(t *testing.T) {
	t.Helper()
	manifest, err := os.ReadFile(filepath.Join(n.dir, "etc/kubernetes/manifests/etcd.yaml"))
	switch {
	case err != nil && n.etcd != nil:
		n.etcd.Stop()
		n.etcd = nil
	case err == nil && n.etcd == nil:
		var args []string
		for _, flag := range regexp.MustCompile(`(?m)^    - (--.*)$`).FindAllStringSubmatch(string(manifest), -1) {
			args = append(args, strings.ReplaceAll(flag[1], "/var/lib/etcd", n.dir+"/var/lib/etcd"))
		}
		n.etcd = process.Start(t, process.Command{Path: reference.Path(t, reference.Etcd37), Args: append(args, "--log-level=warn"), Log: filepath.Join(n.dir, "etcd.log")})
	}
}

// run is try, and lets the kubelet notice what has changed.
func (c *controlPlane) run(t *testing.T, n *kubeadmNode, lines string) (out string) {
	t.Helper()
	defer n.sync(t)
	return c.try(t, n, lines)
}

// try runs lines on a node until they succeed, and returns what they print.
func (c *controlPlane) try(t *testing.T, n *kubeadmNode, lines string) (out string) {
	t.Helper()
	for _, dir := range []string{"/etc/kubernetes", "/root", "/var/lib/etcd"} {
		lines = strings.ReplaceAll(lines, dir, n.dir+dir)
	}
	lines = strings.ReplaceAll(lines, "s3://backups/etcd/", c.repo)
	sh := &clitest.GuideShell{Dir: n.dir, Env: c.env}
	etcdtest.Until(t, lines, func(context.Context) bool {
		code, text := sh.Sh(t, "set -e\n"+lines)
		if code != 0 && text != out {
			t.Logf("%s: exit code %d\n%s", n.name, code, text)
		}
		out = text
		return code == 0
	})
	return out
}

func (c *controlPlane) first(t *testing.T, lines string) string {
	t.Helper()
	return c.run(t, c.nodes[0], lines)
}

// A page for the worst hour must work as it stands.
func TestTheKubeadmPageRestoresAControlPlane(t *testing.T) {
	t.Parallel()
	c := newControlPlane(t)
	first := c.nodes[0]
	// kubeadm starts the first member alone and adds the others. A restore is a shorter way to three members.
	members := make([]string, len(c.nodes))
	for i, n := range c.nodes {
		members[i] = n.name + "=" + n.peer
	}
	cluster := strings.Join(members, ",")
	c.try(t, first, "etcdkit playground -- etcdkit snapshot save empty.db")
	for _, n := range c.nodes {
		c.try(t, n, "etcdkit snapshot restore "+first.dir+"/empty.db --data-dir /var/lib/etcd --name "+n.name+" --initial-cluster "+cluster)
	}
	for _, n := range c.nodes {
		n.sync(t)
	}
	objects, err := sample.Objects(20, 1)
	if err != nil {
		t.Fatal(err)
	}
	c.first(t, "etcdkit put before 1")
	if err := sample.Fill(t.Context(), etcdtest.ClientTLS(t, c.ca, []certs.Pair{c.pair}, first.client), objects); err != nil {
		t.Fatal(err)
	}
	c.first(t, "etcdkit snapshot save s3://backups/etcd/ && etcdkit put after 2")

	page, err := os.ReadFile("../../../docs/kubeadm-restore.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range regexp.MustCompile("(?ms)^```\n(.*?)^```$").FindAllStringSubmatch(string(page), -1) {
		lines := regexp.MustCompile(`cp1=\S+`).ReplaceAllString(block[1], cluster)
		switch {
		case strings.Contains(lines, "--plan"):
			c.follow(t, c.first(t, strings.ReplaceAll(lines, "/var/lib/etcd", "/VAR/lib/etcd")))
		case strings.Contains(lines, "check consistency"):
			c.first(t, lines)
		default:
			for _, n := range c.nodes {
				c.run(t, n, lines)
			}
		}
	}
	if out := c.first(t, "etcdkit get before; etcdkit get after; etcdkit get before -w json"); !strings.HasPrefix(out, "before\n1\n{") || !strings.Contains(out, `"revision":1000000`) {
		t.Errorf("after the restore: %s", out)
	}
}

// follow runs the restore commands of a plan on their nodes.
func (c *controlPlane) follow(t *testing.T, plan string) {
	t.Helper()
	for _, n := range c.nodes {
		_, rest, found := strings.Cut(plan, "# on "+n.name+"\n")
		command, _, _ := strings.Cut(rest, "\n# ")
		if !found || !strings.HasPrefix(command, "etcdkit snapshot restore ") || !strings.Contains(command, "--move-aside") {
			t.Fatalf("no command for %s in\n%s", n.name, plan)
		}
		// The nodes of this test share a host, so the plan gives each its own directory.
		c.run(t, n, strings.ReplaceAll(command, "/VAR/lib/etcd-"+n.name, "/var/lib/etcd"))
	}
}
