# The objects of Churn, which fills in the words that begin with a dollar sign.
apiVersion: v1
kind: Node
metadata:
  name: $NODE
  labels:
    kubernetes.io/arch: amd64
    kubernetes.io/hostname: $NODE
    kubernetes.io/os: linux
    node.kubernetes.io/instance-type: standard-4
    topology.kubernetes.io/zone: zone-a
  annotations:
    node.alpha.kubernetes.io/ttl: "0"
    volumes.kubernetes.io/controller-managed-attach-detach: "true"
---
apiVersion: v1
kind: Node
metadata: {name: $NODE}
status:
  capacity: {cpu: "4", memory: 16374584Ki, pods: "110", ephemeral-storage: 101430960Ki}
  allocatable: {cpu: 3920m, memory: 15223608Ki, pods: "110", ephemeral-storage: "93478772582"}
  addresses: [{type: Hostname, address: $NODE}]
  conditions:
  - {type: MemoryPressure, status: "False", lastHeartbeatTime: $NOW, reason: KubeletHasSufficientMemory, message: kubelet has sufficient memory available}
  - {type: DiskPressure, status: "False", lastHeartbeatTime: $NOW, reason: KubeletHasNoDiskPressure, message: kubelet has no disk pressure}
  - {type: PIDPressure, status: "False", lastHeartbeatTime: $NOW, reason: KubeletHasSufficientPID, message: kubelet has sufficient PID available}
  - {type: Ready, status: "True", lastHeartbeatTime: $NOW, reason: KubeletReady, message: kubelet is posting ready status}
  images:
  - {names: ["images.example/$APP@sha256:$DIGEST", "images.example/$APP:1.4.2"], sizeBytes: 93145720}
  - {names: ["images.example/proxy@sha256:$CONTAINER", "images.example/proxy:2.9"], sizeBytes: 41277533}
  nodeInfo: {architecture: amd64, operatingSystem: linux, containerRuntimeVersion: "containerd://2.1.4", kernelVersion: 6.12.48}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: $NODE}
spec: {holderIdentity: $NODE, leaseDurationSeconds: 40, renewTime: $NOW}
---
apiVersion: v1
kind: Pod
metadata:
  name: $POD
  labels: {app.kubernetes.io/name: $APP, app.kubernetes.io/managed-by: Helm, app.kubernetes.io/version: 1.4.2}
  annotations: {checksum/config: "$DIGEST", prometheus.io/scrape: "true", prometheus.io/port: "9090"}
spec:
  nodeName: $NODE
  securityContext: {runAsNonRoot: true, fsGroup: 2000, seccompProfile: {type: RuntimeDefault}}
  volumes:
  - {name: config, configMap: {name: $APP}}
  - {name: tls, secret: {secretName: $APP-tls}}
  - {name: cache, emptyDir: {}}
  containers:
  - name: app
    image: images.example/$APP:1.4.2
    args: [--config=/etc/app/config.yaml, --listen=:8080, --log-format=json]
    ports: [{name: http, containerPort: 8080}, {name: metrics, containerPort: 9090}]
    env:
    - {name: DATABASE_HOST, value: $APP-db.default.svc.cluster.local}
    - {name: DATABASE_PASSWORD, valueFrom: {secretKeyRef: {name: $APP-db, key: password}}}
    - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
    - {name: OTEL_SERVICE_NAME, value: $APP}
    resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 512Mi}}
    readinessProbe: {httpGet: {path: /ready, port: http}}
    livenessProbe: {httpGet: {path: /live, port: http}, initialDelaySeconds: 15}
    volumeMounts: [{name: config, mountPath: /etc/app}, {name: cache, mountPath: /var/cache/app}]
  - name: proxy
    image: images.example/proxy:2.9
    args: [--upstream=127.0.0.1:8080, --cert=/tls/tls.crt, --key=/tls/tls.key]
    ports: [{name: https, containerPort: 8443}]
    resources: {requests: {cpu: 10m, memory: 32Mi}}
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    volumeMounts: [{name: tls, mountPath: /tls, readOnly: true}]
---
apiVersion: v1
kind: Pod
metadata: {name: $POD}
status:
  phase: $PHASE
  podIP: $IP
  podIPs: [{ip: $IP}]
  conditions:
  - {type: Initialized, status: "True", lastTransitionTime: $NOW}
  - {type: ContainersReady, status: "True", lastTransitionTime: $NOW}
  - {type: Ready, status: "True", lastTransitionTime: $NOW}
  containerStatuses:
  - name: app
    image: images.example/$APP:1.4.2
    imageID: images.example/$APP@sha256:$DIGEST
    containerID: containerd://$CONTAINER
    ready: true
    restartCount: 0
    state: {running: {startedAt: $NOW}}
---
apiVersion: v1
kind: Event
metadata: {name: $POD}
involvedObject: {apiVersion: v1, kind: Pod, namespace: default, name: $POD, fieldPath: "spec.containers{app}"}
type: Normal
reason: Pulled
message: Container image "images.example/$APP:1.4.2" already present on machine
source: {component: kubelet, host: $NODE}
firstTimestamp: $NOW
lastTimestamp: $NOW
count: 1
---
apiVersion: v1
kind: Secret
metadata: {name: $POD, labels: {name: $APP, owner: helm, status: deployed}}
type: helm.sh/release.v1
data: {release: "$RANDOM"}
