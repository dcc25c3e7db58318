package thisnode

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Symptom is trouble that the clients of etcd log, too.
type Symptom struct {
	Messages   []string // a line contains one of them
	What, Next string
	// Section is the heading of its table in the page of errors, and Guide a link from there. Both can be "".
	Section, Guide string

	severity problem.Severity // Info if a cluster that is well has it now and then
	code     problem.Code
}

// The sections of the page of errors.
const writes, silence = "Writes fail", "Members do not answer"

// Symptoms returns the known symptoms. The first one that matches a message applies.
func Symptoms() []Symptom {
	const slow = "../health.md#find-out-why-etcd-is-slow"
	findSlow := "find the cause:" + hint.Command("etcdkit", "slowlog")
	note := func(section, what, next, guide string, messages ...string) Symptom {
		return Symptom{messages, what, next, section, guide, problem.Info, problem.LogMessage}
	}
	warning := func(section, what, next, guide string, messages ...string) Symptom {
		return Symptom{messages, what, next, section, guide, problem.Warning, problem.LogMessage}
	}
	return []Symptom{
		fullDatabase(),
		corruptData(),
		note(writes, "the quorum is lost, or an election is running", "find the members that are down", "#members-do-not-answer",
			"etcdserver: no leader", "etcdserver: request timed out"),
		note(writes, "a member has restarted, or a disk or the network is slow", findSlow, slow, "etcdserver: leader changed"),
		note(writes, "a request exceeds etcd's limit, by default 1.5 MiB", "find large objects:"+hint.Command("etcdkit", "kube", "du"), "", "request is too large"),
		warning(writes, "writes arrive faster than the members apply them", "find the writer:"+hint.Command("etcdkit", "slowlog"), slow, "etcdserver: too many requests"),
		expiredCertificate(),
		warning(silence, "another CA has signed the certificate of the other side", "give the client etcd's CA, as with --cacert", "",
			"certificate signed by unknown authority", "server's certificate is not trusted"),
		warning(silence, "the address is not in the certificate", "use a name or an address that the certificate contains", "",
			"certificate is for another host name", "certificate is valid for"),
		warning(silence, "the client certificate has expired, or is from another CA", "give the client a valid certificate from etcd's CA, as with --cert and --key", "",
			"bad certificate", "rejected the client certificate"),
		warning(silence, "the user is missing, or lacks a role", "set the user, and check its roles", "../connect.md#tls-and-passwords",
			"etcdserver: permission denied", "user name is empty"),
		{
			[]string{"cluster ID mismatch"},
			"a member belongs to another cluster, often after a restore", "compare the two clusters, and keep one; delete no data yet",
			silence, "outage.md#there-are-two-clusters", problem.Critical, problem.LogOtherCluster,
		},
		unlistedServer(),
		failedDecryption(),
		note(silence, "etcd is not running on that host", "find out why it has ended", "#etcd-does-not-start", "connection refused"),
		note(silence, "the member hangs or has no quorum, a firewall drops packets, or the scheme is wrong",
			"check the cluster with the endpoints and certificates of that client", "", "context deadline exceeded"),
		note("", "etcd is slow", findSlow, "", "apply request took too long", "slow fdatasync", "failed to send out heartbeat on time"),
		note("", "the clocks of two members differ", "check the time service on both hosts", "", "prober found high clock drift"),
	}
}

func fullDatabase() Symptom {
	return Symptom{
		[]string{"database space exceeded", "exceeded backend quota", "etcdserver: no space", "alarm:NOSPACE"},
		"the database has reached its quota, so the alarm NOSPACE refuses writes",
		"compact and defragment the database, and disarm the alarm:" + hint.Command("etcdkit", "alarm", "recover"),
		writes, "../maintenance.md#recover-from-nospace", problem.Critical, problem.LogAlarm,
	}
}

func corruptData() Symptom {
	return Symptom{
		[]string{"etcdserver: corrupt cluster", "alarm:CORRUPT"},
		"the data of the members differs, so the alarm CORRUPT refuses requests", "find the member that differs with health --hash, and replace it",
		writes, "../outage.md#one-member-is-corrupt", problem.Critical, problem.LogAlarm,
	}
}

func expiredCertificate() Symptom {
	return Symptom{
		[]string{"certificate has expired", "tls: expired certificate"},
		"a certificate has expired, or a clock is wrong",
		"check the clocks; renew the certificates of etcd and of its clients, as with kubeadm certs renew, and restart those programs",
		silence, "../outage.md#certificates-have-expired", problem.Warning, problem.LogCertificate,
	}
}

func unlistedServer() Symptom {
	return Symptom{
		[]string{"not a member of the etcd cluster"},
		"the member list has another address or name for this server",
		"give the node its old address and name again; otherwise, remove the node and join it again, or run --cluster-reset if it is the only server",
		silence, "", problem.Critical, problem.LogNotAMember,
	}
}

// failedDecryption has the texts of k8s.io/apiserver/pkg/storage/value.
func failedDecryption() Symptom {
	return Symptom{
		Messages: []string{"no matching key was found", "no matching prefix found", "identity transformer tried to read encrypted data", "unable to transform key"},
		What:     "an API server cannot decrypt stored objects",
		Next:     "on its node, find the key that it lacks:" + hint.Command("etcdkit", "secrets", "scan", "--decrypt-check"),
		severity: problem.Warning, code: problem.APIServerCannotDecrypt,
	}
}

// isErrorOfClient reports whether a text has an answer of etcd, with which a client may end, and no reason for etcd to do so.
func isErrorOfClient(text string) bool {
	isAnswer := strings.Contains(text, "etcdserver: ") && !isKnown(text)
	return isAnswer && slices.ContainsFunc(Symptoms(), func(s Symptom) bool { return containsAny(text, s.Messages) })
}
