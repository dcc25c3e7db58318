// Package mvccdb reads etcd's database files: snapshots, and the db file in the
// data directory of a stopped or running member. It never writes to the file,
// does not lock it, and does not map it into memory. It checks all data before
// it uses it, so a damaged file causes an error, never a panic.
//
// Open reads the two meta pages of an io.ReaderAt with a given size:
//
//	db, err := mvccdb.Open(file, size) // fails if the file is not a database or cannot be read
//
// Faults of a database are returned as *Damage, which contains their position
// and matches ErrDamaged. For other files, the error is ErrNotDatabase.
//
// Scan reads many records. It divides the file into batches, processes them in
// several goroutines, and returns the results in the order of the file:
//
//	err := mvccdb.Scan(ctx, db, mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}},
//		func(b *mvccdb.Batch) (int, error) { // called by several goroutines at the same time
//			return countSecrets(b.Records), nil
//		},
//		func(n int) error { // called with one result after the other, in file order
//			total += n
//			return nil
//		})
//
// A Batch is valid only until the function returns. Records contains the
// decoded revisions of the key bucket. Elements contains the raw data of every
// bucket. Options.Damage decides whether the scan continues after damage.
//
// Check and HashKV use Scan. Check reads the file once, and checks its
// structure, every revision and the trailer. Its report also contains the
// HashKV, etcdutl's hash, and the numbers of keys and revisions. State decodes
// the small buckets. Keys is a compact table with one number for each key, for
// example its last revision.
//
// Free pages contain old data until they are used again. A complete scan adds
// all pages in use to Options.Reached. Then Unreachable returns the free pages,
// readPages reads them, and Salvage returns the elements of old leaf pages.
//
// OpenDamagedFile reads a file that Open refuses, or whose newest tree is damaged: its
// previous commit, trees that no meta page names, and the records of any leaf.
//
// A running member first writes new pages and then a meta page that refers to
// them. Refresh reads the meta pages again, and reports whether this has
// happened. If so, damage that was found may only be a change by the member.
package mvccdb
