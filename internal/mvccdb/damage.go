package mvccdb

import (
	"errors"
	"fmt"
)

// ErrDamaged matches every *Damage.
var ErrDamaged = errors.New("database file is damaged")

// ErrNotDatabase means that a file is not an etcd database.
var ErrNotDatabase = errors.New("not an etcd database file")

// NoPage is the Page of a Damage that does not belong to a single page.
const NoPage = ^uint64(0)

// Damage is one fault of a database file, with its position.
type Damage struct {
	Page   uint64 // number of the damaged page, or NoPage
	Offset int64  // position in the file, in bytes
	Bucket string // the bucket whose tree contains the page, "" for the file itself
	What   string // what is wrong, as a clause
	// Warning means that bbolt and etcd read all that is there, but etcd never writes it this way. A
	// record may have been lost, for example in a repair by hand.
	Warning bool
	// First is the first revision in a page that cannot be read, according to its parent; zero if unknown.
	First Revision
}

// Error returns the position and the fault.
func (d *Damage) Error() string {
	switch {
	case d.Page == NoPage:
		return d.What
	case d.Bucket == "":
		return fmt.Sprintf("page %d, byte %d: %s", d.Page, d.Offset, d.What)
	default:
		return fmt.Sprintf("page %d, byte %d, bucket %q: %s", d.Page, d.Offset, d.Bucket, d.What)
	}
}

// Is makes every Damage match ErrDamaged.
func (d *Damage) Is(target error) bool { return target == ErrDamaged }
