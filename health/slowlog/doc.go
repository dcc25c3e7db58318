// Package slowlog finds out from the events of package etcdlog when etcd was slow, why, and who caused it.
//
// # The account of time
//
// An Analysis adds the events of all members to slots of ten seconds. A slot is bad if it has a slow sync or has
// lost the leader, or if its slow requests or late heartbeats add up to a noticeable delay. One request of 150 ms is not enough.
//
// Most slow requests are victims: whatever blocks etcd delays all of them. So each slot has an account for each member,
// which sorts the steps of the traces into waiting and work. A request for one key has almost no work, so its time in the
// database measures the wait for commits. Only the time of a list beyond that wait is the work of its client.
//
// # How a cause is decided
//
//  1. causeOf looks for what etcd reports itself, such as a defragmentation or a sync of more than a second, and for
//     clients whose work explains the delay. Such a cause extends to the bad slots directly beside it, because the queue
//     needs time to drain, and a timeout is reported seconds after the trouble began.
//  2. localCause looks for a member that has held up its own requests: a compaction, its CPU or its disk.
//  3. raftCause remains if the requests have only waited for raft. That fits two causes, and the report names both.
//
// The cause is unknown if the log has none of this evidence. Neighboring bad slots with one cause form a period.
//
// # Memory
//
// The number of slots, ranges and clients is limited. If a log needs more slots, they become twice as long. If it
// has more ranges or clients, those with the least time are dropped, and the report says that its sums are lower bounds.
package slowlog
