// Package histories reads the revisions of a key or an object from a cluster, a file, or all backups and the change log
// of a repository, and shows them.
package histories
