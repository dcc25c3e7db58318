// Package snapshot saves and copies backups of etcd. Its subpackages do the rest: repository reads
// backups, verify checks them, retention deletes old ones, restore restores them by the rules of
// restoreplan, and dbfile reads database files.
//
// # From the cluster into the repository
//
// [Backup] saves, judges the new backup, and prunes.
//
// [Save] first removes what killed runs left, so an unreachable store fails before etcd opens a snapshot. It then
// takes the snapshot from the best member, and tries the next one after a failure. The bytes pass through a chain
// of readers: the download, which notices a stall; the check of the SHA-256, the pages and the revisions;
// compression and encryption; a count and a hash of what is stored; and, with a stage, a local copy. The manifest
// is written last, and the backup exists from then on.
//
// One rule holds this chain together: a reader returns io.EOF only if everything before it was complete and correct,
// and a store keeps an object only after io.EOF. A new reader must keep this rule. Only a plain snapshot in a folder
// has its pages checked later, from the stored file, but still before its manifest is written.
//
// # From the repository into a data directory
//
// Package repository finds the manifest, decrypts and decompresses. Package restore copies, hashes and checks the
// database in one pass, in a temporary folder inside the target. It replaces the members, bumps the revision, writes
// a new WAL, and only then moves the result into place.
//
// These packages print nothing: they return warnings and notes as data.
package snapshot
