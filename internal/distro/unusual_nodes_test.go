package distro_test

import (
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

const (
	// plainUnit sets what the unit in etcd's repository sets.
	plainUnit  = "lib/systemd/system/etcd.service\n[Service]\nUser=etcd\nEnvironment=ETCD_DATA_DIR=/data\nEnvironment=ETCD_NAME=%m\nExecStart=/usr/bin/etcd\n"
	listens    = "proc/net/tcp\n 0: 0100007F:094B 00000000:0000 0A 00000000:00000000 00:00000000 00000000 0 0 4711"
	apiOfLocal = "spec: {containers: [{name: kube-apiserver, command: [kube-apiserver, '--etcd-servers=https://127.0.0.1:2379']}]}"
)

func discover(t *testing.T, root fstest.MapFS) distro.Node {
	t.Helper()
	n, err := distro.Discover(root, "")
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func kubeadmNode(files ...string) fstest.MapFS {
	return node(append(files, pki+"etcd/ca.crt", pki+"etcd/server.{crt,key}", manifests+".keep", "var/lib/etcd/lost+found")...)
}

func TestAUnitWithoutURLsHasTheDefaultsOfEtcd(t *testing.T) {
	t.Parallel()
	root := node(plainUnit, "etc/machine-id\n0123abcd\n")
	n := discover(t, root)
	if !n.Operable() || n.MemberName != "0123abcd" || n.LocalURL != "http://localhost:2379" || n.PeerURLs[0] != "http://localhost:2380" {
		t.Fatalf("found %+v", n)
	}

	// An upgrade of the package would replace its unit.
	files, err := n.WithFlags(root, map[string]string{distro.FlagClusterState: "existing"})
	dropIn := string(files["/"+units+"etcd.service.d/zz-etcdkit-settings.conf"])
	if err != nil || len(files) != 1 || !strings.HasSuffix(dropIn, "\n[Service]\nEnvironment=ETCD_INITIAL_CLUSTER_STATE=existing\n") {
		t.Errorf("got %s, %v", files, err)
	}

	_, err = n.WithFlags(root, map[string]string{distro.FlagCluster: "0123abcd=http://localhost:2380,b=http://10.0.0.2:2380"})
	if !errors.Is(err, distro.ErrSettings) || !strings.Contains(err.Error(), "cannot reach") {
		t.Errorf("a member on loopback may join other machines: %v", err)
	}
}

func TestAUnitWithoutURLsIsOperatedOnlyIfNoOtherEtcdCanBeMeant(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		files []string
		want  bool
	}{
		"its process runs":         {append(process("7", "999", "etcd", "ETCD_DATA_DIR=/data"), plainUnit, listens), true},
		"another etcd runs":        {append(process("7", "999", "etcd --data-dir /other"), plainUnit, listens), false},
		"a tunnel has the port":    {[]string{plainUnit, listens}, false},
		"the API server wants TLS": {[]string{plainUnit, manifests + "kube-apiserver.yaml\n" + apiOfLocal}, false},
		"a script can add flags":   {[]string{strings.Replace(plainUnit, "/usr/bin/etcd", "/opt/start.sh", 1)}, false},
	} {
		if n, _ := distro.Discover(node(tc.files...), ""); n.Operable() != tc.want {
			t.Errorf("%s: operable is %t", name, n.Operable())
		}
	}
}

func TestDiscoveryKeepsAMemberFromJoining(t *testing.T) {
	t.Parallel()
	const unit = units + "etcd.service\nExecStart=/bin/etcd"
	for want, files := range map[string][]string{
		"--discovery-srv in /etc/systemd/system/etcd.service": {unit + unitFlags + " --discovery-srv example.com"},
		"ETCD_DISCOVERY in":                           {unit + unitFlags + "\nEnvironment=ETCD_DISCOVERY=https://example.com/hidden"},
		"--discovery-endpoints and --discovery-token": {unit + unitFlags + " --discovery-token=hidden --discovery-endpoints=a:2379"},
		"discovery-token in /e.yml":                   {unit + " --config-file /e.yml", "e.yml\n" + configHead + "discovery-config: {token: hidden}"},
	} {
		root := node(files...)
		n := discover(t, root)
		_, err := n.WithFlags(root, map[string]string{distro.FlagCluster: "a=b"})
		if !errors.Is(err, distro.ErrSettings) || !strings.Contains(hint.Of(err), "remove "+want) || strings.Contains(err.Error()+hint.Of(err), "hidden") {
			t.Errorf("want to remove %s: %v\n%s", want, err, hint.Of(err))
		}
		if _, err := n.WithFlags(root, map[string]string{distro.FlagClusterState: "existing"}); err != nil {
			t.Errorf("%s keeps a restore from its flag: %v", want, err)
		}
	}
}

func TestPathsOfAContainerAreMappedOrUnknown(t *testing.T) {
	t.Parallel()
	unit := func(command string) fstest.MapFS {
		return node(units + "etcd.service\nUser=core\nEnvironment=DISK=/disk\nExecStart=" + command + unitFlags)
	}
	pod := func(flag, mountPath, volume string) fstest.MapFS {
		return kubeadmNode("disk/e.yml\n"+configHead, manifests+"etcd.yaml\n"+podHead+flag+
			"    volumeMounts: [{name: d, mountPath: "+mountPath+"}]\n  volumes: [{name: d, "+volume+"}]\n")
	}
	const onDisk = "hostPath: {path: /disk}"
	for name, tc := range map[string]struct {
		root fstest.MapFS
		want string
	}{
		"a volume":              {unit("/usr/bin/docker run --rm --net=host --name etcd --volume=${DISK}:/data etcd:3 etcd"), "/disk"},
		"the innermost one":     {unit("podman run -d -v /disk/a:/data/:rw -v /disk/b:/ -v /other:/dat etcd:3"), "/disk/a"},
		"a bind mount":          {unit("/bin/sh -c 'exec nerdctl run --mount type=bind,src=/disk,dst=/ etcd:3"), "/disk/data"},
		"a named volume":        {unit("docker run -v etcd:/data etcd:3 etcd"), ""},
		"no volume":             {unit("docker run etcd:3 etcd"), ""},
		"another runtime":       {unit("/usr/bin/rkt run --volume d,kind=host,source=/disk etcd --"), ""},
		"no container":          {unit("/bin/etcd --initial-cluster-token docker"), "/data"},
		"the file of a pod":     {pod("    - --config-file=/data/e.yml\n", "/data", onDisk), "/disk"},
		"a file in the image":   {pod("    - --config-file=/e.yml\n", "/data", onDisk), ""},
		"data beside the mount": {pod("", "/certs", onDisk), ""},
		"a WAL beside it":       {pod("    - --wal-dir=/wal\n", "/data", onDisk), ""},
		"an emptyDir":           {pod("", "/data", "emptyDir: {}"), ""},
	} {
		n, isKnown := discover(t, tc.root), tc.want != ""
		if n.DataDir != tc.want || n.Operable() != isKnown || (strings.Contains(n.Obstacle.Why, "unknown where") || n.NoVolume.Dir != "") == isKnown {
			t.Errorf("%s: the data is in %q, want %q; the obstacle is %q", name, n.DataDir, tc.want, n.Obstacle.Why)
		}
		if n.MemberName != "n1" || (n.Etcd.User != "") != (name == "no container") {
			t.Errorf("%s: the member %s runs as %q", name, n.MemberName, n.Etcd.User)
		}
	}
}

func TestAManifestThatWasMovedByHand(t *testing.T) {
	t.Parallel()
	const etcd, stopped = "/etcd.yaml\n" + podHead, " /etc/kubernetes/stopped-manifests/etcd.yaml"
	for name, tc := range map[string]struct {
		files         []string
		taken, advice string
	}{
		"one directory up":    {files: []string{"etc/kubernetes" + etcd}, taken: "/etc/kubernetes/etcd.yaml"},
		"with its directory":  {files: []string{"etc/kubernetes/manifests.off" + etcd}, taken: "/etc/kubernetes/manifests.off/etcd.yaml"},
		"only a copy":         {files: []string{"etc/kubernetes" + etcd, "etc/kubernetes/manifests" + etcd}},
		"where anybody could": {files: []string{"tmp" + etcd}, advice: "mv /tmp/etcd.yaml" + stopped},
		"one of two":          {files: []string{"tmp" + etcd, "etc/kubernetes/old" + etcd}, advice: "/etc/kubernetes/old/etcd.yaml, /tmp/etcd.yaml"},
		"nowhere":             {files: []string{"root/etcd.yaml\nname: no pod"}, advice: "mv FILE" + stopped},
		"left from the time before an external etcd": {
			files: []string{"etc/kubernetes" + etcd, manifests + "kube-apiserver.yaml\n" + withFlags("--etcd-servers=https://10.0.1.1:2379")},
		},
	} {
		root := kubeadmNode(tc.files...)
		n := discover(t, root)
		if got := (distro.Service{Program: "etcd"}).MovedManifest(root); got != tc.taken {
			t.Errorf("%s: takes %q, want %q", name, got, tc.taken)
		}
		if tc.taken != "" && (!n.Operable() || !strings.Contains(strings.Join(n.MovedManifests(root), ""), tc.taken)) {
			t.Errorf("%s: not operable, or without a warning", name)
		}
		if next := n.Obstacle.Next.String(); n.LacksManifest() != (tc.advice != "") || !strings.Contains(next, tc.advice) {
			t.Errorf("%s: the advice is %q, want %q", name, next, tc.advice)
		}
	}
}

func TestOtherMovedManifestsAreNamed(t *testing.T) {
	t.Parallel()
	root := kubeadmNode(manifests+"etcd.yaml\n"+podHead, "root/kube-apiserver.yaml\n"+apiOfLocal,
		"etc/kubernetes/kube-scheduler.yaml\nspec: {containers: [{name: kube-scheduler}]}")
	got := strings.Join(discover(t, root).MovedManifests(root), "\n")
	for _, want := range []string{"mv /root/kube-apiserver.yaml /etc/kubernetes/manifests/", "mv /etc/kubernetes/kube-scheduler.yaml /etc/kubernetes/manifests/"} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in %q", want, got)
		}
	}
}

