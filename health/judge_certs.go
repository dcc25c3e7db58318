package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// certs judges the dates of the certificates that the handshakes with a member have shown.
func (j *judge) certs(m Member) {
	for _, c := range m.Certs {
		who, what := m.Label(), fmt.Sprintf("the %s certificate at %s", c.Use, c.URL)
		if !slices.ContainsFunc(m.Certs, func(o Certificate) bool { return o.Use == c.Use && o.URL != c.URL }) {
			what = "the " + c.Use + " certificate" // members with the same certificate then share a line
		}
		if c.Use == certClient { // the caller's own certificate is the same at every URL
			same := c.Subject + c.NotAfter.String()
			if slices.Contains(j.ownCerts, same) {
				continue
			}
			j.ownCerts = append(j.ownCerts, same)
			who, what = "", "your client certificate"
		}
		local, date := j.facts.local, c.NotAfter.Format(time.DateOnly)
		switch left := c.NotAfter.Sub(j.facts.Time); {
		case c.isAutomatic() && left <= 0:
			j.advise(Info, who, problem.AutomaticCertificateExpired, local.Node.ToRenewAutomatic(), "the certificate of --peer-auto-tls expired on %s, but etcd does not check it", date)
		case c.isAutomatic():
		case left <= 0:
			j.advise(Critical, who, problem.CertificateExpires, local.Node.ToRenew(), "%s (%s) expired on %s", what, c.Subject, date)
		case left < j.limits.CertExpiry:
			j.advise(Warning, who, problem.CertificateExpires, local.Node.ToRenew(), "%s (%s) expires in %s, on %s", what, c.Subject, output.Count(int(left/day), "day"), date)
			j.problems[len(j.problems)-1].ExpiresIn = left
		}
	}
}

// isAutomatic reports whether etcd has created the certificate because of --peer-auto-tls.
func (c Certificate) isAutomatic() bool {
	const subject = "O=etcd"
	return c.Use == certPeer && c.Subject == subject && c.Issuer == subject && c.authority == ""
}

// handshakeNext returns the next step for a member that runs but fails the TLS handshake, and "" for any other. Its
// data is not the cause, so it must be neither replaced nor restored.
func (f Facts) handshakeNext(m Member) string {
	hasExpired := func(c Certificate) bool { return !c.isAutomatic() && !c.NotAfter.After(f.Time) }
	switch {
	case m.Reachable:
	case slices.ContainsFunc(m.Certs, hasExpired):
		return "renew the expired certificates first, then check again"
	case m.cause == causeTLS:
		return m.advice()
	}
	return ""
}

// blameCertificates makes the report lead to the certificates, if they keep members from answering.
func (j *judge) blameCertificates() {
	for _, m := range j.facts.Members {
		next := j.facts.handshakeNext(m)
		for i, p := range j.problems {
			if next != "" && p.Check == KindReach && p.Severity == Warning && p.Member == m.Label() {
				j.problems[i].Advice = hint.Text(next)
			}
		}
	}
	// An expired certificate comes before the problems that it causes.
	var expired, others []Problem
	for _, p := range j.problems {
		if p.Check == KindCerts && p.Severity == Critical {
			expired = append(expired, p)
		} else {
			others = append(others, p)
		}
	}
	copy(j.problems, append(expired, others...))
}
