package distro_test

import (
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/internal/distro"
)

const (
	units      = "etc/systemd/system/"
	unitFlags  = " --name n1 --data-dir=/data --listen-client-urls http://10.0.0.1:2379 --initial-advertise-peer-urls http://10.0.0.1:2380"
	unitValues = "ETCD_LISTEN_CLIENT_URLS=http://10.0.0.1:2379\nETCD_INITIAL_ADVERTISE_PEER_URLS=http://10.0.0.1:2380\n"
	podHead    = "spec:\n  containers:\n  - name: etcd # ours\n    command:\n    - etcd\n    - --name=n1\n    - --data-dir=/data\n" +
		"    - --listen-client-urls=http://10.0.0.1:2379\n    - --initial-advertise-peer-urls=http://10.0.0.1:2380\n"
	configHead = "name: n1\ndata-dir: /data\nlisten-client-urls: http://10.0.0.1:2379\ninitial-advertise-peer-urls: http://10.0.0.1:2380\n"
)

func TestFlagsAreSetWhereTheNodeKeepsThem(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		file, head, before, after string
		others                    []string
	}{
		"the first node of kubeadm": {
			file: manifests + "etcd.yaml", head: podHead,
			before: "    - --initial-cluster=old\n    image: etcd\n",
			after:  "    - --initial-cluster=a=b,c=d\n    - --initial-cluster-state=existing\n    image: etcd\n",
		},
		"a stopped pod with arguments": {
			file: "etc/kubernetes/stopped-manifests/etcd.yaml", head: podHead,
			before: "    args: [--initial-cluster-state, new, \"--initial-cluster=old\"]\n",
			after:  "    args: [--initial-cluster-state, existing, \"--initial-cluster=a=b,c=d\"]\n",
		},
		"flags in a unit": {
			file: units + "etcd.service", head: "[Service]\nExecStart=/bin/etcd" + unitFlags + " \\\n# --initial-cluster older\n  --initial-cluster-token t ",
			before: "--initial-cluster old \\\n  --initial-cluster-state=new\n",
			after:  "--initial-cluster a=b,c=d \\\n  --initial-cluster-state=existing\n",
		},
		"a drop-in": {
			file: units + "etcd.service.d/override.conf", head: "[Service]\nExecStart=\nExecStart=/bin/etcd" + unitFlags + "\n",
			before: `Environment="A=b c" "ETCD_INITIAL_CLUSTER=old"`,
			after:  "Environment=\"A=b c\" \"ETCD_INITIAL_CLUSTER=a=b,c=d\"\n[Service]\nEnvironment=ETCD_INITIAL_CLUSTER_STATE=existing\n",
			others: []string{"lib/systemd/system/etcd.service\n[Service]\nExecStart=/bin/etcd --name other\n"},
		},
		"Debian, with line ends of Windows": {
			file: "etc/default/etcd", head: unitValues + "# ETCD_INITIAL_CLUSTER_STATE=\"new\"\r\n",
			before: "ETCD_INITIAL_CLUSTER=\"old\"\r\n",
			after:  "ETCD_INITIAL_CLUSTER=\"a=b,c=d\"\r\nETCD_INITIAL_CLUSTER_STATE=existing\n",
			others: []string{
				"proc/sys/kernel/hostname\nn1\n",
				"lib/systemd/system/etcd.service\n[Service]\nEnvironment=ETCD_NAME=%H\nEnvironment=ETCD_DATA_DIR=/data\nEnvironmentFile=-/etc/default/%p\nExecStart=/usr/bin/etcd $DAEMON_ARGS\n",
			},
		},
		"a shell that passes variables as flags": {
			file: "etc/etcd/etcd.conf", head: unitValues + "ETCD_NAME=n1\nETCD_DATA_DIR=/data\n",
			before: "ETCD_INITIAL_CLUSTER_STATE='new'\n",
			after:  "ETCD_INITIAL_CLUSTER_STATE='existing'\nETCD_INITIAL_CLUSTER=a=b,c=d\n",
			others: []string{units + "etcd.service\nEnvironmentFile=/etc/etcd/etcd.conf\n" +
				`ExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd --name=\"${ETCD_NAME}\" --initial-cluster=\"${ETCD_INITIAL_CLUSTER}\""`},
		},
		"a configuration file": {
			file: "opt/etcd.yml", head: configHead,
			before: "initial-cluster:\nforce-new-cluster: false\n",
			after:  "initial-cluster: a=b,c=d\nforce-new-cluster: false\ninitial-cluster-state: existing\n",
			others: []string{units + "etcd.service\nExecStart=/bin/etcd --config-file /opt/etcd.yml\n"},
		},
		"a variable of a pod": {
			file: manifests + "etcd.yaml", head: podHead,
			before: "    env:\n    - {name: ETCD_INITIAL_CLUSTER_STATE, value: new}\n",
			after:  "    - --initial-cluster=a=b,c=d\n    env:\n    - {name: ETCD_INITIAL_CLUSTER_STATE, value: existing}\n",
		},
		"a manifest that was moved by hand": {
			file: "etc/kubernetes/etcd.yaml", head: podHead,
			after: "    - --initial-cluster=a=b,c=d\n    - --initial-cluster-state=existing\n",
		},
		"a stopped unit without a file of variables": {
			file: units + "etcd.service", head: "[Service]\nExecStart=/bin/etcd" + unitFlags + "\n",
			after:  "[Service]\nEnvironment=ETCD_INITIAL_CLUSTER=a=b,c=d\n[Service]\nEnvironment=ETCD_INITIAL_CLUSTER_STATE=existing\n",
			others: []string{units + "etcd.service.d/zz-etcdkit-stop.conf\n[Unit]\n"},
		},
		"a unit without a peer URL": {
			file: "etc/default/etcd", head: "ETCD_NAME=n1\nETCD_DATA_DIR=/data\nETCD_LISTEN_PEER_URLS=http://10.0.0.1:2380\n",
			after:  "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://10.0.0.1:2380\nETCD_INITIAL_CLUSTER=a=b,c=d\nETCD_INITIAL_CLUSTER_STATE=existing\n",
			others: []string{units + "etcd.service\nEnvironmentFile=/etc/default/etcd\nEnvironmentFile=/run/more\nExecStart=/bin/etcd\n", "run/more\nA=b\n"},
		},
		"a container with a file of variables": {
			file: "opt/etcd.env", head: unitValues + "ETCD_NAME=n1\nETCD_DATA_DIR=/inside\n",
			after:  "ETCD_INITIAL_CLUSTER=a=b,c=d\nETCD_INITIAL_CLUSTER_STATE=existing\n",
			others: []string{units + "etcd.service\nExecStart=/usr/bin/podman run --name etcd --env-file /opt/etcd.env -v /data:/inside:Z etcd:3\n"},
		},
		"a container does not get the variables of its unit": {
			file: units + "etcd.service", head: "[Service]\nExecStart=/usr/bin/docker run -v /data:/data etcd:3 etcd" + unitFlags + "\n",
		},
		"a flag that a reboot would delete": {
			file: "run/systemd/system/etcd.service", head: "[Service]\nExecStart=/bin/etcd" + unitFlags + " --initial-cluster old\n",
		},
		"a shell in a pod is left alone": {
			file: manifests + "etcd.yaml", head: "spec:\n  containers:\n  - name: etcd\n    command: [sh, -c, 'exec etcd" + unitFlags + "']\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			root := node(append(tc.others, tc.file+"\n"+tc.head+tc.before)...)
			n, err := distro.Discover(root, "")
			if err != nil || !n.Operable() || n.MemberName != "n1" || n.DataDir != "/data" || n.ForcesNewCluster {
				t.Fatalf("found %+v, %v", n, err)
			}
			files, err := n.WithFlags(root, map[string]string{distro.FlagCluster: "a=b,c=d", distro.FlagClusterState: "existing"})
			if (err != nil) != (tc.after == "") {
				t.Fatalf("the error is %v", err)
			}
			if err == nil && (len(files) != 1 || string(files["/"+tc.file]) != tc.head+tc.after) {
				t.Errorf("got %s\nwant %s", files, tc.head+tc.after)
			}
			if _, err := n.WithFlags(root, map[string]string{distro.FlagCluster: "a\nExecStartPre=b"}); err == nil {
				t.Error("the name of a member has become a setting")
			}
		})
	}
}

