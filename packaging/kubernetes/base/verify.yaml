# Restores the latest backup every week, in a directory of the pod, and checks that etcd serves it.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: etcd-backup-verify
spec:
  schedule: "23 3 * * 0"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 86400 # a skipped run makes etcd-backup-age fail for six days
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 14400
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
              args: [snapshot, verify, "@main", --latest, --drill]
              env:
                - {name: XDG_STATE_HOME, value: /var/lib}
              envFrom:
                - secretRef: {name: etcdkit-s3, optional: true} # a role needs no keys
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              resources:
                requests: {cpu: 100m, memory: 256Mi} # raise it to 1.5 times the size of the database
              volumeMounts:
                - {name: config, mountPath: /etc/etcdkit, readOnly: true}
                - {name: key, mountPath: /etc/etcdkit-key, readOnly: true}
                - {name: state, mountPath: /var/lib/etcdkit}
                - {name: scratch, mountPath: /tmp}
          volumes:
            - name: config
              configMap: {name: etcdkit}
            - name: key
              secret: {secretName: etcdkit-key, optional: true, defaultMode: 0440} # decrypts the backups
            - name: state
              emptyDir: {}
            - name: scratch
              emptyDir: {} # needs about twice the size of the database
