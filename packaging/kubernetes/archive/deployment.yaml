# Archives every change of etcd. Of the two pods, one is active and the other one on standby. The directory of
# the distribution adds the certificates.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: etcd-archive
  namespace: etcdkit
spec:
  replicas: 2 # 1 if the cluster has only one control-plane node
  strategy:
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1} # there may be no node for an additional pod
  selector:
    matchLabels: {app: etcd-archive}
  template:
    metadata:
      labels: {app: etcd-archive}
    spec:
      automountServiceAccountToken: false
      dnsPolicy: Default # works even if the DNS of the cluster does not
      hostNetwork: true # etcd listens on the addresses of the node
      terminationGracePeriodSeconds: 180 # it stores what it has received before it ends
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: node-role.kubernetes.io/control-plane, operator: Exists}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: etcd-archive}
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists}
        - {key: node-role.kubernetes.io/master, operator: Exists} # OpenShift
        - {key: node-role.kubernetes.io/etcd, operator: Exists} # RKE2
        - {key: CriticalAddonsOnly, operator: Exists} # k3s, RKE2
      securityContext:
        runAsUser: 0 # only root can read the keys of etcd
        runAsGroup: 0
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: etcdkit
          image: etcdkit
          args: [snapshot, archive, "@main", --cluster, --spool, /var/lib/etcdkit/spool, --metrics-file, /var/lib/etcdkit/pod-archive.prom]
          env:
            - {name: XDG_STATE_HOME, value: /var/lib}
          envFrom:
            - secretRef: {name: etcdkit-s3, optional: true} # a role needs no keys
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 100m, memory: 256Mi} # it also saves snapshots
          volumeMounts:
            - {name: config, mountPath: /etc/etcdkit, readOnly: true}
            - {name: state, mountPath: /var/lib/etcdkit}
      volumes:
        - name: config
          configMap: {name: etcdkit}
        - name: state
          hostPath: {path: /var/lib/etcdkit, type: DirectoryOrCreate} # for the spool and the metrics file