func TestTheUnitOfAnotherEtcdIsNotOperated(t *testing.T) {
	t.Parallel()
	root := node(units+"etcd.service\nExecStart=/bin/etcd"+unitFlags, manifests+"kube-apiserver.yaml\n"+withFlags("--etcd-servers=http://10.0.1.1:2379"))
	if n, err := distro.Discover(root, ""); err != nil || n.Operable() || n.APIServer.Manager != distro.Kubelet {
		t.Errorf("want only the API server: %+v, %v", n, err)
	}
}

func TestPrintedStepsHaveTheFlagsOfTheUnit(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ files, want []string }{
		"k3s": {
			[]string{
				"data/server/tls/etcd/server-ca.crt", "data/server/tls/etcd/client.{crt,key}",
				units + "k3s.service\nExecStart=/usr/local/bin/k3s \\\n server \\\n\t'--data-dir' \\\n\t'/data' \\\n\t'--server=https://a:6443' '--secrets-encryption' " +
					"--token hidden -t hidden --agent-token=hidden --etcd-s3-secret-key hidden --kube-apiserver-arg oidc-secret=hidden \\\n\n",
			},
			[]string{"k3s server --data-dir=/data --secrets-encryption --cluster-reset ", "mv -T /data/server/db ", "k3s.service there", "rotate --data-dir /data"},
		},
		"k0s": {
			[]string{
				"data/pki/etcd/ca.crt", "data/pki/apiserver-etcd-client.{crt,key}",
				units + "k0scontroller.service\nExecStart=/bin/k0s controller --config=/opt/k0s.yaml --data-dir=/data --token-file=/root/token\n",
			},
			[]string{"systemctl stop k0scontroller; k0s reset --data-dir /data", "k0s install controller -c /opt/k0s.yaml --data-dir=/data --token-file TOKEN"},
		},
		"a new controller of k0s": {
			[]string{"var/lib/k0s/pki/etcd/ca.crt", "var/lib/k0s/pki/apiserver-etcd-client.{crt,key}"},
			[]string{"k0s install controller -c /etc/k0s/k0s.yaml && k0s start"},
		},
	} {
		n, err := distro.Discover(node(tc.files...), "")
		text := n.ToRestore("s").String() + n.ToReplace("n").String() + n.Advice.Renew.String() + n.Advice.Start
		if err != nil || n.Operable() || strings.Contains(text, "hidden") {
			t.Fatalf("%s: not found, operable, or with a secret: %v", name, err)
		}
		for _, want := range tc.want {
			if !strings.Contains(text, want) {
				t.Errorf("%s lacks %q:\n%s", name, want, text)
			}
		}
	}
}

