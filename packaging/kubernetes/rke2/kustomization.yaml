# For RKE2.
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
                affinity: # etcd can have nodes of its own
                  nodeAffinity:
                    requiredDuringSchedulingIgnoredDuringExecution:
                      nodeSelectorTerms:
                        - matchExpressions:
                            - {key: node-role.kubernetes.io/etcd, operator: Exists}
                securityContext:
                  seLinuxOptions: {type: spc_t} # SELinux hides the node's files from other types
                containers:
                  - name: etcdkit
                    env:
                      - {name: ETCDKIT_DISCOVER, value: rke2}
                    securityContext:
                      capabilities: {add: [DAC_OVERRIDE]} # with a CIS profile, only the user etcd may read etcd's CA
                    volumeMounts:
                      - {name: certificates, mountPath: /var/lib/rancher/rke2/server/tls/etcd, readOnly: true}
                volumes:
                  - name: certificates
                    hostPath: {path: /var/lib/rancher/rke2/server/tls/etcd, type: Directory}
  - target: {kind: Deployment, name: etcd-archive} # only with the component ../archive
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: any
      spec:
        template:
          spec:
            affinity: # etcd can have nodes of its own
              nodeAffinity:
                requiredDuringSchedulingIgnoredDuringExecution:
                  nodeSelectorTerms:
                    - matchExpressions:
                        - {key: node-role.kubernetes.io/etcd, operator: Exists}
            securityContext:
              seLinuxOptions: {type: spc_t} # SELinux hides the node's files from other types
            containers:
              - name: etcdkit
                env:
                  - {name: ETCDKIT_DISCOVER, value: rke2}
                securityContext:
                  capabilities: {add: [DAC_OVERRIDE]} # with a CIS profile, only the user etcd may read etcd's CA
                volumeMounts:
                  - {name: certificates, mountPath: /var/lib/rancher/rke2/server/tls/etcd, readOnly: true}
            volumes:
              - name: certificates
                hostPath: {path: /var/lib/rancher/rke2/server/tls/etcd, type: Directory}
