# For clusters that kubeadm made, with etcd on the control-plane nodes.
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
                securityContext:
                  seLinuxOptions: {type: spc_t} # SELinux hides the node's files from other types
                containers:
                  - name: etcdkit
                    env:
                      - {name: ETCDKIT_DISCOVER, value: kubeadm}
                    volumeMounts:
                      - {name: certificates, mountPath: /etc/kubernetes/pki/etcd, readOnly: true}
                volumes:
                  - name: certificates
                    hostPath: {path: /etc/kubernetes/pki/etcd, type: Directory}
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
                  - {name: ETCDKIT_DISCOVER, value: kubeadm}
                volumeMounts:
                  - {name: certificates, mountPath: /etc/kubernetes/pki/etcd, readOnly: true}
            volumes:
              - name: certificates
                hostPath: {path: /etc/kubernetes/pki/etcd, type: Directory}
