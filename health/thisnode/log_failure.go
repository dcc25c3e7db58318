package thisnode

import (
	"strings"

	"github.com/etcdkit/etcdkit/health/etcdlog"
)

// This file finds the line with which etcd has ended.

// A crash is the first line of a crash of the Go runtime, which may be that of another program.
type crash struct {
	episode
	stack
}

// addPlain takes a line that is not from etcd's logger. A wrong flag, the Go runtime and systemd write such lines.
func (s *LogTracker) addPlain(l *etcdlog.Line) {
	followsMessage := s.followsMessage
	s.followsMessage = false
	isHost := etcdlog.IsHost(l.Program)
	s.isHosted = s.isHosted || isHost || containsAny(l.Plain, []string{"k3s", "rke2"})
	_, message := etcdlog.Logrus(l.Plain)
	ending := etcdlog.HostFailure(l.Plain)
	switch {
	case l.Program == "systemd", strings.HasPrefix(l.Plain, "Process: "):
		s.addSystemd(l)
	case strings.Contains(l.Plain, "Killed process ") && strings.Contains(l.Plain, " (etcd)"):
		s.addKillForMemory(l, "the kernel's OOM killer has killed the process")
	case l.Program != "" && !strings.Contains(l.Program, "etcd") && !isHost:
	case ending != "" && (isHost || (s.isHosted && l.Program == "") || namesEtcd(ending)):
		e := s.episodeAt(l, ending)
		e.isOfHost = s.isHosted
		s.addFailure(e)
	case s.failure.isOfHost && strings.HasSuffix(message, " is up and running"):
		s.failure.isOver, s.isCrashing = true, false
	case isOfOtherProgram(l.Plain):
		s.followsOtherProgram = true
		if kind := troubleIn(message); kind != noTrouble && strings.Contains(message, "etcd cluster") { // as k3s and RKE2 call it
			s.extend(&s.troubles[kind], l, message)
		}
	case l.Fatal() != "":
		e := s.episodeAt(l, l.Fatal())
		isOfEtcd := strings.Contains(l.Program, "etcd") || followsMessage || (!isHost && !s.followsOtherProgram && !isErrorOfClient(e.text))
		isDamageOfHost := s.isHosted && (isUnreadable(e.text) || strings.Contains(e.text, "freepages"))
		if isOfEtcd || isDamageOfHost {
			s.addFailure(e)
		}
		if isOfEtcd || s.isHosted {
			s.crash = crash{e, stackAfter(e.text)}
		}
	}
}

// isOfOtherProgram recognizes the formats of Kubernetes and of containerd, the headings of a collection of logs, and binary data.
func isOfOtherProgram(line string) bool {
	isKlog := len(line) > len("I0102 ") && strings.ContainsRune("IWEF", rune(line[0])) && line[5] == ' ' && strings.Trim(line[1:5], "0123456789") == ""
	isHeading := strings.Contains(line, "==> ") && !strings.Contains(line, "etcd")
	return isKlog || isHeading || strings.HasPrefix(line, `time="`) || strings.ContainsRune(line, 0)
}

// followStack adds the place to the last crash. It also proves that a crash of k3s or RKE2 is one of etcd.
func (s *LogTracker) followStack(l *etcdlog.Line) {
	if l.Text == "Running: " || l.Text == "starting an etcd server" {
		s.crash = crash{}
	}
	if l.Program != "" && !strings.Contains(l.Program, "etcd") && !etcdlog.IsHost(l.Program) {
		return
	}
	if place, isOfEtcd := s.crash.follow(l.Plain); isOfEtcd {
		s.crash.text += place
		s.addFailure(s.crash.episode)
	}
}

// addSystemd takes a message of systemd, or a line of "systemctl status".
func (s *LogTracker) addSystemd(l *etcdlog.Line) {
	if strings.HasPrefix(l.Plain, "Start") {
		s.takeLastError()
		s.isCrashing = false
	}
	if !strings.Contains(l.Plain, "etcd") {
		return
	}
	// Other units, such as etcd-backup.service, do not run the server.
	text := submatch(`^(?:etcd(?:\d|-member|@\S+)?\.service:|Process: \d+ ExecStart=\S*/etcd) (.*)`, l.Plain)
	exit := submatch(`(?:[Mm]ain process exited, |\()(code=\w+, status=\d+/\w+)`, text)
	hasFailed := s.failure.count > 0 && !s.failure.isOver
	switch {
	case unitFailure(l.Plain) != "" && strings.HasPrefix(l.Plain, "etcd"):
		s.addFailure(s.episodeAt(l, unitFailure(l.Plain)))
	case containsAny(text, []string{"OOM killer", "'oom-kill'"}):
		s.addKillForMemory(l, text)
	case exit == "" || s.signal.count > 0: // a stop that takes too long ends with a kill
	case isKnown(exit):
		s.addFailure(s.episodeAt(l, exit))
	case s.takeLastError(), hasFailed:
	case l.Program == "systemd" && containsAny(exit, []string{"exited, status=1/", "exited, status=2/"}):
		if s.lastError.count > 0 {
			exit += ", after: " + s.lastError.text
		}
		s.addFailure(s.episodeAt(l, exit))
	}
}

// addKillForMemory replaces the report of the same kill that lacks its reason.
func (s *LogTracker) addKillForMemory(l *etcdlog.Line, text string) {
	s.isCrashing, s.signal = false, episode{}
	s.addFailure(s.episodeAt(l, text))
}

// followLastError remembers a message without a level until etcd goes on.
func (s *LogTracker) followLastError(l *etcdlog.Line) {
	if l.Text == "Running: " {
		s.takeLastError()
	}
	s.lastError = episode{}
	if l.IsText && l.Level == "" {
		s.lastError = s.episodeAt(l, l.Text)
	}
}

// takeLastError takes the last message of a run as its failure if it names a cause, and reports whether it does.
func (s *LogTracker) takeLastError() bool {
	last := s.lastError
	isOfConnection := containsAny(last.text, []string{"dial ", "remote error", "handshake", "Get ", "Post "}) // etcd survives that
	if last.count == 0 || isOfConnection || !isKnown(last.text) {
		return false
	}
	s.addFailure(last)
	return true
}

// addFailure keeps the first message of a crash, unless only a later one names a known cause.
func (s *LogTracker) addFailure(e episode) {
	s.lastError = episode{}
	follows := func(first episode) bool {
		isLater := !first.stamp.IsZero() && e.stamp.Sub(first.stamp) > etcdlog.SameCrash
		beginsRun := strings.HasPrefix(e.text, etcdlog.UnknownFlag)
		return first.File == e.File && !isLater && !beginsRun && (!e.hasOwnTime || e.last.Sub(first.last) <= etcdlog.SameCrash)
	}
	if s.signal.count > 0 && e.hasOwnTime && follows(s.signal) { // a stop can end with an error
		return
	}
	if s.isCrashing && follows(s.failure) {
		// The panic after a message repeats it without its error.
		if isKnown(s.failure.text) || isErrorOfSystem(s.failure.text) || !isKnown(e.text) {
			return
		}
	}
	s.failure, s.isCrashing, s.signal = e, true, episode{}
}
