apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
certificateKey: "@KEY@"
patches: {directory: /root/kubeadm/patches}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.34.3 # without it, kubeadm asks the internet
controlPlaneEndpoint: 10.99.0.1:6443
networking: {podSubnet: 10.244.0.0/16}
etcd: # a busy machine must not cause elections
  local:
    extraArgs: [{name: heartbeat-interval, value: "250"}, {name: election-timeout, value: "2500"}]
# Only the first node runs these two. With a lease, they would end in each outage, and start later each time.
controllerManager:
  extraArgs: [{name: leader-elect, value: "false"}, {name: node-monitor-grace-period, value: 10m}]
scheduler:
  extraArgs: [{name: leader-elect, value: "false"}]
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
maxPods: 200 # not needed: shows whether a recovery keeps the settings
imageGCHighThresholdPercent: 100 # a deleted image cannot be pulled again
evictionHard: {nodefs.available: 0%, nodefs.inodesFree: 0%, imagefs.available: 0%}
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables # likewise
