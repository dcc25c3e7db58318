package distro

import (
	"path"

	"github.com/etcdkit/etcdkit/internal/hint"
)

const (
	localEndpoint = "https://127.0.0.1:2379"
	manifests     = "/etc/kubernetes/manifests"
	minikubeCerts = "/var/lib/minikube/certs"
)

// kubeadm runs etcd and the API server as static pods. Source: cmd/kubeadm/app/phases/etcd/local.go
// and constants/constants.go in Kubernetes, as of 2026, and kubeadm_token_create.md (23009a51) in its
// reference.
func kubeadm(h *host) description {
	certs := kubeadmCerts
	member, _ := h.firstSettings(h.podFiles(programEtcd), programEtcd) // find reports the error
	if dir := path.Dir(member["trusted-ca-file"]); path.Base(dir) == "etcd" && h.exists(dir+"/healthcheck-client.crt") {
		certs = path.Dir(dir) // certificatesDir
	}
	d := h.staticPods(certs, "/var/lib/etcd")
	d.writeManifest = "kubeadm init phase etcd local"
	d.defaults.Advice.Renew, d.defaults.Advice.RenewStopped = h.kubeadmRenewal(certs)
	d.defaults.Advice.Join = hint.Steps{
		{ // without them, kubeadm asks the internet for a version, and ignores certificatesDir
			Why:     "save the settings of kubeadm",
			Command: "kubectl --kubeconfig " + kubernetesFolder + "/admin.conf -n kube-system get configmap kubeadm-config -o 'jsonpath={.data.ClusterConfiguration}' >kubeadm-stored.yaml",
		},
		{
			Why:     "print the command that joins a control-plane node",
			Command: `kubeadm token create --print-join-command --certificate-key "$(kubeadm init phase upload-certs --upload-certs --config kubeadm-stored.yaml | tail -n 1)"`,
		},
		{Where: hint.On(hint.NewNode), Why: "run that command; add --patches for what you have changed in the static pod manifests by hand, such as encryption", Chore: PasteCommand},
	}
	d.defaults.Advice.Replace = hint.Steps{ // Join follows
		{Why: "remove the old member, and reset its node if that still runs", Command: "etcdkit member remove OLD"},
		deleteNode("OLD"),
	}
	return d
}

// deleteNode returns the step without which kubeadm refuses a new node of the same name. Most guides to a reset begin with it.
func deleteNode(name string) hint.Step {
	command := hint.ShellLine("kubectl", "--kubeconfig", kubernetesFolder+"/admin.conf", "delete", "node", name, "--ignore-not-found")
	return hint.Step{Why: "delete its node in Kubernetes", Command: command}
}

// minikube is kubeadm with other folders. Source: GuestKubernetesCertsDir in pkg/minikube/vmpath, and
// EtcdDataDir. The renewal is where it prints "kubeadm certificates have expired".
func minikube(h *host) description {
	d := h.staticPods(minikubeCerts, "/var/lib/minikube/etcd")
	d.defaults.Advice.Renew = hint.Steps{{Why: "restart minikube, which renews expired certificates", Command: "minikube stop && minikube start"}}
	return d
}

func (h *host) staticPods(certs, dataDir string) description {
	return description{
		cas:         []string{certs + "/etcd/ca.crt"},
		clients:     pairs(certs+"/etcd/healthcheck-client", certs+"/etcd/server", certs+"/apiserver-etcd-client"),
		etcd:        h.podFiles(programEtcd),
		apiServer:   h.podFiles(programAPIServer),
		hasServices: true,
		defaults: Node{
			LocalURL: localEndpoint, MetricsURLs: []string{usualMetrics}, DataDir: dataDir,
			Files: []string{certs, manifests, StoppedManifests},
			Advice: Advice{
				Stop:  "mkdir -p " + StoppedManifests + " && mv " + manifests + "/etcd.yaml " + StoppedManifests + "/",
				Start: "mv " + StoppedManifests + "/etcd.yaml " + manifests + "/",
			},
		},
	}
}

// kubespray runs etcd as a service beside a control plane of kubeadm, and gives the API server
// all members. Source: roles/etcd/templates/etcd.env.j2 (018195ec), etcd-events.env.j2 (041cdd57)
// and docs/operations/recover-control-plane.md (4dbfd42f).
func kubespray(h *host) description {
	d := packaged("/etc/etcd.env")(h)
	d.otherEtcds = []string{"/etc/etcd-events.env"}
	d.defaults.Files = append(d.defaults.Files, "/etc/etcd-events.env", "/etc/ssl/etcd/ssl", "/etc/kubernetes/ssl")
	d.defaults.Advice.Renew = hint.Steps{{Why: "run kubespray again, which issues new certificates for etcd", Command: "ansible-playbook -i INVENTORY cluster.yml"}}
	d.defaults.Advice.Replace = hint.Steps{{
		Why:     "put the old node into the group broken_etcd, and the new one last into the group etcd",
		Command: "ansible-playbook -i INVENTORY recover-control-plane.yml --limit etcd,kube_control_plane",
	}}
	return d
}

// packaged is an etcd that a service manager starts with a file of variables or of YAML, as the
// packages of Debian, Fedora and SUSE do. The file is the source of all facts.
func packaged(files ...string) func(*host) description {
	return func(h *host) description {
		return description{
			etcd:        files,
			apiServer:   h.podFiles(programAPIServer),
			hasServices: true,
			defaults:    Node{Files: files, Advice: Advice{Stop: "systemctl stop etcd", Start: "systemctl start etcd"}},
		}
	}
}

// unknown leaves everything to the flags of the static pods, of the units or of the running processes.
func unknown(h *host) description {
	return description{
		etcd:        append(h.podFiles(programEtcd), manifests+"/etcd.manifest"),
		apiServer:   append(h.podFiles(programAPIServer), manifests+"/kube-apiserver.manifest"),
		hasServices: true,
	}
}
