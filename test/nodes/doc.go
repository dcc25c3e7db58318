// Package nodes tests the guides on real nodes. Run it with make test-nodes.
//
// Each machine is systemd as process 1, in namespaces of its own. kubeadm, the kubelet, containerd, the control plane, etcd,
// minikube, SSH and the S3 server are real. kube-proxy and CoreDNS only sleep, so Services and DNS do not work. The machines have
// no route out, and change no setting of the kernel. There is no crictl: use pidof, or ctr -n k8s.io. minikube gets the stand-ins
// in testdata/minikube for crictl and sudo.
//
// In an incident, a test causes the fault, and an operator (follower_test.go) follows the steps of health without knowing it.
// The stage nodes of .ci/run has ten scenarios. INCIDENTS=all runs the others too, and VERBOSE=1 shows every command.
//
// The script prepare downloads the programs, and rig runs the machines. The scenarios share one cluster; after one that
// fails or destroys it, it returns to its first state. To keep it between runs, name a folder for it:
//
//	export RIG=/var/tmp/rig PATH=$PATH:$PWD/test/nodes
//	make test-nodes RUN=TestBackupJobs    # leaves the machines frozen
//	rig thaw
//	rig on cp1 etcdkit health
//	rig down && rm -r $RIG
//
// Without arguments, rig lists its commands and machines.
package nodes
