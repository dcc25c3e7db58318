# Defragments etcd every week. Add it to the directory of a distribution:
#
#   components: [../defrag]
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - cronjob.yaml
replacements: # use the version of the other jobs
  - source: {kind: CronJob, name: etcd-backup, fieldPath: spec.jobTemplate.spec.template.spec.containers.0.image}
    targets:
      - select: {kind: CronJob, name: etcd-defrag}
        fieldPaths: [spec.jobTemplate.spec.template.spec.containers.0.image]
