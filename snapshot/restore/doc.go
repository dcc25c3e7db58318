// Package restore creates the data directory of a member of a new cluster. The
// source is a snapshot, or the data directory of an old member, including its
// write-ahead log. It does not start the member.
//
// Other programs can rely on what the examples of [FromFile] and [Run] use.
// All else may change in any release.
package restore
