// Package cluster holds what the members of an etcd cluster have said in one check: their status, reads, metrics,
// certificates and hashes. [Facts] is the whole result, and [Options] selects what a check collects.
//
// It also answers the plain questions about these facts, such as whether a member is alive, and whether the voters
// have a quorum. It sends no request: package ask fills in the facts, and package verdict judges them.
package cluster