// Whatever the files are, an edit is refused or has its effect.
func FuzzWithFlags(f *testing.F) {
	f.Add("ExecStart=/bin/etcd"+unitFlags, true)
	f.Add(podHead, false)
	f.Fuzz(func(t *testing.T, text string, isUnit bool) {
		file := manifests + "etcd.yaml"
		if isUnit {
			file = units + "etcd.service"
		}
		root := node(file + "\n" + text)
		n, err := distro.Discover(root, "")
		if err != nil || !n.Operable() {
			return
		}
		files, _ := n.WithFlags(root, map[string]string{distro.FlagCluster: "a=b"})
		if edited, ok := files["/"+file]; ok {
			if after, err := distro.Discover(node(file+"\n"+string(edited)), ""); err != nil || after.InitialCluster != "a=b" {
				t.Errorf("got %q, %v", after.InitialCluster, err)
			}
		}
	})
}

func TestCopiesOfAManifestHaveTheNameOfItsPod(t *testing.T) {
	t.Parallel()
	for _, own := range []string{"manifests/etcd.yaml", "stopped-manifests/etcd.yaml"} {
		root := fstest.MapFS{}
		for file, name := range map[string]string{own: "etcd", "manifests/old": "etcd", "manifests/.hidden": "etcd", "manifests/etcd-events.yaml": "events", "manifests/broken": "["} {
			root["etc/kubernetes/"+file] = &fstest.MapFile{Data: []byte("metadata: {namespace: kube-system, name: " + name + "}")}
		}
		if got := (distro.Service{Program: "etcd"}).Copies(root); !slices.Equal(got, []string{"/etc/kubernetes/manifests/old"}) {
			t.Errorf("the copies of %s are %q", own, got)
		}
	}
}

func TestAServiceHasOnlyTheProcessesAtItsAddress(t *testing.T) {
	t.Parallel()
	const etcd = "etcd --data-dir=/data --initial-advertise-peer-urls=http://10.0.0.1:"
	root := fstest.MapFS{}
	for pid, p := range map[string]struct{ network, line string }{
		"self": {"node", "etcdkit"},
		"1":    {"node", etcd + "2380"},
		"2":    {"node", etcd + "2382"},
		"3":    {"node", "kube-apiserver"},
		"4":    {"node", "kube-apiserver --secure-port=7443"},
		"5":    {"pod", "kube-apiserver"},
	} {
		args := strings.Fields(p.line)
		root["proc/"+pid+"/comm"] = &fstest.MapFile{Data: []byte(args[0])}
		root["proc/"+pid+"/cmdline"] = &fstest.MapFile{Data: []byte(strings.Join(args, "\x00"))}
		root["proc/"+pid+"/status"] = &fstest.MapFile{Data: []byte("\nUid:\t0\t")}
		root["proc/"+pid+"/ns/net"] = &fstest.MapFile{Data: []byte(p.network), Mode: fs.ModeSymlink}
	}
	n := distro.Node{PeerURLs: []string{"http://10.0.0.1:2380"}, APIAddress: "127.0.0.1:6443"}
	for program, want := range map[string]int{"etcd": 1, "kube-apiserver": 3} {
		if got := n.PIDs(root, distro.Service{Program: program}); !slices.Equal(got, []int{want}) {
			t.Errorf("%s has the processes %v, want %d", program, got, want)
		}
	}
}
