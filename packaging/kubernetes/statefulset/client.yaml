# An idle pod for "kubectl exec". It reaches each member and the repository.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: etcdkit
spec:
  selector:
    matchLabels: {app: etcdkit}
  template:
    metadata:
      labels: {app: etcdkit}
    spec:
      terminationGracePeriodSeconds: 1
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: etcdkit
          image: etcdkit
          # The image has no "sleep". This command waits for input, also while etcd is down.
          args: [kube, decode]
          stdin: true
          envFrom:
            - configMapRef: {name: etcdkit-env}
            - secretRef: {name: etcdkit-s3, optional: true} # a role needs no keys
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: config, mountPath: /etc/etcdkit, readOnly: true}
            - {name: certificates, mountPath: /etc/etcdkit-tls, readOnly: true}
            - {name: key, mountPath: /etc/etcdkit-key, readOnly: true}
            - {name: scratch, mountPath: /tmp}
      volumes:
        - name: config
          configMap: {name: etcdkit}
        - name: certificates
          secret: {secretName: etcdkit-tls, optional: true, defaultMode: 0440}
        - name: key
          secret: {secretName: etcdkit-key, optional: true, defaultMode: 0440} # decrypts the backups
        - name: scratch
          emptyDir: {}
