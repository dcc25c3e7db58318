/*
Package rescue judges the data directories of an etcd cluster, and recovers a snapshot from damaged ones. It changes
none of its sources. [Run] recovers a snapshot. [Judge] asks only whether one directory can be used as it is.
The files rules*_test.go have the smallest accident that needs each rule.

# The problem

A member stores its data twice. The WAL has the requests in the order in which raft has agreed on them. Each entry has a
checksum, but no entry says whether its request has succeeded. The database has the results, but only its two meta pages
have a checksum. After a power failure or a slow copy, a tree of the database can therefore consist of valid pages, and
still lack most keys, because one of these pages is from another time. etcd starts with such a tree. Its transactions
then take the wrong branch, and it stores results that the cluster never had.

So a tree that looks whole proves nothing. It must be compared with the WAL, and with everything else that is readable.

# Terms

  - A source is a data directory or a backup. The first one decides which cluster is meant.
  - The history is the entries of all WALs that belong together, by index. Damage leaves holes in it.
  - A record is one change of one key, with its revision. A leaf page can be read alone, so records survive on pages
    that no tree contains. Such a record is loose. It was true once, but its key may have changed since.
  - An anchor is a record whose value exactly one entry puts. It shows which revision that entry has made.
  - A value is torn if a part of it is from another time. That can happen where it continues on an overflow page.
  - A tree is one commit of a database. A file has the last commit and usually the previous one, which is a spare. A
    tree is mixed if it has pages of several commits.
  - The window of a tree is the last entries that it claims to contain.
  - A backup is summed if the SHA-256 at its end matches.
  - A base is a tree that may serve as a starting point, or the empty database of a new cluster.
  - An outcome is a base to which etcd's own code has applied the later entries.

# The argument

Every member applies the same entries in the same order, and gets the same state. So if a base is a state that the
cluster had, and no entry after it is missing, the outcome is a state that the cluster had too. We call that a true
state. It may include a last request that no client saw succeed, if the cluster would have committed that request at its
next start.

Four steps find the evidence for these two conditions. Each step uses only what the earlier ones have accepted.

1. Belonging (history.go, belonging.go). Each source is of this history, or it is not used for anything. Equal IDs are
not enough, because a cluster that is restored or created with the same flags has the same IDs.

2. Bases (base.go, confirm.go, hidden.go). A tree is a base if all its pages are valid, and if it passes nine checks.
Each check explains its own exceptions. Three compare the keys with the window:

  - The tree has each write of the window that cannot have failed (checkCertainWrites).
  - The newest records of the tree are writes of the window (checkRecentPuts).
  - The tree has the keys that clients have read (checkReads). A transaction shows such a read, because it names the
    revision that it expects of its key. A client can be out of date, so one or two missing keys refute nothing.

The other six find damage that these three cannot see:

  - The last entry of the tree has the same term in the WAL, if that entry is committed (checkTerm).
  - If the WAL begins with a restore, the tree has something from the restored backup (checkRestoredKeys).
  - The leases fit the grants and revocations in the WAL (checkLeases), and are not from a later commit (checkLaterLeases).
  - The free pages do not show that a part of the tree has replaced its root, and hides the newest records (checkEnd) or
    the oldest ones (checkBeginning).

A tree that passes is confirmed if an entry of its window may have put its last value. Otherwise it is only unrefuted.
A backup also has a checksum, which covers every byte.

The window of a quiet cluster has no write, so it confirms nothing. A whole tree that nothing refutes is then enough.
The reason is that pages of different times get mixed only if pages are rewritten, and etcd rewrites the pages of keys
only for a request, which would be in the WAL. This holds for the two commits that the meta pages name. If these pages
are lost, a search of the file finds trees of any age, and one of those needs a write of the window.

3. Outcomes (outcome.go, proof.go). The WAL confirms only the recent part of a tree. So each outcome is compared with
the readable records of every source, also the loose ones. One record that the outcome should have, and lacks, can
refute it. But a record can itself be damaged, or be from before a restore, so the evidence is weighed:

  - If the outcome has another record at the same revision, the one with the better evidence stands (contradicts). The
    WAL, a checksum, a confirmed base or two members that agree can support the outcome. A torn or loose record weighs less.
  - A missing revision is excused if a compaction can have removed it, or if its record seems to be from another cluster
    (checkRevisions).
  - A missing key is excused if an entry may have deleted it, even one from before the WAL. A hole can hide any deletion.
    So behind a hole, only the lack of most keys counts, and only if a WAL is damaged and the base is not summed (checkKeys).
  - The records of a file that step 2 has refuted do not count against a summed base.

An outcome is also in doubt if one of its values is probably torn (padding.go). An outcome in doubt is not called true.

4. Choice (choice.go, divergence.go). Outcomes that reach the same entry must be equal. If they are not, the first of these
rules that separates them decides (compareSupport, isStale):

  - An outcome wins if no record is newer than it.
  - An outcome wins if it has a summed base.
  - The outcome on which more disks agree wins. These disks need not be a majority of the members.
  - The previous commit of a file wins over the last one if only a stale page explains their difference.

A summed base, or two disks that agree, also remove a doubt that the earlier steps have left about the winner. The winner
is in doubt if no rule decides. It is also in doubt if it reaches a revision at which members have stored different writes,
unless its base is summed and a refuted tree explains the difference. The choice then goes on to bases that reach less far.

The result is complete if the chosen outcome reaches the last entry of which any source knows, no record is newer, and
the WALs of a majority of the voters were read to their ends. Raft acknowledges a write only when a majority has it, so
no acknowledged write can be missing then. That fails for WALs that were copied while their members went on, so one of
them must have the last entry that is known to be committed. Any other true state is earlier.

This is evidence, and no proof. Damage that leaves no trace in any source passes all steps. docs/reference/rescue.md lists it.

[Judge] takes step 2 for the tree that a restore would use. That step needs no copy, and little memory. etcd must not
run meanwhile. Judge leaves it to the restore to check that the WAL is intact, and that it continues the database.

# If no state is true

The result is then partial (salvage.go). It does not use etcd's code, because one missing record would send all later
transactions on that key down the wrong branch. Each key begins with its newest record (newest.go), and only the
requests after that record are followed (requests.go). The revision that an entry has made is known only as a range
between two anchors (clock.go). A key is listed as doubtful unless each of its later requests has a certain result.

A loose record may belong to a key that was deleted, and whose deletion a compaction has removed. That compaction has
removed the record too, so a newer leaf has its neighbors without it. coverage.go decides which files can be believed
when they lack a record in this way. We call these files sound.

Two kinds of record are left out, because the WAL shows that they are not true: those that etcd has written after a start
with a damaged tree (replayed.go), and those of another cluster (isDisproved).

Where a result is not certain, one assumption selects the likelier version: a client compares a key only with a
revision that it has read. So the first transaction that names a new revision has probably succeeded.

# An example

The WAL of a single member has the entries 900 to 1,000. The last commit of its database contains entry 995 and revision
700, but its root page is zeros. The previous commit contains entry 990 and revision 696. Entry 989 updates /a if /a has
revision 650, and this tree has the new value at revision 696. The other entries up to 990 fit too, so the tree is a
base. The entries 991 to 1,000 lead to revision 704. The loose pages of the last commit have the revisions 697 to 700,
which equal those of the outcome. The result is complete.

Suppose instead that both commits have lost the leaf with the revisions 690 to 693. There is no base. Entry 982 has made
revision 689 and entry 987 revision 694. Four entries and four revisions lie between them, so the revision of each entry is
known, and their keys are recovered from the WAL. The result is partial all the same, because only etcd's code can give
a true state.
*/
package rescue
