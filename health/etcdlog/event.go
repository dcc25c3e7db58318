package etcdlog

import "time"

// Kind is what a message of etcd reports.
type Kind int

// The kinds of events. One slow request can cause a SlowApply, a SlowCall and a Trace.
const (
	Other         Kind = iota // a message of etcd that says nothing about its speed
	SlowApply                 // the server has worked or waited for more than 100 ms on a request
	SlowCall                  // a client has waited for more than 300 ms; only this kind names the client
	Trace                     // the steps of a slow request
	Backlog                   // reads have waited for earlier writes to be applied
	SlowSync                  // a sync of the WAL has taken more than a second
	LateHeartbeat             // Took is the delay; the leader reports it once for each follower
	Election                  // a new leader that was not planned
	Transfer                  // a new leader to which the old one has handed over
	Join                      // the first leader that a member sees after its start
	Start                     // the process has started
	Ready                     // the member serves clients
	Stop                      // the server has begun an orderly stop
	Defrag                    // a defragmentation has ended
	Compacting                // a compaction has begun
	Compaction                // a compaction has ended
	Snapshot                  // the database was sent to a client or a peer, or received
	PeerSilent                // a connection to a peer has timed out or is overloaded
	Isolated                  // the member runs, but has asked for votes three times or more without finding a leader
	PeerDown                  // a peer refuses connections
	PeerClosed                // a connection to a peer has broken off, as when its process is killed
	ClockDrift                // Took is how far the clock of a peer is behind; etcd reports it from one second
)

// Event is one message of etcd. Its strings are overwritten after Reader.Visit has returned, so clone those that you keep.
type Event struct {
	Kind Kind
	Time time.Time     // of the message, which is the end of what it reports
	Took time.Duration // 0 if the message has no duration
	Term uint64        // of the new leader
	Peer string        // the ID of the new leader, or of the peer in trouble

	IsFirstStart bool // the member starts without data
	IsAlone      bool // the log has shown that the cluster has only one voter
	IsSampled    bool // etcd drops most further messages of this kind in this second

	Request Request // of a SlowApply, SlowCall or Trace
	Steps   Steps   // of a Trace
}

// Request is what a message says about a slow request. It never contains a value.
type Request struct {
	IsWrite bool
	Key     string // the first key; "" if the request has none. It can be a secret: see kube.ShownKey
	IsRange bool   // Key is the beginning of a range
	Keys    int64  // in the answer; for a SlowCall, in the whole range, also beyond a limit
	Bytes   int64  // of the answer to a read, or of a write
	Client  string // the address without the port; behind the HTTP gateway, that of etcd itself
	Call    string // the method of a SlowCall that is neither a read nor a write: Authenticate, or a Txn that has failed
}
