# Archives every change of etcd. Add it to the directory of a distribution:
#
#   components: [../archive]
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - deployment.yaml
replacements: # use the version of the other jobs
  - source: {kind: CronJob, name: etcd-backup, fieldPath: spec.jobTemplate.spec.template.spec.containers.0.image}
    targets:
      - select: {kind: Deployment, name: etcd-archive}
        fieldPaths: [spec.template.spec.containers.0.image]
