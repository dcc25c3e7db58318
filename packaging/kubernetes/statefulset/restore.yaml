# The template of a Job that restores into the volume of one pod. It never runs by itself.
# Leave pod-name and backup-id as they are: the commands of docs/kubernetes.md replace them.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: etcd-restore
spec:
  suspend: true
  schedule: "@yearly"
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 7 # one for each member
  failedJobsHistoryLimit: 7
  jobTemplate:
    metadata:
      labels: {app: etcd-restore}
    spec:
      backoffLimit: 0
      template:
        metadata:
          labels: {app: etcd-restore}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext: # set the user and the groups as in the StatefulSet
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: etcdkit
              image: etcdkit
              args:
                - snapshot
                - restore
                - "@main/backup-id"
                - --name=pod-name
                # Set these two, and the mountPath of the data, as in the StatefulSet.
                - --data-dir=/data
                - --initial-cluster=etcd-0=http://etcd-0.etcd:2380,etcd-1=http://etcd-1.etcd:2380,etcd-2=http://etcd-2.etcd:2380
                - --move-aside
                # Clients that watch must notice that their caches are wrong.
                - --bump-revision=1000000000
                - --mark-compacted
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
                - {name: key, mountPath: /etc/etcdkit-key, readOnly: true}
                - {name: scratch, mountPath: /tmp}
                - {name: data, mountPath: /data}
          volumes:
            - name: config
              configMap: {name: etcdkit}
            - name: key
              secret: {secretName: etcdkit-key, optional: true, defaultMode: 0440} # decrypts the backups
            - name: scratch
              emptyDir: {}
            - name: data
              persistentVolumeClaim: {claimName: etcd-data-pod-name} # set the part before -pod-name
