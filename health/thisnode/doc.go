// Package thisnode finds out why the etcd of the node on which the program runs is down or will fail, and why the API
// server of that node cannot use it. It looks at the settings, the certificates and the log of the node; package ondisk
// reads its data.
//
// [Gather] reads the facts, and [Judge] is a pure function of them. What cannot be read is no fact, and causes no
// finding.
package thisnode
