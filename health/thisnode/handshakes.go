package thisnode

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/output"
)

// handshakeFault is a reason for which members that run cannot connect to each other.
type handshakeFault struct {
	errors     []string // the error of a warning contains one of them
	what, next string
}

// handshakeFaults returns the known reasons. The first one that matches an error applies.
func handshakeFaults() []handshakeFault {
	return []handshakeFault{
		{
			[]string{"does not match any of DNSNames", "certificate is valid for", "doesn't contain any IP SANs"},
			"a peer certificate lacks an address of its member",
			"issue that member's peer certificate for the host of its peer URL, and for the address from which it connects to the others",
		},
		{
			[]string{"does not look like a TLS handshake", "HTTP response to HTTPS client"},
			"some peer URLs use http, and others https",
			"make the scheme in --listen-peer-urls of each member the one that the member list has for it",
		},
		{
			[]string{"x509: ", "tls: bad certificate", "tls: unknown certificate", "tls: expired certificate"},
			"the members do not accept each other's certificates",
			"give all members valid peer certificates from the CA in --peer-trusted-ca-file, with the usages serverAuth and clientAuth; " +
				"if that CA is new, restart all members",
		},
	}
}

func handshakeFaultOf(failure string) (handshakeFault, bool) {
	for _, fault := range handshakeFaults() {
		if containsAny(failure, fault.errors) {
			return fault, true
		}
	}
	return handshakeFault{}, false
}

// failedHandshakes is a fault in etcd's recent warnings about its peers. Its count is 0 if there is none.
type failedHandshakes struct {
	handshakeFault
	count   int
	example string // the last error
}

// otherFault stands for the errors of a connection that nothing else explains, such as that of a proxy.
func otherFault() handshakeFault {
	return handshakeFault{what: "etcd cannot connect to its peers", next: "repair that cause; check the peer URLs, and the proxy variables of etcd, such as HTTPS_PROXY"}
}

// isUnexplained reports whether the error of a connection says more than that a peer is silent, or has just ended.
func isUnexplained(failure string) bool {
	what, _ := explainPeerError(failure)
	return failure != "" && what == failedPeerConnection && !containsAny(failure, []string{"EOF", "connection reset", "broken pipe", "context canceled"})
}

const (
	// handshakeWindow is how far back the warnings count.
	handshakeWindow = time.Minute
	// minRejections sets peers apart from other callers, such as this program: a peer tries several times a second.
	minRejections = 60
	// minProbes is for the member's own attempts. It reports two for each peer every 5 seconds.
	minProbes = 3

	proberWarning = "prober detected unhealthy status"
)

// failedHandshakesIn reads the latest run. It ignores errors that only mean that a peer is silent.
func failedHandshakesIn(runs []etcdlog.Run, now time.Time) failedHandshakes {
	if len(runs) == 0 {
		return failedHandshakes{}
	}
	faults := append(handshakeFaults(), otherFault())
	rejections, probes := make([]failedHandshakes, len(faults)), make([]failedHandshakes, len(faults))
	for _, l := range runs[len(runs)-1] {
		if now.Sub(l.Time) > handshakeWindow {
			continue
		}
		entry := etcdlog.Parse(l.Text)
		i := slices.IndexFunc(faults, func(f handshakeFault) bool { return containsAny(entry.Field("error"), f.errors) })
		if i < 0 && entry.Text == proberWarning && isUnexplained(entry.Field("error")) {
			i = len(faults) - 1
		}
		switch {
		case i < 0:
		case entry.Text == "rejected connection on peer endpoint":
			rejections[i] = failedHandshakes{faults[i], rejections[i].count + 1, entry.Field("error")}
		case entry.Text == proberWarning:
			probes[i] = failedHandshakes{faults[i], probes[i].count + 1, entry.Field("error")}
		}
	}
	// The order of the faults decides: a member that refuses a certificate knows why, while its peer only sees the refusal.
	for i := range faults {
		if rejections[i].count >= minRejections {
			return rejections[i]
		}
		if probes[i].count >= minProbes {
			return probes[i]
		}
	}
	return failedHandshakes{}
}

func containsAny(text string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}

// peerConnections reports why a member that runs has not joined its cluster.
func (f Facts) peerConnections() []problem.Problem {
	h := f.handshakes
	isExplained := f.unloadedCA() != "" || f.trust.peerFault != "" || f.earlyCertificates() != nil || f.foreignCertificates() != nil
	if h.count == 0 || f.isDown() || isExplained {
		return nil
	}
	attempt := "failed handshake"
	if h.errors == nil {
		attempt = "failed connection"
	}
	return find(problem.Warning, problem.PeerHandshakes, h.next, "%s: in the last minute, etcd has logged %s with its peers: %s",
		h.what, output.Count(h.count, attempt), shown(h.example))
}
