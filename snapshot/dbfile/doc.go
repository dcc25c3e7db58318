// Package dbfile reads etcd's database files and data directories: their state, keys,
// space and write-ahead log. It can also defragment the database of a data directory, or
// migrate it to another version, if no etcd uses it. It does not connect to a cluster.
//
// Other programs can rely on what the example of [Open] uses.
// All else may change in any release.
package dbfile
