# The jobs without the place of etcd's certificates. Apply one of the directories beside this one.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: etcdkit
resources:
  - ../namespace
  - backup.yaml
  - verify.yaml
  - age.yaml
  - scan.yaml
configMapGenerator:
  - name: etcdkit
    files: [config.yaml]
images:
  - name: etcdkit
    newName: ghcr.io/etcdkit/etcdkit
    newTag: latest # set the version that you have tested
