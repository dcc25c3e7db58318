// Package sources decides what a REPO or a SOURCE on a command line is, and opens it. It has the flags for that.
package sources
