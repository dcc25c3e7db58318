package repository

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/snapshot/codec"
)

// Encryption says how backups are stored.
type Encryption string

// The values of Encryption.
const (
	NoneKnown Encryption = "" // no backup is known
	Encrypted Encryption = "encrypted"
	ClearText Encryption = "clear text"
)

// EncryptionIf returns Encrypted or ClearText.
func EncryptionIf(encrypted bool) Encryption {
	if encrypted {
		return Encrypted
	}
	return ClearText
}

// listedEncryption returns what the name of a backup's data says. In a repository, only this program chooses that name.
func (l *Listing) listedEncryption(o Object) Encryption {
	data := l.Assume(o, "").Data
	if data == "" {
		return NoneKnown
	}
	return EncryptionIf(strings.HasSuffix(data, codec.AgeSuffix))
}

// NewestEncryption returns how the newest backup of the listing is stored. It reads manifests only if the backups
// differ, because their names do not always show their order.
func (l *Listing) NewestEncryption(ctx context.Context) Encryption {
	if len(l.Manifests) == 0 {
		return NoneKnown
	}
	byName := l.listedEncryption(slices.MaxFunc(l.Manifests, func(a, b Object) int { return cmp.Or(a.At.Compare(b.At), a.Arrived.Compare(b.Arrived)) }))
	if byName != NoneKnown && !slices.ContainsFunc(l.Manifests, func(o Object) bool { return l.listedEncryption(o) != byName }) {
		return byName
	}
	newest, _ := l.Newest(ctx, LeastBatch, func([]*Backup) bool { return true }) // the credentials may permit only listing
	for _, b := range slices.Backward(newest) {
		if b.Schema != 0 {
			return EncryptionIf(b.Encrypted())
		}
	}
	return byName
}
