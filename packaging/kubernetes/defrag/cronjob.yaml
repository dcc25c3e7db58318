# Defragments the members that have enough unused space, one at a time. It cannot check their free disk space.
# A cluster of one member serves no requests meanwhile.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: etcd-defrag
  namespace: etcdkit
spec:
  schedule: "37 2 * * 0"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 600
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 7200
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          dnsPolicy: Default # works even if the DNS of the cluster does not
          hostNetwork: true # etcd listens on the addresses of the node
          affinity:
            nodeAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                nodeSelectorTerms:
                  - matchExpressions:
                      - {key: node-role.kubernetes.io/control-plane, operator: Exists}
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
              args: [defrag-all, --wait-for-lock, 30m]
              env:
                - {name: XDG_STATE_HOME, value: /var/lib}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              resources:
                requests: {cpu: 100m, memory: 128Mi}
              volumeMounts:
                - {name: config, mountPath: /etc/etcdkit, readOnly: true}
                - {name: state, mountPath: /var/lib/etcdkit}
          volumes:
            - name: config
              configMap: {name: etcdkit}
            - name: state
              hostPath: {path: /var/lib/etcdkit, type: DirectoryOrCreate} # for the journal and the local lock
