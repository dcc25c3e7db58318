package peerports

import (
	"context"
	"regexp"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/continuation"
)

// This file finds out whether a cluster has any data that somebody could want to keep. On a node of Kubernetes, an etcd
// that has started empty is at revision 1 only for seconds, because the control plane fills it.

// MostNewKeys is more than a new control plane writes, which is about 250 keys and its events.
const MostNewKeys = 2000

// NewKeys returns the pattern of the keys that a control plane and its kubelets write by themselves into an empty etcd,
// and of etcdkit's locks. A key that it lacks only makes the advice offer both clusters.
func NewKeys() *regexp.Regexp {
	const system = `kube-(system|public|node-lease)`
	return regexp.MustCompile(`^(compact_rev_key$|etcdkit/lock/|/registry/(` +
		`(events|leases|masterleases|peerserverleases|ranges|ipaddresses|minions|csinodes|flowschemas|prioritylevelconfigurations)/` +
		`|apiregistration\.k8s\.io/apiservices/v\w+\.([\w.]+\.k8s\.io|apps|autoscaling|batch|policy|)$` +
		`|(clusterroles|clusterrolebindings)/(system:|(admin|cluster-admin|edit|view)$)` +
		`|(roles|rolebindings)/` + system + `/(system:|extension-apiserver-)` +
		`|priorityclasses/system-|servicecidrs/kubernetes$` +
		`|namespaces/(default|` + system + `)$` +
		`|serviceaccounts/(default/default$|` + system + `/)` +
		`|(services/specs|services/endpoints|endpointslices)/default/kubernetes$` +
		`|configmaps/([^/]+/kube-root-ca\.crt$|kube-system/(extension-apiserver-|kube-apiserver-))` +
		`|pods/kube-system/(etcd|kube-apiserver|kube-controller-manager|kube-scheduler)-` +
		`))`)
}

// HasOnlyNewKeys reports whether all keys of a member match NewKeys. It needs no quorum, and returns false in doubt.
func HasOnlyNewKeys(ctx context.Context, client continuation.Getter) bool {
	counted, err := client.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithSerializable(), clientv3.WithCountOnly())
	if err != nil || counted.Count > MostNewKeys {
		return false
	}
	listed, err := client.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithSerializable(), clientv3.WithKeysOnly(), clientv3.WithLimit(MostNewKeys))
	if err != nil || listed.More {
		return false
	}
	pattern := NewKeys()
	for _, kv := range listed.Kvs {
		if !pattern.Match(kv.Key) {
			return false
		}
	}
	return len(listed.Kvs) > 0 // otherwise all keys were deleted, and its history has them
}
