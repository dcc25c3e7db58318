// Package sources decides what a REPO or a SOURCE on a command line is, and opens it. It has the flags for that.
//
// parseRef takes the text apart, and [Merge] gives the location its settings. [RepoFlags.Resolve] then looks at the disk and
// the store, and returns a [Source] of a [Kind] that the command accepts. Everything else works with that value.
package sources
