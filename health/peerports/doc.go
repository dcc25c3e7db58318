// Package peerports finds out which cluster runs on each node that this host knows. It asks the ports on which members
// talk to each other, because those answer without quorum and without a login.
//
// [Ports] sends all requests. The result is a [Scan], a plain value with an [Observation] of each node. The guards in
// guards.go are pure functions of it, which say whether a node may start, join or restore. Both the node commands and
// package advice use them.
package peerports
