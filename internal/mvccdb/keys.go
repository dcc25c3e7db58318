package mvccdb

import "hash/maphash"

// Keys maps keys to numbers. It stores a random hash of 70 bits for each key, not the
// key itself: 64 bits in a slot, and 6 in the choice of the shard. With ten million
// keys, the probability that two have the same hash is below one in ten million.
//
// A key takes 12 bytes in a slot, and at least three quarters of the slots of a large
// table are in use. A table grows in small steps and in place, because a copy would take
// its memory a second time.
type Keys struct {
	// GrowFast makes the table grow by half of its size. That saves time, but takes more memory.
	GrowFast bool

	seeds   [2]maphash.Seed
	shards  [keyShards]keyShard
	moved   []keySlot // reused when a shard grows
	count   int
	fetched uint32 // keeps the compiler from removing the loads of Prefetch
}

const (
	keyShards  = 64
	chunkSlots = 128
	maxLoad    = 80 // percentage of a shard's slots in use at which it grows
	growth     = 16 // a shard grows by one chunk for so many that it has, and by one more
)

// KeyID is the hash of a key in one Keys.
type KeyID struct {
	hash  uint64 // never 0, which marks a free slot
	shard uint8
}

// keyShard is a hash table with linear probing. Its keys are nearly in the order of their
// hashes, so moving them to a larger table touches the memory in order.
type keyShard struct {
	chunks []*[chunkSlots]keySlot
	count  uint
}

// keySlot is a key and its value. The hash is in two halves, because a uint64 would add
// padding.
type keySlot struct{ high, low, value uint32 }

func (s *keySlot) hash() uint64 { return uint64(s.high)<<32 | uint64(s.low) }

// NewKeys returns an empty table.
func NewKeys() *Keys {
	return &Keys{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
}

// Reserve makes room for this number of keys in an empty table.
func (k *Keys) Reserve(keys int) {
	const load = 70 // in percent; below maxLoad, because some shards get more keys than others
	for i := range k.shards {
		k.grow(&k.shards[i], keys*100/load/keyShards/chunkSlots)
	}
}

// Prefetch loads the slot of a key into the processor's cache. If it is called for many keys
// before they are used, the processor waits for all of them at the same time.
func (k *Keys) Prefetch(id KeyID) {
	if s := &k.shards[id.shard]; s.count > 0 {
		k.fetched += s.slot(s.home(id.hash)).value
	}
}

// ID returns the ID of a key. Several goroutines may call it at the same time,
// also while another one calls Set.
func (k *Keys) ID(key []byte) KeyID {
	hash := maphash.Bytes(k.seeds[0], key)
	return KeyID{hash: max(hash, 1), shard: uint8(maphash.Bytes(k.seeds[1], key) % keyShards)}
}

// Len returns the number of keys.
func (k *Keys) Len() int { return k.count }

// Set sets the value of a key, and returns the previous one.
func (k *Keys) Set(id KeyID, value uint32) (before uint32, known bool) {
	slot, known := k.slot(id)
	before, slot.value = slot.value, value
	return before, known
}

// Value returns the place of a key's value, which is 0 for a new key. The place is valid
// until the next call of Value or Set.
func (k *Keys) Value(id KeyID) *uint32 {
	slot, _ := k.slot(id)
	return &slot.value
}

// Get returns the value of a key.
func (k *Keys) Get(id KeyID) (value uint32, known bool) {
	s := &k.shards[id.shard]
	if s.count == 0 {
		return 0, false
	}
	at := s.find(id.hash)
	slot := s.slot(at)
	return slot.value, slot.hash() == id.hash
}

// slot returns the slot of a key. It adds a new key.
func (k *Keys) slot(id KeyID) (slot *keySlot, known bool) {
	s := &k.shards[id.shard]
	if s.count*100 >= s.size()*maxLoad {
		chunks := len(s.chunks) / growth
		if k.GrowFast {
			chunks = len(s.chunks) / 2
		}
		k.grow(s, chunks+1)
	}
	at := s.find(id.hash)
	slot = s.slot(at)
	if slot.hash() == id.hash {
		return slot, true
	}
	slot.high, slot.low = uint32(id.hash>>32), uint32(id.hash)
	s.count++
	k.count++
	return slot, false
}

func (s *keyShard) size() uint            { return uint(len(s.chunks)) * chunkSlots }
func (s *keyShard) slot(at uint) *keySlot { return &s.chunks[at/chunkSlots][at%chunkSlots] }

// home returns the index of the slot at which the search for a key begins.
func (s *keyShard) home(hash uint64) uint { return uint(hash >> 32 * uint64(s.size()) >> 32) }

// find returns the index of the slot of a key, or that of a free slot for it.
func (s *keyShard) find(hash uint64) uint {
	size := s.size()
	for at := s.home(hash); ; at++ {
		if at == size {
			at = 0
		}
		if stored := s.slot(at).hash(); stored == hash || stored == 0 {
			return at
		}
	}
}

// grow adds chunks to a shard, and moves its keys to their new slots.
func (k *Keys) grow(s *keyShard, chunks int) {
	k.moved = k.moved[:0]
	for _, chunk := range s.chunks {
		for j := range chunk {
			if chunk[j].hash() != 0 {
				k.moved = append(k.moved, chunk[j])
			}
		}
		*chunk = [chunkSlots]keySlot{}
	}
	for range chunks {
		s.chunks = append(s.chunks, new([chunkSlots]keySlot))
	}
	for _, slot := range k.moved {
		*s.slot(s.find(slot.hash())) = slot
	}
}
