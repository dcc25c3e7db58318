// Package etcdlog finds the log of etcd on a node, and reads its messages. It judges nothing.
//
// Parse reads a message in etcd's JSON or console format.
// A Reader streams the whole log of one member, and turns it into events. It also finds a message
// behind any prefix, and one that another program has quoted or exported. Messages in the text format of etcd 3.4
// are passed on as lines, and give no events.
package etcdlog
