package cluster

import "fmt"

// metricActivePeers is 1 for each peer to which a member has a connection. It stays 1 for minutes
// after the peer has frozen or lost power, so it proves nothing alone.
const metricActivePeers = "etcd_network_active_peers"

// Link is the evidence about a member that advertises only loopback.
type Link struct {
	Via       string `json:"via"`            // label of the member that answers
	Connected bool   `json:"connected"`      // according to the metrics of that member
	Answers   bool   `json:"peerURLAnswers"` // to this host, during the check

	HasQuorum bool `json:"-"` // the member that answers is alive
}

// life returns whether the member at the other end is alive.
func (l *Link) life() Life {
	switch {
	case !l.Connected:
		return Life{Evidence: l.Via + " has no connection to it"}
	case !l.Answers:
		return Life{Evidence: "its peer URL does not answer this host, although " + l.Via + " still has a connection to it"}
	case !l.HasQuorum:
		return Life{Seen: true, Evidence: "it is connected to " + l.Via + ", which serves no reads"}
	}
	return Life{Alive: true, Seen: true, Evidence: "it answers at its peer URL, and is connected to " + l.Via + ", which serves reads"}
}

// Connects reports whether one member has a connection to another. That is known if the page is
// that of the first member.
func (s Samples) Connects(from, to uint64) (connected, known bool) {
	local, remote := fmt.Sprintf("%x", from), fmt.Sprintf("%x", to)
	for _, m := range s[MetricServerID].GetMetric() {
		known = known || metricLabel(m, "server_id") == local
	}
	for _, m := range s[metricActivePeers].GetMetric() {
		if metricLabel(m, "Local") == local && metricLabel(m, "Remote") == remote {
			connected = m.GetGauge().GetValue() > 0
		}
	}
	return connected, known
}
