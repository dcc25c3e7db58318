package etcd

// Load is what writes add to the database of a member.
type Load struct {
	Bytes   int64 // of the pages that they fill
	Largest int64 // bytes of the largest key with its value
}

// Add counts a write, given the bytes of its key and value. A write that replaces a key counts fully, because etcd keeps
// the old revision until it is compacted.
func (l *Load) Add(bytes int) {
	const (
		page     = 4096
		filled   = page * 9 / 10 // etcd splits a page there
		overhead = 56            // the revision, the fields of the record, and its entry in the page
	)
	size := int64(bytes + overhead)
	together := max(2, filled/size) // bbolt stores at least two records together, in whole pages
	l.Bytes += (together*size + page - 1) / page * page / together
	l.Largest = max(l.Largest, int64(bytes))
}

// Need returns the room that the writes need. Each commit also copies the last records, whose old pages are free only later.
func (l Load) Need() int64 { return l.Bytes + min(l.Bytes, 4*l.Largest) }
