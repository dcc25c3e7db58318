// Package health checks an etcd cluster. The packages below it are the steps of one check:
//
//  1. Facts. Package cluster/ask asks the members, and package cluster holds what they have said. Package peerports
//     asks the other nodes which cluster they run, and package thisnode reads the node on which the program runs.
//  2. Problems. Package verdict finds those that the answers of the members prove, and derives the verdict. Package
//     thisnode finds those of this node, upgrade the reasons against an upgrade, and examine all that need further
//     evidence. Package problem has their codes and groups.
//  3. Advice. Package advice chooses the steps for members that are down, or in another cluster.
//
// Only the first step sends requests or reads files. No check passes without evidence: missing evidence is listed as a
// gap, and a gap in required evidence makes the verdict unknown.
//
// [Check] takes the first two steps for the members alone. Package examine takes all three, with all the evidence, for
// the command health. Package live repeats a check, and package maintain changes the cluster. Package content compares
// the data of the members, etcdlog reads etcd's log, and slowlog finds its slow periods.
//
// Other programs can rely on what the example of [Check] uses.
// All else may change in any release.
package health
