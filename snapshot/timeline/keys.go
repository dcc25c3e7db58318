package timeline

import (
	"cmp"
	"slices"
	"unique"
)

// NoMark replaces the Name or the UID of a Key if that hash is unknown. A key has no Name if its revision has created other keys,
// too. (These marks are unrelated to a Mark of the log.)
const NoMark = "-"

// Key is one of the oldest keys of a backup. Name and UID are hashes.
type Key struct {
	Created, Modified, Version int64
	Name, UID                  string
}

// Keys is the fingerprint of a backup. Most keys are the same in many backups, so each is in memory once.
type Keys struct {
	Kubernetes    bool      // the keys are its objects
	Transient     []int64   // create revisions of keys that are deleted already, or that nobody would miss
	Leased        []int64   // those of them that exist, and have a lease
	VanishedAfter string    // the name of the previous backup, if the writer has found that its keys have vanished
	KeyStats      *KeyStats // nil if the keys were not counted

	below  int64 // the revision up to which oldest is complete, 0 if that is unknown
	oldest []unique.Handle[Key]
}

// NewKeys returns the fingerprint with some keys, which is complete up to a revision.
func NewKeys(below int64, oldest []Key) *Keys {
	k := &Keys{below: below, oldest: make([]unique.Handle[Key], len(oldest))}
	for i, key := range oldest {
		k.oldest[i] = unique.Make(key)
	}
	slices.SortFunc(k.oldest, func(a, b unique.Handle[Key]) int { return cmp.Compare(a.Value().Created, b.Value().Created) })
	return k
}

// find returns the key with a create revision.
func (k *Keys) find(created int64) (Key, bool) {
	i, found := slices.BinarySearchFunc(k.oldest, created, func(h unique.Handle[Key], created int64) int { return cmp.Compare(h.Value().Created, created) })
	if !found {
		return Key{}, false
	}
	return k.oldest[i].Value(), true
}

func (k *Keys) isLasting(key Key) bool { return !slices.Contains(k.Transient, key.Created) }

// hasLasting reports whether any key is not transient. Each such key lasts in its own fingerprint.
func (k *Keys) hasLasting() bool { return k.lastsIn(k) }

// lastsIn reports whether a later fingerprint still has any key that is not transient.
func (k *Keys) lastsIn(later *Keys) bool {
	return slices.ContainsFunc(k.oldest, func(h unique.Handle[Key]) bool { return k.keyLastsIn(h.Value(), later) })
}

// countLastingIn returns how many keys that are not transient a later fingerprint still has.
func (k *Keys) countLastingIn(later *Keys) (n int) {
	for _, h := range k.oldest {
		if k.keyLastsIn(h.Value(), later) {
			n++
		}
	}
	return n
}

func (k *Keys) keyLastsIn(key Key, later *Keys) bool {
	there, found := later.find(key.Created)
	isSame := there.Name == key.Name || key.Name == NoMark || there.Name == NoMark
	return found && isSame && k.isLasting(key) && (later.isLasting(there) || slices.Contains(later.Leased, there.Created))
}

// getLeasesIn reports whether most lasting keys still exist in a later fingerprint, but with a lease.
func (k *Keys) getLeasesIn(later *Keys) bool {
	leased := 0
	for _, created := range later.Leased {
		if key, found := k.find(created); found && k.keyLastsIn(key, later) {
			leased++
		}
	}
	return 2*leased > k.countLastingIn(k)
}

// withoutNames returns the fingerprint for a comparison with one of another cluster, whose marks differ.
func (k *Keys) withoutNames() *Keys {
	plain := &Keys{Transient: k.Transient}
	for _, h := range k.oldest {
		plain.oldest = append(plain.oldest, unique.Make(Key{Created: h.Value().Created, Name: NoMark, UID: NoMark}))
	}
	return plain
}

