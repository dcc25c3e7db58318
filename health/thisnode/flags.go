package thisnode

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
)

// removedFlag is a flag that etcd has given up.
type removedFlag struct {
	in        string // the first version without it
	successor string // a flag or a feature gate that the version before it knows too, or ""
}

const featureGate = "feature-gates="

func removedFlags() map[string]removedFlag {
	all := map[string]removedFlag{"discovery": {in: "3.7"}, "discovery-proxy": {in: "3.7"}}
	for name := range strings.FieldsSeq(`enable-v2 experimental-enable-v2v3 proxy proxy-dial-timeout proxy-failure-wait
		proxy-read-timeout proxy-refresh-interval proxy-write-timeout`) {
		all[name] = removedFlag{in: "3.6"}
	}
	for name := range strings.FieldsSeq(`bootstrap-defrag-threshold-megabytes compact-hash-check-time compaction-batch-limit
		compaction-sleep-interval corrupt-check-time distributed-tracing-address distributed-tracing-instance-id
		distributed-tracing-sampling-rate distributed-tracing-service-name downgrade-check-time enable-distributed-tracing
		memory-mlock peer-skip-client-san-verification snapshot-catchup-entries warning-apply-duration
		warning-unary-request-duration watch-progress-notify-interval`) {
		all["experimental-"+name] = removedFlag{"3.7", name}
	}
	all["experimental-snapshot-catch-up-entries"] = all["experimental-snapshot-catchup-entries"] // its name in a configuration file
	for name, gate := range map[string]string{
		"compact-hash-check-enabled":        "CompactHashCheck",
		"enable-lease-checkpoint":           "LeaseCheckpoint",
		"enable-lease-checkpoint-persist":   "LeaseCheckpointPersist",
		"initial-corrupt-check":             "InitialCorruptCheck",
		"stop-grpc-service-on-defrag":       "StopGRPCServiceOnDefrag",
		"txn-mode-write-with-shared-buffer": "TxnModeWriteWithSharedBuffer",
	} {
		all["experimental-"+name] = removedFlag{"3.7", featureGate + gate}
	}
	return all
}

// advice says what to do with the setting of that name.
func (r removedFlag) advice(name string, settings distro.Settings) string {
	successor := r.successor
	if strings.HasPrefix(successor, featureGate) {
		successor += fmt.Sprintf("=%t", settings.IsOn(name))
	}
	if successor == "" {
		return "remove " + settings.Spelling(name, name)
	}
	return "replace " + settings.Spelling(name, name) + " with " + settings.Spelling(name, successor)
}

// JudgeUpgrade returns the settings of a node's etcd that a minor version does not know. etcd refuses such a flag,
// but ignores such a variable or key.
func JudgeUpgrade(n distro.Node, to string) (all []problem.Problem) {
	gone := removedFlags()
	for _, name := range slices.Sorted(maps.Keys(n.EtcdFlags)) {
		old := gone[name]
		if old.in != to {
			continue
		}
		spelled := n.EtcdFlags.Spelling(name, name)
		severity, evidence, next := problem.Warning, "etcd "+to+" ignores "+spelled, old.advice(name, n.EtcdFlags)+inSettings(n)
		if n.EtcdFlags.IsFlag(name) {
			severity, evidence = problem.Critical, "etcd "+to+" does not start with "+spelled
		}
		switch {
		case n.Advice.OwnsMembers:
			severity, next = problem.Info, n.Name+" updates its own settings; if you have added this one, "+next
		case n.Name == distro.Kubeadm:
			next += ", and in the ConfigMap kubeadm-config if it is there"
		}
		all = append(all, problem.New(severity, problem.UpgradeFlag, evidence, next))
	}
	return all
}
