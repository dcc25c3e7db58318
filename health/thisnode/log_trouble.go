package thisnode

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// This file finds the outages during which etcd keeps running.

const stopOtherEtcd = "stop the other etcd that uses this data directory, such as that of an old container; delete no file"

func lockedDatabase() Symptom {
	return Symptom{
		What: "etcd waits for its database, which another process has locked, or which is slow to open", Next: stopOtherEtcd,
		severity: problem.Critical, code: problem.LogLocked,
	}
}

type troubleKind int

const (
	noTrouble troubleKind = iota
	expired
	noSpaceAlarm
	corruptAlarm
	locked
	notAMember
	troubleKinds
)

func (k troubleKind) describe() Symptom {
	describe := [troubleKinds]func() Symptom{expired: expiredCertificate, noSpaceAlarm: fullDatabase, corruptAlarm: corruptData, locked: lockedDatabase, notAMember: unlistedServer}[k]
	if describe == nil {
		return Symptom{}
	}
	return describe()
}

// troubleIn returns what a message or its error is a sign of.
func troubleIn(text string) troubleKind {
	switch {
	case containsAny(text, expiredCertificate().Messages):
		return expired
	case strings.Contains(text, ": NOSPACE"), containsAny(text, fullDatabase().Messages): // the first is the field of an alarm
		return noSpaceAlarm
	case strings.Contains(text, ": CORRUPT"), containsAny(text, corruptData().Messages):
		return corruptAlarm
	case containsAny(text, unlistedServer().Messages):
		return notAMember
	}
	return noTrouble
}

func isWarning(l *etcdlog.Line) bool { return l.Level == "warn" || l.Level == "error" }

// withError returns a message and its error. Other fields can contain stored values.
func withError(l *etcdlog.Line) string {
	if detail := cmp.Or(l.Field("error"), l.Field("alarm")); detail != "" {
		return l.Text + ": " + detail
	}
	return l.Text
}

func (s *LogTracker) addTrouble(l *etcdlog.Line) {
	switch {
	case l.Text == etcdlog.DatabaseLocked:
		s.extend(&s.troubles[locked], l, l.Text)
		s.troubles[locked].isStanding = true
	case s.troubles[locked].count > 0 && containsAny(l.Text, []string{"opened backend db", " became follower ", "ready to serve"}):
		s.troubles[locked] = episode{}
	case isWarning(l):
		text := withError(l)
		kind := troubleIn(text)
		if l.Text == "alarm disarmed" {
			s.troubles[kind].isOver = true
		} else if kind != noTrouble {
			s.extend(&s.troubles[kind], l, text)
			s.troubles[kind].isStanding = s.troubles[kind].isStanding || l.Text == "alarm raised"
		}
	}
}

// addWarning counts the warnings that differ only in their numbers, and all about speed as one. A pause ends the count.
func (s *LogTracker) addWarning(l *etcdlog.Line) {
	const mostWarnings = 256
	if !isWarning(l) {
		return
	}
	text := withError(l)
	if strings.HasPrefix(l.Text, "rejected connection") && containsAny(text, []string{": EOF", "connection reset"}) { // a probe of the port
		return
	}
	if isAboutSpeed(text) {
		s.slowness = s.untilEnd(s.slowness)
		s.extend(&s.slowness, l, text)
		return
	}
	key := text
	if strings.ContainsAny(text, "0123456789") {
		key = strings.Join(strings.FieldsFunc(text, func(c rune) bool { return '0' <= c && c <= '9' }), "")
	}
	e := s.warnings[key]
	if e == nil {
		if s.warnings == nil || len(s.warnings) >= mostWarnings {
			s.warnings = map[string]*episode{}
		}
		e = &episode{}
		s.warnings[strings.Clone(key)] = e
	}
	*e = s.untilEnd(*e)
	s.extend(e, l, text)
}

// lastingWarning returns the most frequent of the warnings that last to the end. Its count is 0 if there is none.
func (s *LogTracker) lastingWarning() episode {
	lasting := slices.DeleteFunc(slices.Collect(maps.Values(s.warnings)), func(e *episode) bool { return s.untilEnd(*e).isOver })
	if len(lasting) == 0 {
		return episode{}
	}
	return *slices.MaxFunc(lasting, func(a, b *episode) int { return cmp.Or(cmp.Compare(a.count, b.count), cmp.Compare(b.Line, a.Line)) })
}

func isAboutSpeed(text string) bool {
	return containsAny(text, []string{"took too long", "request stats", "slow fdatasync", "sync duration of", "heartbeat on time", "likely overloaded"})
}

// explainWarning returns what a warning means, with a colon, and the steps for it. Both are empty for most warnings.
func explainWarning(text string) (what string, next []hint.Step) {
	switch {
	case strings.Contains(text, "does not look like a TLS handshake"):
		return "a client or a peer uses http on a port with TLS: ", []hint.Step{{Why: "give it a URL with https"}}
	case containsAny(text, []string{"x509: ", "tls: "}):
		return "TLS connections fail: ", []hint.Step{{Why: "check that the certificates of both sides are valid, and come from the CA that the other side trusts"}}
	}
	return "", nil
}
