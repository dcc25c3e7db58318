// Package ask sends the requests of a health check to the members of a cluster. [Gather] finds all members from the
// given endpoints, asks them at the same time, and returns their answers as [cluster.Facts]. The caller provides the
// connections in an [Access].
//
// A probe collects the answers at one endpoint. Several members can share a URL, so each answer counts only for the
// member whose ID it has. What cannot be read becomes a gap in the facts; package verdict decides what that means.
package ask
