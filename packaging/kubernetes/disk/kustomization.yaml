# Measures the disk of one node before etcd runs on it. The namespace is not a part of this
# directory, because "kubectl delete -k" would delete the backup jobs with it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: etcdkit
resources:
  - job.yaml
images:
  - name: etcdkit
    newName: ghcr.io/etcdkit/etcdkit
    newTag: latest # set the version that you have tested
