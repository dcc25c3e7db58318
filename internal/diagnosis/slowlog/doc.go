// Package slowlog reads the messages of etcd, and finds out when it was slow, why, and who caused it.
//
// A Reader turns the log of one member into events. It streams, and understands etcd's JSON and console formats
// behind any prefix, in the files of container runtimes, and in the journal.
//
// # How a cause is decided
//
// An Analysis adds the events of all members to slots of ten seconds. A slot is bad if it has a slow sync or has
// lost the leader, or if its slow requests or late heartbeats add up to a noticeable delay. One request of 150 ms is not enough.
//
// Most slow requests are victims: whatever blocks etcd delays all of them. So causeOf first looks for events that
// block everything, and blames clients only if it finds none. The first rule that fits decides:
//
//  1. A defragmentation has run. It blocks the member, and also loads the disk.
//  2. A sync of the WAL has taken more than a second: the disk, unless the whole process was probably paused. If the
//     member has logged nothing during the sync, the log cannot rule out a pause, and the evidence says so.
//  3. Reads with large answers have spent their time on their own work, and not waiting for the other members.
//  4. A member has stopped or started. Operators often restart etcd because of such reads, so this rule comes second.
//  5. The slow writes are too many or too large to be only the usual writes that had to wait.
//  6. A leader has stood still for so long that a sync of this length would have been reported, or steps that
//     need only the processor were slow: the processor. etcd's own message blames the disk for every late heartbeat.
//  7. A snapshot was sent or received for much of the slot.
//  8. Connections to a peer have timed out, or a member has asked for votes in vain: the network. A peer that is
//     frozen looks the same, unless its log is read, too.
//  9. The leader was lost after connections to a peer had broken off: a restart. A network can break them too, so this
//     rule is the last one.
//
// Otherwise the cause is unknown, and the report says so. That is the usual result for a disk whose syncs take
// less than a second, and for a network that is slow without timeouts: etcd reports neither.
//
// Neighboring bad slots with one cause form a period. A slot without a cause joins a period directly beside it,
// because the queue needs time to drain, and a timeout is reported seconds after the trouble began.
//
// # Memory
//
// The number of slots, ranges and clients is limited. If a log needs more slots, they become twice as long. If it
// has more ranges or clients, those with the least time are dropped, and the report says that its sums are lower bounds.
package slowlog
