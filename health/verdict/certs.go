package verdict

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// certs judges the dates of the certificates that the handshakes with a member have shown.
func (j *judge) certs(m cluster.Member) {
	for _, c := range m.Certs {
		who, what := m.Label(), fmt.Sprintf("the %s certificate at %s", c.Use, c.URL)
		if !slices.ContainsFunc(m.Certs, func(o cluster.Certificate) bool { return o.Use == c.Use && o.URL != c.URL }) {
			what = "the " + c.Use + " certificate" // members with the same certificate then share a line
		}
		if c.Use == cluster.CertClient { // the caller's own certificate is the same at every URL
			same := c.Subject + c.NotAfter.String()
			if slices.Contains(j.ownCerts, same) {
				continue
			}
			j.ownCerts = append(j.ownCerts, same)
			who, what = "", "your client certificate"
		}
		local, date := j.facts.Local, c.NotAfter.Format(time.DateOnly)
		switch left := c.NotAfter.Sub(j.facts.Time); {
		case c.IsAutomatic() && left <= 0:
			j.advise(problem.Info, who, problem.AutomaticCertificateExpired, local.Node.ToRenewAutomatic(), "the certificate of --peer-auto-tls expired on %s, but etcd does not check it", date)
		case c.IsAutomatic():
		case left <= 0:
			j.advise(problem.Critical, who, problem.CertificateExpires, local.Node.ToRenew(), "%s (%s) expired on %s", what, c.Subject, date)
		case left < j.limits.CertExpiry:
			j.advise(problem.Warning, who, problem.CertificateExpires, local.Node.ToRenew(), "%s (%s) expires in %s, on %s", what, c.Subject, output.Count(int(left/cluster.Day), "day"), date)
			j.problems[len(j.problems)-1].ExpiresIn = left
		}
	}
}

// handshakeNext returns the next step for a member that runs but fails the TLS handshake, and "" for any other. Its
// data is not the cause, so it must be neither replaced nor restored.
func handshakeNext(f cluster.Facts, m cluster.Member) string {
	hasExpired := func(c cluster.Certificate) bool { return !c.IsAutomatic() && !c.NotAfter.After(f.Time) }
	switch {
	case m.Reachable:
	case slices.ContainsFunc(m.Certs, hasExpired):
		return "renew the expired certificates first, then check again"
	case m.Cause == cluster.CauseTLS:
		return m.HintOrDefault()
	}
	return ""
}

// blameCertificates makes the report lead to the certificates, if they keep members from answering.
func (j *judge) blameCertificates() {
	for _, m := range j.facts.Members {
		next := handshakeNext(j.facts, m)
		for i, p := range j.problems {
			if next != "" && p.Group == problem.GroupReach && p.Severity == problem.Warning && p.Member == m.Label() {
				j.problems[i].Advice = hint.Text(next)
			}
		}
	}
	// An expired certificate comes before the problems that it causes.
	var expired, others []problem.Problem
	for _, p := range j.problems {
		if p.Group == problem.GroupCerts && p.Severity == problem.Critical {
			expired = append(expired, p)
		} else {
			others = append(others, p)
		}
	}
	copy(j.problems, append(expired, others...))
}
