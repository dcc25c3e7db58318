# Fails if the newest backup or the newest verified backup is too old.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: etcd-backup-age
spec:
  schedule: "47 * * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 600
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 600
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          dnsPolicy: Default # works even if the DNS of the cluster does not
          affinity: # a worker must not get the backups, which contain all Secrets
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
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: etcdkit
              image: etcdkit
              args: [snapshot, age, "@main", --max, 3h, --verified-max, 8d]
              env:
                - {name: XDG_STATE_HOME, value: /var/lib}
              envFrom:
                - secretRef: {name: etcdkit-s3, optional: true} # a role needs no keys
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
              emptyDir: {}
