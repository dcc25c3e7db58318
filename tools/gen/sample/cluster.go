package main

import (
	"fmt"
	"math/rand/v2"
	"path"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

// Times in the file are placeholders: package sample replaces those until the year 2100 by
// times before the start of the cluster, and those after it by the time of the write.
var (
	start = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	now   = time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)
)

const (
	day         = 24 * time.Hour
	clusterAge  = 90 * day
	controlNode = "control-1"
)

func nodes() []string { return []string{controlNode, "worker-1", "worker-2"} }

// object is an object with metadata.
type object interface {
	runtime.Object
	metav1.Object
}

// cluster collects what is written to etcd.
type cluster struct {
	random *rand.Rand
	writes []byte
	count  int
	pods   int
}

func newCluster() *cluster { return &cluster{random: rand.New(rand.NewPCG(1, 1))} }

// store writes an object below a folder of the API server's prefix.
func (c *cluster) store(folder string, o object) { c.repeat(folder, o, 0) }

// repeat writes an object that the cluster writes again after each period.
func (c *cluster) repeat(folder string, o object, every time.Duration) {
	c.write(path.Join("/registry", folder, o.GetNamespace(), o.GetName()), encode(o), every)
}

// meta returns the metadata of an object that was created this long before the start.
func (c *cluster) meta(namespace, name string, age time.Duration) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Namespace: namespace, UID: c.uid(), CreationTimestamp: ago(age)}
}

func ago(age time.Duration) metav1.Time { return metav1.NewTime(start.Add(-age)) }

func (c *cluster) uid() types.UID {
	r := c.random
	return types.UID(fmt.Sprintf("%08x-%04x-4%03x-a%03x-%012x", r.Uint32(), r.IntN(1<<16), r.IntN(1<<12), r.IntN(1<<12), r.Int64N(1<<48)))
}

// suffix returns letters and digits as the API server adds them to generated names.
func (c *cluster) suffix(n int) string {
	const letters = "bcdfghjklmnpqrstvwxz2456789"
	b := make([]byte, n)
	for i := range b {
		b[i] = letters[c.random.IntN(len(letters))]
	}
	return string(b)
}

func (c *cluster) addNamespaces() {
	for _, name := range []string{"default", "kube-system", "kube-public", "kube-node-lease", "shop", "payments", "monitoring"} {
		ns := &corev1.Namespace{ObjectMeta: c.meta("", name, clusterAge)}
		ns.Labels = map[string]string{"kubernetes.io/metadata.name": name}
		ns.Spec.Finalizers = []corev1.FinalizerName{corev1.FinalizerKubernetes}
		ns.Status.Phase = corev1.NamespaceActive
		wrote(ns, "kube-apiserver", "", ago(clusterAge))
		c.store("namespaces", ns)
		root := &corev1.ConfigMap{ObjectMeta: c.meta(name, "kube-root-ca.crt", clusterAge)}
		root.Data = map[string]string{"ca.crt": "-----BEGIN CERTIFICATE-----\nThis cluster is invented.\n-----END CERTIFICATE-----\n"}
		wrote(root, "kube-controller-manager", "", ago(clusterAge))
		c.store("configmaps", root)
		account := &corev1.ServiceAccount{ObjectMeta: c.meta(name, "default", clusterAge)}
		c.store("serviceaccounts", account)
	}
}

func (c *cluster) addNodes() {
	for i, name := range nodes() {
		node := &corev1.Node{ObjectMeta: c.meta("", name, clusterAge)}
		node.Labels = map[string]string{"kubernetes.io/arch": "amd64", "kubernetes.io/hostname": name, "kubernetes.io/os": "linux"}
		if name == controlNode {
			node.Labels["node-role.kubernetes.io/control-plane"] = ""
			node.Spec.Taints = []corev1.Taint{{Key: "node-role.kubernetes.io/control-plane", Effect: corev1.TaintEffectNoSchedule}}
		}
		node.Spec.PodCIDR = fmt.Sprintf("10.244.%d.0/24", i)
		node.Spec.PodCIDRs = []string{node.Spec.PodCIDR}
		wrote(node, "kubelet", "", ago(clusterAge))
		size := corev1.ResourceList{"cpu": resource.MustParse("4"), "memory": resource.MustParse("16Gi"), "pods": resource.MustParse("110")}
		node.Status = corev1.NodeStatus{
			Capacity: size, Allocatable: size,
			Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: nodeIP(name)}, {Type: corev1.NodeHostName, Address: name}},
			NodeInfo: corev1.NodeSystemInfo{
				KubeletVersion: "v1.37.2", OSImage: "Debian GNU/Linux 13 (trixie)", ContainerRuntimeVersion: "containerd://2.1.4", OperatingSystem: "linux", Architecture: "amd64",
			},
		}
		node.Status.Conditions = []corev1.NodeCondition{{
			Type: corev1.NodeReady, Status: corev1.ConditionTrue, Reason: "KubeletReady", Message: "kubelet is posting ready status",
			LastHeartbeatTime: ago(4 * time.Minute), LastTransitionTime: ago(clusterAge),
		}}
		wrote(node, "kubelet", "status", ago(4*time.Minute))
		c.store("minions", node)
		c.lease("kube-node-lease", name, name, "kubelet", 40, 10*time.Second)
	}
	for _, name := range []string{"kube-controller-manager", "kube-scheduler"} {
		c.lease("kube-system", name, controlNode+"_"+string(c.uid()), name, 15, 2*time.Second)
	}
}

// nodeIP returns an address from a range for documentation.
func nodeIP(name string) string {
	for i, node := range nodes() {
		if node == name {
			return fmt.Sprintf("192.0.2.%d", 10+i)
		}
	}
	return ""
}

// lease stores a lease that its holder renews.
func (c *cluster) lease(namespace, name, holder, manager string, seconds int32, every time.Duration) {
	acquired, renewed := metav1.NewMicroTime(start.Add(-12*day)), metav1.NewMicroTime(now)
	l := &coordinationv1.Lease{ObjectMeta: c.meta(namespace, name, clusterAge)}
	l.Spec = coordinationv1.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: &seconds, AcquireTime: &acquired, RenewTime: &renewed}
	wrote(l, manager, "", metav1.NewTime(now))
	c.repeat("leases", l, every)
}

// addBookkeeping stores what API servers keep for themselves.
func (c *cluster) addBookkeeping() {
	c.write("/registry/ranges/serviceips", encode(&corev1.RangeAllocation{Range: "10.96.0.0/16", Data: make([]byte, 64)}), 0)
	c.write("/registry/ranges/servicenodeports", encode(&corev1.RangeAllocation{Range: "30000-32767"}), 0)
	server := &corev1.Endpoints{Subsets: []corev1.EndpointSubset{{Addresses: []corev1.EndpointAddress{{IP: nodeIP(controlNode)}}}}} //nolint:staticcheck // an API server stores this type
	c.write("/registry/masterleases/"+nodeIP(controlNode), encode(server), 10*time.Second)
}
