package distro

import (
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// keySource is the key of Settings for the YAML file from which they were read.
const keySource = "read from"

// The keys that any etcd from 3.4 to 3.7 reads from its configuration file. Source: the JSON tags in embed/config.go and
// etcdmain/config.go of 3.4.13, 3.5.35, 3.6.16 and 3.7.5.
const (
	topKeys = `
		advertise-client-urls auth-token auth-token-ttl auto-compaction-mode auto-compaction-retention backend-batch-interval
		backend-batch-limit backend-bbolt-freelist-type bcrypt-cost bootstrap-defrag-threshold-megabytes cipher-suites
		client-transport-security compact-hash-check-time compaction-batch-limit compaction-sleep-interval corrupt-check-time cors
		data-dir debug discovery discovery-config discovery-fallback discovery-proxy discovery-srv discovery-srv-name
		distributed-tracing-address distributed-tracing-instance-id distributed-tracing-sampling-rate
		distributed-tracing-service-name downgrade-check-time election-timeout enable-distributed-tracing enable-grpc-gateway
		enable-log-rotation enable-pprof enable-v2 experimental-backend-bbolt-freelist-type
		experimental-bootstrap-defrag-threshold-megabytes experimental-compact-hash-check-enabled
		experimental-compact-hash-check-time experimental-compaction-batch-limit experimental-compaction-sleep-interval
		experimental-corrupt-check-time experimental-distributed-tracing-address experimental-distributed-tracing-instance-id
		experimental-distributed-tracing-sampling-rate experimental-distributed-tracing-service-name
		experimental-downgrade-check-time experimental-enable-distributed-tracing experimental-enable-lease-checkpoint
		experimental-enable-lease-checkpoint-persist experimental-enable-v2v3 experimental-initial-corrupt-check
		experimental-memory-mlock experimental-peer-skip-client-san-verification experimental-snapshot-catch-up-entries
		experimental-stop-grpc-service-on-defrag experimental-txn-mode-write-with-shared-buffer experimental-warning-apply-duration
		experimental-warning-unary-request-duration experimental-watch-progress-notify-interval feature-gates force-new-cluster
		grpc-additional-server-options grpc-keepalive-interval grpc-keepalive-min-time grpc-keepalive-timeout heartbeat-interval
		host-whitelist initial-advertise-peer-urls initial-cluster initial-cluster-state initial-cluster-token
		initial-election-tick-advance listen-client-http-urls listen-client-urls listen-metrics-urls listen-peer-urls log-format
		log-level log-output log-outputs log-package-levels log-rotation-config-json logger max-concurrent-streams max-learners
		max-request-bytes max-snapshots max-txn-ops max-wals memory-mlock metrics name peer-transport-security pre-vote proxy
		proxy-dial-timeout proxy-failure-wait proxy-read-timeout proxy-refresh-interval proxy-write-timeout quota-backend-bytes
		self-signed-cert-validity snapshot-catchup-entries snapshot-count socket-options strict-reconfig-check tls-max-version
		tls-min-version unsafe-no-fsync v2-deprecation wal-dir warning-apply-duration warning-unary-request-duration
		watch-progress-notify-interval`
	securityKeys = `allowed-cn allowed-hostname auto-tls cert-file client-cert-auth client-cert-file client-key-file key-file
		skip-client-san-verification trusted-ca-file`

	clientSecurity = "client-transport-security"
	peerSecurity   = "peer-transport-security"
)

// UnknownKey is a key that etcd ignores without a message. A key in a section is written as SECTION.KEY.
type UnknownKey struct {
	Name    string
	Nearest string // a key that exists, or "" if none is similar
}

// UnknownKeys returns the configuration file of the node's etcd, and its keys that no supported version knows.
func (n Node) UnknownKeys(root fs.FS) (file string, unknown []UnknownKey) {
	file = n.EtcdFlags[keySource]
	if file == "" {
		return "", nil
	}
	raw, _ := (&host{root: root}).read(file) // discovery reports a file that it cannot read
	var top map[string]any
	_ = yaml.Unmarshal(raw, &top)
	unknown = unknownIn(top, "", strings.Fields(topKeys))
	for i, key := range unknown { // a flag for TLS has another name in the file
		section := clientSecurity
		name, isOfPeers := strings.CutPrefix(key.Name, "peer-")
		if isOfPeers {
			section = peerSecurity
		}
		if slices.Contains(strings.Fields(securityKeys), name) {
			unknown[i].Nearest = section + "." + name
		}
	}
	for _, name := range []string{clientSecurity, peerSecurity} {
		section, _ := top[name].(map[string]any)
		unknown = append(unknown, unknownIn(section, name+".", strings.Fields(securityKeys))...)
	}
	return file, unknown
}

// unknownIn ignores case, as etcd does. It skips a key that does not look like a name, because that can be part of a value.
func unknownIn(section map[string]any, prefix string, known []string) (unknown []UnknownKey) {
	isName := regexp.MustCompile(`^[\w-]{1,64}$`).MatchString
	for _, name := range slices.Sorted(maps.Keys(section)) {
		if slices.Contains(known, strings.ToLower(name)) || !isName(name) {
			continue
		}
		key := UnknownKey{Name: prefix + name}
		if nearest := hint.Nearest(name, known); nearest != "" {
			key.Nearest = prefix + nearest
		}
		unknown = append(unknown, key)
	}
	return unknown
}
