package factstest

import (
	"fmt"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// OldCluster is the ID of the cluster before an accident.
const OldCluster = 0xa

// PeerOf returns the member on the node with an index, from 0.
func PeerOf(i int) peerports.Peer {
	host := fmt.Sprint("10.0.0.", i+1)
	return peerports.Peer{ID: uint64(i + 1), Name: fmt.Sprint("cp", i+1), PeerURLs: []string{"https://" + host + ":2380"}, ClientURLs: []string{"https://" + host + ":2379"}}
}

// KubeadmNode returns the node of a member that kubeadm has set up.
func KubeadmNode(self peerports.Peer) distro.Node {
	return distro.Node{Etcd: distro.Service{Manager: distro.Kubelet}, MemberName: self.Name, PeerURLs: self.PeerURLs, DataDir: "/var/lib/etcd", Advice: distro.Advice{
		Stop: "etcdkit node stop", Start: "etcdkit node start",
		Join: hint.Steps{
			{Why: "print the command that joins a control-plane node", Command: "kubeadm token create --print-join-command"},
			{Where: hint.On(hint.NewNode), Why: "run that command", Chore: distro.PasteCommand},
		},
	}}
}
