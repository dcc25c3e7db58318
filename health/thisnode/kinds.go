package thisnode

import (
	"regexp"
	"strings"
)

// This file judges an ending that no known message explains, by its kind.

const checkDirectory = "check the data directory, which shows whether to replace the member or to rescue its data"

// The places of a crash that mean damage. They are added to its message.
const (
	inDatabase = " (a crash in the database)"
	inWAL      = " (a crash in the WAL)"
)

// kindOf returns the cause of an ending by its kind. What comes from outside the files goes first, because it can also
// end etcd while it reads them.
func kindOf(message string) (Cause, bool) {
	for _, c := range []Cause{
		{
			[]string{"out of memory", "cannot allocate memory", "oom-kill", "OOM killer"},
			"etcd has run out of memory", "raise the memory limit of its unit or container, or free memory on its machine", Facts.thenStart,
		},
		{
			[]string{"status=9/KILL"},
			"etcd was killed from outside", "unless a person has killed it, look for the OOM killer in the kernel's messages", Facts.thenStart,
		},
		{
			[]string{"etcdserver: too many learner members"}, // k3s and RKE2 end with the answer of the cluster
			"another server is still joining the cluster", "wait until that server has joined, and start this one again; if it never does, remove its member", Facts.thenStart,
		},
		{[]string{"file already locked"}, "another process has locked the data directory", stopOtherEtcd, Facts.thenStart},
		{
			[]string{"input/output error", "structure needs cleaning"},
			"the disk or its filesystem has failed", "look for disk errors with dmesg, and repair or replace the disk", Facts.thenStart,
		},
	} {
		if containsAny(message, c.Messages) {
			return c, true
		}
	}
	if isUnreadable(message) && !isErrorOfSystem(message) {
		return Cause{nil, "the WAL or the database is probably damaged", checkDirectory, Facts.inspect}, true
	}
	return Cause{}, false
}

func isKnown(message string) bool {
	_, ok := causeOf(message)
	return ok
}

// isUnreadable reports whether etcd has failed to read its WAL or its database, or has crashed on what they contain.
func isUnreadable(message string) bool {
	return containsAny(message, []string{inDatabase, inWAL}) || regexp.MustCompile(strings.Join([]string{
		`(^|[ (])(wal|walpb|snap): `,                            // the errors of these packages
		`(to|cannot) (open|read|repair) (WAL|database)\b.*[:(]`, // the reason decides, so it must be there
		`(open|read) wal error|WAL error \(|backend from snapshot|database file \(.*(is missing|does not match)`,
		`unmarshal (mvccpb|event|raft entry)`,
		`cannot use\snone as id|state\.commit \d+ is out of range`,                                  // raft finds the WAL empty or too short
		`Page expected to be|invalid (freelist page|page type)|already freed|above high water mark`, // bbolt, if the stack is cut off
	}, "|")).MatchString(message)
}

// isErrorOfSystem reports whether the operating system has refused something, or a wait for a lock has ended.
func isErrorOfSystem(message string) bool {
	return regexp.MustCompile(`\b(open|mkdir|read|write|stat|sync|rename|remove|truncate) \S*/\S*: |mmap|flock|mlock|timeout|timed out|` +
		`invalid argument|not (permitted|supported|implemented)|no (such device|locks)|too many open|temporarily unavailable|` +
		`bad file descriptor|stale (NFS )?file|resource busy|file too large|not connected|host is down|interrupted system call`).MatchString(message)
}

// A stack follows the lines below a crash of the Go runtime, to find the code that has crashed.
type stack struct {
	isOpen     bool
	goroutines int
}

// stackAfter returns a closed stack for the endings that say nothing about their place, such as a lack of memory.
func stackAfter(message string) stack {
	return stack{isOpen: strings.HasPrefix(message, "panic: ") || message == "fatal error: fault" || message == "fatal error: stack overflow"}
}

// follow takes the next line. isOfEtcd means that it is the innermost function of etcd's server in the goroutine that has
// crashed. place is then inDatabase, inWAL or "".
func (s *stack) follow(line string) (place string, isOfEtcd bool) {
	if !s.isOpen {
		return "", false
	}
	if strings.HasPrefix(line, "goroutine ") && strings.Contains(line, "[") {
		s.goroutines++
		s.isOpen = s.goroutines == 1
	}
	function, _, isCall := strings.Cut(line, "(")
	isHelper := containsAny(function, []string{"capnslog", "go.uber.org", "protobuf", "/pkg/", "/client"})
	switch {
	case !isCall || isHelper || strings.ContainsAny(function, " :"):
		return "", false
	case containsAny(function, []string{"/bbolt", "/bolt."}):
		place = inDatabase
	case !containsAny(function, []string{"go.etcd.io/", "coreos/etcd/"}):
		return "", false
	case containsAny(function, []string{"/wal.", "/walpb."}):
		place = inWAL
	}
	s.isOpen = false
	return place, true
}
