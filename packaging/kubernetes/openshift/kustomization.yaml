# For OpenShift 4.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
  - scc.yaml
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
                securityContext:
                  seLinuxOptions: {type: spc_t} # SELinux hides the node's files from other types
                containers:
                  - name: etcdkit
                    env:
                      - {name: ETCDKIT_DISCOVER, value: openshift}
                    volumeMounts:
                      - {name: certificates, mountPath: /etc/kubernetes/static-pod-resources/etcd-certs, readOnly: true}
                volumes:
                  - name: certificates
                    hostPath: {path: /etc/kubernetes/static-pod-resources/etcd-certs, type: Directory}
  - target: {kind: Deployment, name: etcd-archive} # only with the component ../archive
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: any
      spec:
        template:
          spec:
            securityContext:
              seLinuxOptions: {type: spc_t} # SELinux hides the node's files from other types
            containers:
              - name: etcdkit
                env:
                  - {name: ETCDKIT_DISCOVER, value: openshift}
                volumeMounts:
                  - {name: certificates, mountPath: /etc/kubernetes/static-pod-resources/etcd-certs, readOnly: true}
            volumes:
              - name: certificates
                hostPath: {path: /etc/kubernetes/static-pod-resources/etcd-certs, type: Directory}
  - target: {kind: Namespace, name: etcdkit}
    patch: |-
      apiVersion: v1
      kind: Namespace
      metadata:
        name: etcdkit
        annotations:
          openshift.io/node-selector: "" # the default selector excludes control-plane nodes
  # Clusters that were installed before 4.12 have only the old label. kubectl warns about it.
  - target: {kind: CronJob}
    patch: |-
      - op: add
        path: /spec/jobTemplate/spec/template/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms/-
        value: {matchExpressions: [{key: node-role.kubernetes.io/master, operator: Exists}]}
  - target: {kind: Deployment, name: etcd-archive}
    patch: |-
      - op: add
        path: /spec/template/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms/-
        value: {matchExpressions: [{key: node-role.kubernetes.io/master, operator: Exists}]}
