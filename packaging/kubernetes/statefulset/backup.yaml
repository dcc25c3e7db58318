# Backs up etcd every hour.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: etcd-backup
spec:
  schedule: "17 * * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 600
  jobTemplate:
    spec:
      backoffLimit: 1
      activeDeadlineSeconds: 7200
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: etcdkit
              image: etcdkit
              args: [snapshot, save, "@main", --cluster, --require-quorum]
              envFrom:
                - configMapRef: {name: etcdkit-env}
                - secretRef: {name: etcdkit-s3, optional: true} # a role needs no keys
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              resources:
                requests: {cpu: 100m, memory: 128Mi}
              volumeMounts:
                - {name: config, mountPath: /etc/etcdkit, readOnly: true}
                - {name: certificates, mountPath: /etc/etcdkit-tls, readOnly: true}
                - {name: scratch, mountPath: /tmp}
          volumes:
            - name: config
              configMap: {name: etcdkit}
            - name: certificates
              secret: {secretName: etcdkit-tls, optional: true, defaultMode: 0440}
            - name: scratch
              emptyDir: {}
