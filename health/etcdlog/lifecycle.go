package etcdlog

import "strings"

// lifecycle follows the starts and stops of one member.
//
// Only the binary etcd logs a signal, while a program that embeds it logs that the server closes. Before each start, k3s
// and RKE2 run a temporary server on a copy of the data. That one is not the member, and can close after its start.
type lifecycle struct {
	isStopping  bool
	isTemporary bool
}

// admits reports whether an event is about the member. Of the messages of one stop, it admits only the first.
func (l *lifecycle) admits(kind Kind, f fields) bool {
	if kind != Start && kind != Stop {
		return !l.isTemporary
	}
	if strings.HasSuffix(f.raw("data-dir"), "/db/etcd-tmp") {
		l.isTemporary = kind == Start
		return false
	}
	isRepeated := kind == Stop && l.isStopping
	*l = lifecycle{isStopping: kind == Stop}
	return !isRepeated
}