// mayBeLocks reports whether each known key was written once, and in a transaction of its own. k can be nil.
func (k *Keys) mayBeLocks() bool {
	return k == nil || !slices.ContainsFunc(k.oldest, func(h unique.Handle[Key]) bool { return h.Value().Version > 1 || h.Value().Name == NoMark })
}

// Difference is a reason why two fingerprints cannot belong to one history.
type Difference int

// The differences.
const (
	NoDifference Difference = iota
	NewOldKey               // the later backup has a key that the earlier one must have had
	OtherKey                // one revision has created different keys
	OtherChanges            // the versions and revisions of a key do not fit
	OtherObject             // one revision has written different UIDs
	OtherUIDs               // all UIDs have changed
)

// Comparison is the result of comparing two fingerprints. The zero value means that they prove nothing.
type Comparison struct {
	Same bool // they prove one history
	Difference
	Created int64 // the create revision of the key that differs
}

// Minimum matches between fingerprints without UIDs. A changed key matches if its mod revision and version are equal.
// Keys that were written only once do not suffice: they are the same in every cluster that one script has set up.
const (
	enoughChanged = 3
	enoughNames   = 6
)

// CompareKeys compares the fingerprints of two backups. Only Kubernetes keeps the UID when it updates a key, so changed
// UIDs do not count in other clusters, or if a log leads from one backup to the other.
//
// Keys are matched by their create revision, because in one history a revision has created the same keys for ever. A key that the
// later backup lacks proves nothing: it may have been deleted. But a key that only the later one has, although it was created
// while the earlier fingerprint is complete, comes from another history. A difference only counts if both fingerprints say up to
// which revision they are complete. One equal UID proves one history, because UIDs are random.
func CompareKeys(before, after *Backup, logged bool) Comparison {
	if after.Earliest < before.Earliest {
		before, after = after, before
	}
	old := before.Keys
	current := after.Keys
	if old == nil || current == nil || len(old.oldest) == 0 {
		return Comparison{}
	}
	certain := old.below > 0 && current.below > 0
	var changed, names, sameUIDs, otherUIDs int
	for _, h := range current.oldest {
		now := h.Value()
		then, known := old.find(now.Created)
		if !known {
			if certain && after.Earliest > before.Earliest && now.Created < old.below {
				return Comparison{Difference: NewOldKey, Created: now.Created}
			}
			continue
		}
		// Without names, these may be two keys of one transaction, so a difference proves nothing.
		if then.Name == NoMark || now.Name == NoMark {
			if then == now && now.UID != NoMark {
				sameUIDs++
			}
			continue
		}
		if d := then.differenceTo(now); d != NoDifference {
			if certain {
				return Comparison{Difference: d, Created: now.Created}
			}
			continue
		}
		names++
		if then == now && now.Version > 1 {
			changed++
		}
		switch {
		case now.UID == NoMark || then.UID == NoMark:
		case then.UID == now.UID:
			sameUIDs++
		default:
			otherUIDs++
		}
	}
	allUIDsChanged := sameUIDs == 0 && otherUIDs >= enoughChanged
	uidsMustLast := !logged && (old.Kubernetes || current.Kubernetes)
	if allUIDsChanged && certain && uidsMustLast {
		return Comparison{Difference: OtherUIDs}
	}
	hasEnoughMatches := changed >= enoughChanged && names >= enoughNames
	return Comparison{Same: sameUIDs > 0 || hasEnoughMatches}
}

// differenceTo says why a key cannot have become another one. Each change increases both the revision and the version.
func (k Key) differenceTo(now Key) Difference {
	changes := now.Version - k.Version
	revisions := now.Modified - k.Modified
	wasWrittenWithoutChange := changes == 0 && revisions > 0
	switch {
	case k.Name != now.Name:
		return OtherKey
	case changes < 0, revisions < changes, wasWrittenWithoutChange:
		return OtherChanges
	case changes == 0 && k.UID != now.UID:
		return OtherObject
	}
	return NoDifference
}
