// Package snapshot is the snapshot commands: they save, list, verify, prune and copy backups.
package snapshot
