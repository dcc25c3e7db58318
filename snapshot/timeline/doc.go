// Package timeline says what the backups and change logs of one cluster ID mean: which backup is the newest, what can be
// restored, and what may be deleted.
//
// # The problem
//
// A repository looks like one series of backups, of which the oldest can go. It often is not. A cluster keeps its ID when it is
// rolled back or reinstalled, and its backup job goes on saving, so the newest backups may be those of an empty cluster, and the
// oldest ones the only copy of the data. Several hosts save, each by its own clock. Some may write to the store but not read it.
// Objects get lost, or cannot be read for a while. And the data is usually encrypted, so all that can be known is in the names
// of the objects and in the manifests.
//
// The package has no store, no clock and no wording. It works on the [Facts] that have been read so far. Its Need methods name
// those that a question still lacks; the caller reads them, makes a new [Timeline], and asks again.
// Two backups that are neighbors in a Timeline may therefore have others between them that have not been read yet.
//
// # Terms
//
// About backups:
//
//   - A backup is good if it was taken with quorum and no damage is known. Only good backups count as a copy of the data.
//   - A backup is ordinary if another job than the archiver has saved it.
//   - The exact revision of a backup may be unknown. It lies between the fields Earliest and Latest of the [Backup].
//   - A key is a key in etcd. Encryption and signing keys are called by their full name, except in the identifiers
//     [Prober.HaveSameKeys] and [HasKeysOfLog].
//   - The fingerprint of a backup, [Keys], describes its oldest keys. Such a key is lasting unless it is deleted already, or
//     nobody would miss it.
//   - A lineage is a random name that backups share if a writer has proven that they belong together. A writer without proof
//     begins a new lineage. A later one may prove that two lineages are one, and records them as joined. A group is a
//     lineage together with all that are joined with it.
//   - Two backups contradict each other if no cluster can have had both states: the revision went back, the raft log is too
//     short, or the fingerprints of their oldest keys do not fit. A writer that finds this calls the other lineage apart.
//   - A history is a series of lineages without a contradiction. So a lineage needs proof, and a history only the absence of
//     disproof. The current history has the last backup with quorum.
//   - A suspect is a backup that may follow a rollback which only a log shows. It comes after a backup of another lineage, but
//     has a lower revision than the end of the log of that lineage. If it was saved after that log had ended, the revision went
//     back, and the two lineages contradict each other. If it was saved before, the cluster had not got that far yet, and there
//     is no contradiction. (Suspect clocks, in package retention, are unrelated.)
//   - A rollback is an earlier history that got further than the cluster after it, until a restore or an operator ends it.
//   - A vanishing is a backup whose lasting keys are all missing in the next one. A wipe takes most of the oldest
//     keys, and most of all keys. In a cluster that the operator calls a queue, it is a drain, and raises no alert.
//
// About the change log, which is "the log" in this package:
//
//   - Each lineage has at most one log, which consists of parts: segments, or packs of segments. A base is a backup from which
//     a restore replays the log. The reach of a backup is the last revision to which the log leads from it.
//   - A window is a span of revisions that can all be restored. It begins with a base. A gap is what is missing before a window.
//   - A fork is a span of revisions that was archived twice, with different changes.
//   - A mark says when the cluster had a revision. Marks translate a time into a revision.
//   - A joint is the place where one part follows another. It is linked if the later part continues the earlier one. Otherwise
//     the log begins anew there, although the names show no gap.
//   - The [Tail] of a part comes from its manifest. It has the last mark, and the revision after which all joints are linked.
//   - An idle record says that the cluster has stayed at the last revision of the log. A quiet cluster writes no segment, so
//     without it a complete log would look like one whose archiver has died.
//   - A [Tip] is a lineage and a revision at which a log ends, for an archiver that resumes. [End.Tip] is the backup that the
//     furthest log of a history continues.
//   - An orphan is a log that has lost all its backups.
//
// About several cluster IDs in one repository:
//
//   - A restored cluster gets a new ID, and may claim to continue the old one. The claim is void if the old cluster stores
//     anything afterwards. The [Succession] consists of the claims, and decides which cluster the commands follow.
//   - The [PresumedSuccession] adds the clusters that make no claim, but have taken over the address of one that has ended. It
//     can raise an alert and keep a backup. It never selects a cluster.
//
// # Why a prune deletes nothing that a restore needs
//
// The retention rules, in package retention, doom some backups of one history. [Pruning.Plan] can only take backups off that
// list, and then says where each log is cut. The argument has five steps.
//
// 1. A backup is only replaced by a later one of its own history. The rules see one history at a time, and always keep its newest
// good backup. So the backups of a reinstalled cluster do not displace those from before, however many there are.
//
// 2. A later backup does not always have what an earlier one has, even in one history. So the plan also keeps the last backup
// before a wipe or a rollback, the last one before a vanishing for the [Grace], and the newest files of the nodes.
//
// 3. A log is only cut at a backup that stays, so the rest of the log has a base. [Pruning.KeepLog] is the period, counted back
// from now, in which each moment must stay restorable. The rules are:
//
//   - Without KeepLog, the log stays from the oldest kept backup of its lineage on.
//   - With KeepLog, a log that reaches into that period stays from a base that was saved before the period began. If there is no
//     such base, all of the log stays.
//   - With KeepLog, a later base goes only if an earlier kept base and the log can replace it. The log must be intact between
//     them. Both bases must have the same etcd users and roles, because a change of those is not in the log. They must also have
//     the same encryption and signing keys, so that whoever could restore the one can restore the other.
//   - A whole log goes only if a later backup has passed its end.
//
// 4. What cannot be read is not taken as absent. An unreadable manifest may be the one that shows a contradiction, so the backups
// that it may separate from the history stay. Each answer of the [Prober] is false in doubt, which keeps more.
//
// 5. A prune does not change what the remaining backups mean. Readers compare neighbors, and a deletion makes new neighbors. So the
// last step builds the timeline of what would remain, and keeps more backups until that has the same histories and the same
// alert. Steps 1 to 4 therefore hold for the next prune, too.
//
// [Pruning.Check] verifies a part of this argument. It compares the timelines before and after the plan, and the caller deletes
// nothing if it finds a loss. It checks that:
//
//   - The plan deletes only backups of this history that no rule keeps.
//   - Each history keeps its latest backup, and its last revision stays restorable.
//   - Each moment of a window within KeepLog stays restorable.
//   - No remaining backup joins another history.
//
// The rest depends on the plan alone. Check does not look for the backups that steps 2 and 4 keep, or compare the alert of step 5.
// It never asks the Prober, so it also omits these conditions of step 3: intact data, the same users and roles, and the same
// encryption and signing keys.
//
// Package retention deletes more than a plan in two cases, each with guards of its own: an orphan that the operator names, and an
// old cluster of which the rules keep nothing, because its successor has all that it had.
//
// The argument has a limit: this package cannot see a rollback that leaves no contradiction in the manifests. Say a backup is
// saved at revision 200, the cluster is rolled back to 150, and the log records other changes from 151 on. The backup then seems
// to be a base for the log from 201 on, but the two together give a state that has never existed.
//
// A restore can see more, because it opens the data. It compares change 200 in the backup with change 200 in the log, and refuses
// the base if they differ. That check needs the part of the log with change 200, although the replay only begins at 201. So a
// prune that keeps the backup and the log from 201 on also keeps that part. If the part is lost in another way, nothing shows the
// rollback.
//
// # An example
//
// An archiver saves a base each day. On day 4, all members lose their disks, and start empty with the same cluster ID.
//
//	backup  day  revision  lineage  calls apart  log of the lineage
//	A       1    100       x                     101 to 350
//	B       2    200       x
//	C       3    300       x
//	D       4    5         y        x            6 to 70
//	E       5    40        y        x
//	F       6    60        y        x
//
// There are two histories, A to C and D to F, with the windows 100 to 350 and 5 to 70. The second one is current, so the latest
// backup is F, although C has a higher revision. The first one is a rollback, because 350 is more than 70.
//
// A rule that keeps the last backup dooms D and E, and does not see A, B and C. Without KeepLog, both are deleted, and the log of
// y is cut before revision 60. With a KeepLog that reaches back to a time between E and F, the plan keeps E, and cuts the log
// before revision 40.
//
// Now suppose that no manifest calls x apart. Readers still find two histories, because the revision goes back from C to D. But
// one day the new cluster passes revision 350, and its backups may then fit C. Without D, they would seem to continue C, and the
// rule would delete A, B and C. So the plan keeps D as evidence, although it keeps no log for it.
//
// # Where each question is answered
//
//	which backups have one history       [New]
//	which backup is the newest           [Newest], and [Timeline.Latest] for a whole repository
//	whether a damaged one is newer       [Backup.MayHideNewerState]
//	how far the log leads from a backup  Backup.reach
//	where the log ends                   [History.End]
//	where an archiver resumes            [JointOf]
//	what can be restored, and the gaps   [Timeline.Windows]
//	the route to a moment                [Timeline.Resolve], then [Timeline.Route]
//	whether the cluster has lost writes  [History.Rollback]
//	whether two clusters share the ID    [Timeline.Rivals]
//	which keys have vanished             [History.Vanishings]
//	whether the cluster was emptied      [History.Wipes]
//	which cluster continues which        [Succession.Successor]
//	which clusters have had its place    [PresumedSuccession.Of]
//	which backup has the files           [Backup.BetterFiles]
//	what pruning must keep               [Pruning.Plan], and [History.Stays] without rules
//	what a deletion would lose           [Timeline.Losses]
package timeline
