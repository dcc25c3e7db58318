# For Talos Linux, whose etcd and its keys belong to user 60.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
patches:
  - target: {kind: CronJob, name: etcd-backup|etcd-secrets-scan|etcd-defrag}
    patch: |-
      apiVersion: batch/v1
      kind: CronJob
      metadata:
        name: any
      spec:
        jobTemplate:
          spec:
            template:
              spec:
                securityContext: {runAsUser: 60, runAsGroup: 60}
                containers:
                  - name: etcdkit
                    env:
                      - {name: ETCDKIT_ENDPOINTS, value: https://localhost:2379}
                      - {name: ETCDKIT_CACERT, value: /system/secrets/etcd/ca.crt}
                      - {name: ETCDKIT_CERT, value: /system/secrets/etcd/admin.crt}
                      - {name: ETCDKIT_KEY, value: /system/secrets/etcd/admin.key}
                    volumeMounts:
                      - {name: certificates, mountPath: /system/secrets/etcd, readOnly: true}
                volumes:
                  - name: certificates
                    hostPath: {path: /system/secrets/etcd, type: Directory}
                  - {name: state, hostPath: null, emptyDir: {}} # user 60 cannot write to new directories of the node
  - target: {kind: Deployment, name: etcd-archive} # only with the component ../archive
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: any
      spec:
        template:
          spec:
            securityContext: {runAsUser: 60, runAsGroup: 60}
            containers:
              - name: etcdkit
                env:
                  - {name: ETCDKIT_ENDPOINTS, value: https://localhost:2379}
                  - {name: ETCDKIT_CACERT, value: /system/secrets/etcd/ca.crt}
                  - {name: ETCDKIT_CERT, value: /system/secrets/etcd/admin.crt}
                  - {name: ETCDKIT_KEY, value: /system/secrets/etcd/admin.key}
                volumeMounts:
                  - {name: certificates, mountPath: /system/secrets/etcd, readOnly: true}
            volumes:
              - name: certificates
                hostPath: {path: /system/secrets/etcd, type: Directory}
              - {name: state, hostPath: null, emptyDir: {}} # user 60 cannot write to new directories of the node
