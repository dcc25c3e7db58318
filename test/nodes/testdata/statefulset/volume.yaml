apiVersion: v1
kind: PersistentVolume
metadata: {name: VOLUME, labels: {app: etcd}}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: default, name: etcd-data-POD}
  local: {path: /mnt/VOLUME}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [NODE]}]}]
