# Backs up etcd every hour, from any control-plane node.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: etcd-backup
spec:
  schedule: "17 * * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 600
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      backoffLimit: 1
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
              args: [snapshot, save, "@main", --cluster, --require-quorum, --metrics-file, /var/lib/etcdkit/pod-backup.prom]
              env:
                - {name: XDG_STATE_HOME, value: /var/lib}
              envFrom:
                - secretRef: {name: etcdkit-s3, optional: true} # a role needs no keys
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              resources:
                requests: {cpu: 100m, memory: 256Mi} # enough for a database of 8 GiB
              volumeMounts:
                - {name: config, mountPath: /etc/etcdkit, readOnly: true}
                - {name: state, mountPath: /var/lib/etcdkit}
          volumes:
            - name: config
              configMap: {name: etcdkit}
            - name: state
              hostPath: {path: /var/lib/etcdkit, type: DirectoryOrCreate} # for the metrics file
