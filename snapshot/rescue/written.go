package rescue

import (
	"cmp"
	"context"
	"encoding/base64"
	"slices"
	"sort"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
)

// written is an index of what entries request. It does not say whether etcd has carried them out. Keys are IDs.
type written struct {
	puts      map[uint64]Range  // the first and the last entry that puts a key with a value, by their hash
	lastPut   map[uint64]uint64 // the last entry that puts a key
	sizes     map[sized]bool    // the sizes of the values that entries put
	kept      map[uint64]bool   // keys that an entry puts without naming the value
	deleted   map[uint64]uint64 // the last entry that deletes a single key
	ranges    deletedRanges
	granted   map[int64]uint64   // the last entry that grants a lease
	revoked   map[int64]uint64   // the last entry that revokes a lease
	leases    map[uint64][]int64 // the leases with which a key is put
	keptLease map[uint64]bool    // keys that an entry puts with the lease that they have
	expected  []expectation
	reads     map[keyAt]bool // the same expectations, for a search by key
	switches  []uint64       // the entries that change an alarm, or turn authentication on or off
	// passwords are the hashes that entries set. Before 3.5, each member hashed passwords itself.
	passwords map[string]bool

	firstPut, lastWrite uint64
	compacted           int64 // the highest revision that an entry compacts
}

// sized is a key with the size of a value.
type sized struct {
	key  uint64
	size int
}

// keyAt is a key with one of its mod revisions.
type keyAt struct {
	key      uint64
	revision int64
}

// expectation is a write that requires a mod revision of its key. The client has read this revision.
type expectation struct {
	index, key uint64
	revision   int64
	highest    int64 // the highest revision that this or an earlier write expects
}

func readWritten(ctx context.Context, steps []step) (*written, error) {
	w := &written{
		puts: map[uint64]Range{}, lastPut: map[uint64]uint64{}, sizes: map[sized]bool{}, kept: map[uint64]bool{},
		deleted: map[uint64]uint64{}, reads: map[keyAt]bool{}, keptLease: map[uint64]bool{},
		granted: map[int64]uint64{}, revoked: map[int64]uint64{}, leases: map[uint64][]int64{}, passwords: map[string]bool{},
	}
	defer w.ranges.sort()
	return w, eachRequest(ctx, steps, func(s step, request wal.Request) error {
		v3 := request.V3
		switch {
		case v3.GetLeaseGrant() != nil:
			w.granted[v3.GetLeaseGrant().GetID()] = s.Index
		case v3.GetLeaseRevoke() != nil:
			w.revoked[v3.GetLeaseRevoke().GetID()] = s.Index
		case isSwitch(request):
			w.switches = append(w.switches, s.Index)
		}
		if encoded := v3.GetAuthUserAdd().GetHashedPassword() + v3.GetAuthUserChangePassword().GetHashedPassword(); encoded != "" {
			password, _ := base64.StdEncoding.DecodeString(encoded) // etcd refuses an invalid one
			w.passwords[string(password)] = true
		}
		w.compacted = max(w.compacted, v3.GetCompaction().GetRevision())
		for _, write := range request.Writes() {
			w.add(s.Index, write)
		}
		return nil
	})
}

// isSwitch reports whether a request changes an alarm, or turns authentication on or off.
func isSwitch(request wal.Request) bool {
	return request.V3.GetAlarm().GetAction() != pb.AlarmRequest_GET || request.V3.GetAuthEnable() != nil || request.V3.GetAuthDisable() != nil
}

func (w *written) add(index uint64, write wal.Write) {
	key := idOf(write.Key)
	w.lastWrite = index
	switch {
	case len(write.End) > 0:
		w.ranges.add(write, index)
	case write.Put == nil:
		w.deleted[key] = index
	case write.Put.GetIgnoreValue():
		w.kept[key] = true
	default:
		hash := hashOf(write.Key, write.Put.GetValue())
		w.puts[hash] = Range{cmp.Or(w.puts[hash].First, index), index}
		w.sizes[sized{key, len(write.Put.GetValue())}] = true
		w.firstPut = cmp.Or(w.firstPut, index)
	}
	if write.Put != nil {
		w.lastPut[key] = index
	}
	if write.Put.GetIgnoreLease() {
		w.keptLease[key] = true
	}
	lease, known := write.Put.GetLease(), w.leases[key]
	isRepeated := len(known) > 0 && known[len(known)-1] == lease
	if lease != 0 && !isRepeated {
		w.leases[key] = append(known, lease)
	}
	if write.Expected > 0 {
		w.reads[keyAt{key, write.Expected}] = true
		w.expected = append(w.expected, expectation{index, key, write.Expected, max(write.Expected, w.highestReadUpTo(index))})
	}
}

// highestReadUpTo returns the highest revision that the writes up to an entry expect, or 0.
func (w *written) highestReadUpTo(index uint64) int64 {
	n := sort.Search(len(w.expected), func(i int) bool { return w.expected[i].index > index })
	if n == 0 {
		return 0
	}
	return w.expected[n-1].highest
}

// wasRead reports whether a write expects the revision of a record.
func (w *written) wasRead(rec *record) bool { return w.reads[keyAt{rec.key, rec.rev.Main}] }

// hasPut reports whether an entry puts exactly the key and the value of a record.
func (w *written) hasPut(rec *record) bool { return !rec.isDeletion && w.puts[rec.hash].First > 0 }

// mayHavePut is like hasPut, but also counts an entry that puts the key without naming its value.
func (w *written) mayHavePut(rec *record) bool { return w.hasPut(rec) || w.kept[rec.key] }

// onlyPutOf returns the entry that puts the value of a record if there is exactly one, or else 0.
func (w *written) onlyPutOf(rec *record) uint64 {
	entries := w.puts[rec.hash]
	isRepeated := entries.First != entries.Last || w.kept[rec.key]
	if rec.isDeletion || isRepeated {
		return 0
	}
	return entries.First
}

// mayDelete reports whether an entry from an index on can delete a key that has this lease.
func (w *written) mayDelete(key []byte, lease int64, since uint64) bool {
	id := idOf(key)
	isRevoked := func(lease int64) bool { return lease != 0 && w.revoked[lease] >= since }
	return isRevoked(lease) || slices.ContainsFunc(w.leases[id], isRevoked) || w.namesForDeletion(string(key), since)
}

// namesForDeletion reports whether an entry from an index on deletes a key by its name, or in a range.
func (w *written) namesForDeletion(key string, since uint64) bool {
	return w.deleted[idOf([]byte(key))] >= since || w.ranges.cover(key, since)
}

// switchesBetween reports whether etcd may refuse other writes at one entry than after another one.
func (w *written) switchesBetween(a, b uint64) bool {
	i, _ := slices.BinarySearch(w.switches, min(a, b)+1)
	return i < len(w.switches) && w.switches[i] <= max(a, b)
}
