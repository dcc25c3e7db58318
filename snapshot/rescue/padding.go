package rescue

import (
	"fmt"
	"slices"
)

// If a disk loses the write of an overflow page, a long value continues on whatever that page had before. Often this was
// the last page of another leaf, which bbolt has padded with zeros. We call a value with such zeros padded.
//
// A client may pad its values too. If another record follows the zeros, that is what has happened. Otherwise the bytes do not
// tell. So these zeros only cause a doubt, and never remove a record: a partial result keeps the value, and lists its key.

// doubtOfPadding returns a doubt if the outcome has a padded value of its base, or "". If a checksum covers any padded
// value, then a client pads its values, and the zeros prove nothing.
func (p *proof) doubtOfPadding() string {
	if slices.ContainsFunc(p.records, func(rec record) bool { return rec.isPadded && p.hasChecksum(&rec) }) {
		return ""
	}
	for i := range p.earlier {
		rec := &p.earlier[i]
		if !rec.isPadded || rec.isFollowed || rec.file != p.base.file {
			continue
		}
		if own := copiesOf(p.own, rec.rev); len(own) > 0 && own[0].equals(rec) {
			return fmt.Sprintf("%s: the value of revision %d has a page that ends with zeros, and that is probably from another time", rec.file.path, rec.rev.Main)
		}
	}
	return ""
}