func TestThePeerURLOfTheClusterCountsIfEtcdListensThere(t *testing.T) {
	t.Parallel()
	const own, other = "http://10.0.0.1:2380", "http://10.0.0.9:2380"
	leadsTo := func(host string, listener net.IP) bool {
		return slices.Contains([]string{"10.0.0.1", "n1", "localhost"}, host) && listener.IsUnspecified()
	}
	for name, tc := range map[string]struct{ flag, listen, stored, want string }{
		"member update gave it another address": {other, own, own, own},
		"member update turned on TLS":           {own, "https://0.0.0.0:2380", "https://10.0.0.1:2380", "https://10.0.0.1:2380"},
		"member update gave it a name":          {own, "http://0.0.0.0:2380", "http://n1:2380", "http://n1:2380"},
		"the node has a new address":            {own, "http://0.0.0.0:2380", other, own},
		"the node has a new port":               {own, own, "http://10.0.0.1:7001", own},
		"it began alone, and gets peers":        {own, "http://0.0.0.0:2380", "http://localhost:2380", own},
	} {
		root := node(units + "etcd.service\nExecStart=/bin/etcd" + strings.Replace(unitFlags, own, tc.flag, 1) + " --listen-peer-urls " + tc.listen)
		n := discover(t, root).WithStoredPeerURLs([]string{tc.stored}, leadsTo)
		files, err := n.WithFlags(root, map[string]string{distro.FlagCluster: "n1=" + tc.want})
		if err != nil || n.PeerURLs[0] != tc.want || !strings.Contains(string(files["/"+units+"etcd.service"]), "advertise-peer-urls "+tc.want) {
			t.Errorf("%s: got %q and %s, %v", name, n.PeerURLs, files, err)
		}
	}
}
