// Package archiver archives a cluster continuously: it takes backups, called bases, and writes every
// change after them to the log of package changelog.
//
// The log has no gap as long as the cluster still has the changes after its end. Run therefore continues
// after every failure that can pass. If changes were lost, or if the cluster was restored from a backup,
// it reports the gap and begins a new part of the log with a new base.
//
// Of several runs that archive one cluster, only the one that holds the lock is active. A run that starts while an
// alarm keeps etcd from granting leases has no lock, and says so.
//
// The options of a run never change. When they are outdated, it ends, and its caller starts the next one.
//
// # Phases
//
// The pure function Next of snapshot/archiver/plan decides what a run does, and its type Reason lists why a base is taken. One
// goroutine owns the state. The others send it what they observe, carry out the action that it returns, and read a published
// copy. snapshot/timeline says where the log ends.
//
// In this table, "with a log" stands for AtBase, CatchingUp, Following, Reconnecting and WaitingForRoom.
//
//	phase         observation                                 next phase      action
//	Starting      another run holds the lock                  Standby
//	Starting      this run gets the lock                      FindingEnd
//	Standby       this run gets the lock                      FindingEnd
//	FindingEnd    the log has an end                          Following
//	FindingEnd    the repository is away, the own end holds   Reconnecting
//	FindingEnd    there is no log                             NeedsBase
//	FindingEnd    the end is damaged or lost                  NeedsBase       ReportGap
//	NeedsBase     connected                                   the same        BeginLog
//	NeedsBase     a log has begun after the base              AtBase
//	Following     connected; the spool is full                WaitingForRoom  AwaitRoom
//	with a log    connected; a backlog soon after a base      the same        Pause, or Finish a single run
//	with a log    connected; a backlog, or a base is first    CatchingUp      CatchUp
//	with a log    connected                                   the same        Watch
//	CatchingUp    the log has reached the base, or a gap      AtBase
//	CatchingUp    the base has failed                         Following
//	AtBase        the watch has failed during the upload      NeedsBase
//	Reconnecting  a watch begins                              the same
//	with a log    a watch begins                              Following
//	Following     the watch has failed                        Reconnecting
//	Reconnecting  the latest backup was read                  Following
//	with a log    the latest backup is outside the log        the same        EndWatch; a base is first
//	with a log    a tick; there is a reason for a base        the same        SaveBeside
//	with a log    a compaction, or another history            NeedsBase       ReportGap
//	any           the lock has ended                          Starting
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
