// Package archiver archives a cluster continuously: it takes backups, called bases, and writes every
// change after them to the log of package archive.
//
// The log has no gap as long as the cluster still has the changes after its end. Run therefore continues
// after every failure that can pass. If changes were lost, or if the cluster was restored from a backup,
// it reports the gap and begins a new part of the log with a new base.
//
// Of several runs that archive one cluster, only the one that holds the lock is active. A run that starts while an
// alarm keeps etcd from granting leases has no lock, and says so.
//
// # Rollbacks
//
// Before a run continues the log, it compares the last archived transaction with the cluster. Three rollbacks can go
// unnoticed:
//
//   - The hash of that transaction is unavailable, because the previous run of an encrypted log had no lock, or its
//     lock was compacted. The run then takes a new base, so only the revisions up to this base are affected.
//   - The cluster has written the same change at the compared revision, and only earlier changes differ.
//   - The cluster was rolled back after a backup, and the segment with the last change of this backup is unreadable.
//     Only the revisions up to the next base are affected.
//
// If the cluster has compacted the end of the log, only a raft log that is too short shows a rollback. Otherwise it
// looks like any other gap. A cluster that was busy until its loss also leaves no sign if the last segments vanish
// together with their manifests.
//
// # Clocks
//
// If the clocks of this machine and of the repository differ by more than a minute, the log uses the time of the
// repository. A smaller difference shifts its times. After a clock is set back, the log continues its earlier times for
// 10 minutes, so that a time selects no later change by either clock. A run that takes over with a clock that is behind
// cannot know how long the takeover took, so its times can be too early by that long.
package archiver
