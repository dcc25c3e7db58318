package verdict

import (
	"slices"
	"strconv"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/output"
)

const (
	// reservedFiles is the part of its limit of open files that etcd keeps from its clients (reservedInternalFDNum in
	// its package embed). A further client waits without an error.
	reservedFiles = 150
	// mostFiles is the used share of the remaining files from which a member is about to stop accepting clients.
	mostFiles = 0.8
)

// openFiles reports a member that will soon accept no further connection.
func (j *judge) openFiles(m cluster.Member) {
	if m.Metrics == nil || m.Metrics.OpenFilesLimit <= reservedFiles {
		return
	}
	forClients := m.Metrics.OpenFilesLimit - reservedFiles
	if float64(m.Metrics.OpenFiles) < mostFiles*float64(forClients) {
		return
	}
	const next = "on its host, find the client with the most connections (ss -tn), and restart it\n" +
		"if the clients need them, raise etcd's limit of open files (LimitNOFILE)"
	j.find(problem.Warning, m.Label(), problem.OpenFiles, next, "etcd has %d open files of %d, and accepts only %d client connections",
		m.Metrics.OpenFiles, m.Metrics.OpenFilesLimit, forClients)
}

// fewestTrips is the number of measured round trips that a judgement needs. etcd adds two every 30 seconds.
const fewestTrips = 6

// raftTimers are the settings of etcd that must fit the network.
type raftTimers struct {
	heartbeat, election time.Duration
	areKnown            bool // otherwise they are etcd's defaults
}

// longestTrip returns the longest round trip that etcd's tuning guide allows: the heartbeat interval is at least half
// of it, and the election timeout at least ten times as long.
func (t raftTimers) longestTrip() time.Duration { return min(2*t.heartbeat, t.election/10) }

// timersOf returns the settings of the member on this node. All members of a cluster should have the same.
func timersOf(f cluster.Facts) raftTimers {
	timers := raftTimers{heartbeat: 100 * time.Millisecond, election: time.Second}
	flags := f.Local.Node.EtcdFlags
	if flags == nil || !slices.ContainsFunc(f.Members, f.Local.Serves) {
		return timers
	}
	timers.areKnown = true
	for name, timer := range map[string]*time.Duration{"heartbeat-interval": &timers.heartbeat, "election-timeout": &timers.election} {
		value, isSet := flags[name]
		if !isSet {
			continue
		}
		if ms, err := strconv.Atoi(value); err == nil {
			*timer = time.Duration(ms) * time.Millisecond
		} else { // a shell replaces it
			timers.areKnown = false
		}
	}
	return timers
}

// roundTrips reports the two members that are furthest apart, if they are too far for the timers. Without the
// settings of the cluster, that is only a note.
func (j *judge) roundTrips() {
	timers := timersOf(j.facts)
	longest := timers.longestTrip().Seconds()
	var from, to string
	for _, m := range j.facts.Members {
		for _, peer := range j.facts.Members {
			if trip := lastingTrip(m, peer); trip > longest {
				longest = trip
				from = m.Label()
				to = peer.Label()
			}
		}
	}
	if from == "" {
		return
	}
	severity := problem.Warning
	whose := "its"
	if !timers.areKnown {
		severity = problem.Info
		whose = "etcd's default"
	}
	const next = "check the network between the two; if they are that far apart, set --heartbeat-interval of all members " +
		"to about the round trip, and --election-timeout to ten times that"
	j.find(severity, from, problem.LongRoundTrips, next, "round trips to %s take at least %s, too long for %s heartbeat interval of %s and election timeout of %s",
		to, output.Seconds(longest), whose, output.Duration(timers.heartbeat), output.Duration(timers.election))
}

// lastingTrip returns how many seconds a round trip between two members takes at least, or 0.
//
// Distance delays every message, in both directions. So all evidence must agree: the measurements of each of the two
// that has metrics, and the reads of this check. A linearizable read through a follower needs a round trip to the
// leader, so if the reads through both members are fast now, their long round trips are over.
func lastingTrip(m, peer cluster.Member) float64 {
	if m.Metrics == nil || !peer.Life().Seen { // etcd repeats its last measurement for a peer that is down
		return 0
	}
	trip := min(shortTrip(m.Metrics, peer.ID), max(fastestRead(m.Reads), fastestRead(peer.Reads)))
	if peer.Metrics != nil {
		trip = min(trip, shortTrip(peer.Metrics, m.ID))
	}
	return trip
}

// shortTrip returns the seconds that more than nine tenths of the measurements to a peer exceed, or 0.
//
// etcd does not record single round trips, but a moving average of HTTP requests. That includes the waits of both
// processes for a processor, and one slow request raises it for a minute. While the peer is down, etcd records the
// last average again, six times as often. All this only adds time, so the short measurements are closest to the network.
// The result is the lower bound of their bucket, because each bucket is as wide as all before it.
func shortTrip(m *cluster.Metrics, peer uint64) (seconds float64) {
	trips := m.Last.Histogram(cluster.MetricPeerRTT, strconv.FormatUint(peer, 16))
	if trips.GetSampleCount() < fewestTrips {
		return 0
	}
	for bound, within := range cluster.Cumulative(trips) {
		if 10*within < trips.GetSampleCount() {
			seconds = max(seconds, bound)
		}
	}
	return seconds
}

// fastestRead returns the seconds of the fastest read, or 0.
func fastestRead(r *cluster.Reads) float64 {
	if r == nil {
		return 0
	}
	return r.MinSeconds
}
