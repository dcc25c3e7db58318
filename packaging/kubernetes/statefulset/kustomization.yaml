# For an etcd that runs as a StatefulSet. Apply this directory in its namespace.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - client.yaml
  - backup.yaml
  - restore.yaml
configMapGenerator:
  - name: etcdkit
    files: [config.yaml]
  - name: etcdkit-env
    literals:
      - ETCDKIT_ENDPOINTS=http://etcd-0.etcd:2379,http://etcd-1.etcd:2379,http://etcd-2.etcd:2379
      # For TLS, from the Secret etcdkit-tls:
      # - ETCDKIT_CACERT=/etc/etcdkit-tls/ca.crt
      # - ETCDKIT_CERT=/etc/etcdkit-tls/tls.crt
      # - ETCDKIT_KEY=/etc/etcdkit-tls/tls.key
images:
  - name: etcdkit
    newName: ghcr.io/etcdkit/etcdkit
    newTag: latest # set the version that you have tested
