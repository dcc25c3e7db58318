package etcdlog

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

// textFormat reads the default format of etcd 3.4 and older. It gives a message the words of later versions, so that
// one set of rules serves both formats.
type textFormat struct {
	usual, raft *regexp.Regexp
	renamings   []renaming
}

// A renaming turns a message of 3.4 into its successor. The named groups of the pattern become its fields.
type renaming struct {
	pattern     *regexp.Regexp
	level, text string
}

func newTextFormat() *textFormat {
	// Other programs use the same logger, with other packages.
	const packages = `etcdmain|etcdserver|etcdhttp|embed|raft|rafthttp|wal|snap|mvcc|auth|lease|compactor|discovery|pkg|netutil|osutil|membership|api`
	rename := func(pattern, level, text string) renaming {
		return renaming{regexp.MustCompile("^(?:" + pattern + ")"), level, text}
	}
	return &textFormat{
		usual: regexp.MustCompile(`(?:^|(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d)\.\d+ (?:\[\S+\] )?)([CEWNID]) \| (?:` + packages + `)[\w/]*: (.*)`),
		raft:  regexp.MustCompile(`raft(\d{4}/\d\d/\d\d \d\d:\d\d:\d\d) (?:([A-Z])[A-Z]+: )?(.*)`),
		renamings: []renaming{
			rename(`etcd Version: |(?:un)?recognized .*environment variable|\[WARNING\] Deprecated '--logger`, "info", "Running: "),
			rename(`published \{Name:`, "info", "ready to serve client requests"),
			rename(`received (?P<signal>\w+) signal`, "info", "received signal; shutting down"),
			rename(`error verifying flags, (?P<error>.*?)(?:\. See 'etcd --help'\.)?$`, "warn", InvalidFlags),
			rename(`(?P<error>the member has been `+MemberRemoved+`)`, "warn", "server error"),
			rename(`(?P<error>--initial-cluster must include .*)`, "warn", failedStart),
			rename(`publish error: etcdserver: request timed out`, "warn", "failed to publish local member to cluster through raft"),
			rename(`request (?:cluster ID mismatch \(got |sent was ignored \(cluster ID mismatch: \S+?=)(?P<remote_peer_cluster_id>\w*)`, "warn", "request cluster ID mismatch"),
			rename(`health check for peer (?P<remote_peer_id>\w+) could not connect: (?P<error>.*?)(?: \(prober .*)?$`, "warn", "prober detected unhealthy status"),
			rename(`failed to reach the peerURL\(\S+\) of member (?P<remote_member_id>\w+) \((?P<error>.*?)\)?$`, "warn", "failed to reach the peer URL"),
			rename(`peer (?P<peer_id>\w+) became active`, "info", "peer became active"),
			rename(`removed peer (?P<peer_id>\w+)`, "info", "removed remote peer"),
			rename(`rejected connection from \S+ \(error "(?P<error>.*?)(?:", ServerName.*)?$`, "warn", "rejected connection"),
			rename(`alarm (?P<alarm>\w+) raised`, "warn", "alarm raised"),
			rename(`alarm disarmed.*alarm:(?P<alarm>\w+)`, "warn", "alarm disarmed"),
			rename(`another etcd process is using|waiting for it to exit before starting`, "info", DatabaseLocked),
			// These two quote a request, which can have a password.
			rename(`failed to apply request(?:.*err is (?P<error>.*))?`, "warn", "failed to apply request"),
			rename(`[a-z -]*request "`, "warn", "apply request took too long"),
			rename(`(?P<error>sync duration of .*)`, "warn", "slow fdatasync"),
		},
	}
}

// find returns the message at the end of a line, and the length of its prefix. If there is none, its Text is "".
func (t *textFormat) find(line string) (m Message, prefix int) {
	var parts []string
	if strings.Contains(line, " | ") { // a pattern is much slower
		parts = t.usual.FindStringSubmatch(line)
	}
	if parts == nil && strings.Contains(line, "raft2") {
		parts = t.raft.FindStringSubmatch(line)
	}
	if parts == nil {
		return m, 0
	}
	m = t.message(map[string]string{"C": "fatal", "E": "error", "W": "warn", "N": "info", "I": "info", "D": "debug"}[parts[2]], parts[3])
	m.Time, _ = time.Parse(time.DateTime, strings.ReplaceAll(parts[1], "/", "-")) // it is zero if it was cut off
	return m, len(line) - len(parts[0])
}

// message interprets a text. Its level is "" if the line has none, as in the journal.
func (t *textFormat) message(level, text string) Message {
	for _, r := range t.renamings {
		values := r.pattern.FindStringSubmatch(text)
		if values == nil {
			continue
		}
		m := Message{Level: r.level, Text: r.text}
		for i, name := range r.pattern.SubexpNames()[1:] {
			m.fields = append(m.fields, field{strings.ReplaceAll(name, "_", "-"), strconv.Quote(values[i+1])})
		}
		return m
	}
	return Message{Level: level, Text: text}
}
