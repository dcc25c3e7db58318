# The etcd of an application. The nodes have no Services or DNS, so it uses their network, with ports of its own.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: etcd}
spec:
  serviceName: etcd
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: etcd}}
  template:
    metadata: {labels: {app: etcd}}
    spec:
      hostNetwork: true
      securityContext: {runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532}
      containers:
        - name: etcd
          image: etcd-of-the-nodes
          args:
            - --name=$(POD)
            - --data-dir=/data
            - --listen-client-urls=http://0.0.0.0:3379
            - --listen-peer-urls=http://0.0.0.0:3380
            - --advertise-client-urls=http://$(POD).etcd:3379
            - --initial-advertise-peer-urls=http://$(POD).etcd:3380
            - --initial-cluster=etcd-0=http://etcd-0.etcd:3380,etcd-1=http://etcd-1.etcd:3380,etcd-2=http://etcd-2.etcd:3380
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: ETCD_INITIAL_CLUSTER_STATE, value: new}
          readinessProbe: {httpGet: {path: /readyz, port: 3379}, periodSeconds: 1}
          volumeMounts: [{name: etcd-data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: etcd-data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
