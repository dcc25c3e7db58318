package mvccdb

import "bytes"

// sketchDigits is the length of Sketch.Digits.
const sketchDigits = 64

// Sketch shows how many keys two databases have in common, also if they belong to different clusters. Manifests store it, so its
// hashes must never change.
type Sketch struct {
	// Digits has one hex digit for each group of keys, which is 0 if the group is empty. The name of a key selects its group.
	// The digit is a hash of the key that comes first in the group, by an order of the names that any keySample preserves.
	Digits string
	// OfObjects means that most keys are Kubernetes objects.
	OfObjects bool
}

// identity is what a record adds to a Sketch.
type identity struct {
	digit    uint8 // 1 to 15
	isObject bool
}

// identify describes a key by the hash of its name. A Kubernetes object that was created again is another one, so its UID counts,
// too. If that is encrypted or missing, its create revision does.
func identify(rec *Record, name uint64) identity {
	has := func(prefix string) bool { return bytes.HasPrefix(rec.Value, []byte(prefix)) }
	var uid []byte
	switch {
	case has("k8s:enc:"):
	case has("k8s\x00"), has(`{"apiVersion"`), has(`{"kind"`), has("\xd9\xd9\xf7"): // protobuf, JSON and CBOR
		uid = startOfUID(rec.Value)
	default:
		return identity{digit: digitOf(name)}
	}
	if uid == nil {
		return identity{digitOf(name + mix(uint64(rec.CreateRevision))), true}
	}
	return identity{digitOf(name + hashOfKey(uid)), true}
}

// startOfUID returns the first 8 characters of the first random UUID in a value, or nil. It runs for most records of a save, so
// unlike randomUUID, it looks only at the dashes and the version.
func startOfUID(value []byte) []byte {
	b := value[:min(len(value), searchedForUID)]
	for at := 8; at+16 <= len(b); at++ {
		dash := bytes.IndexByte(b[at:len(b)-15], '-')
		if dash < 0 {
			break
		}
		at += dash
		if b[at+5] == '-' && b[at+6] == '4' && b[at+10] == '-' && b[at+15] == '-' {
			return b[at-8 : at]
		}
	}
	return nil
}

func digitOf(hash uint64) uint8 { return uint8(1 + mix(hash)>>32%15) }

// mix is the last step of SplitMix64: each bit of the result depends on all bits of x.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// sketch describes the keys that count has counted.
func (s *keySample) sketch() Sketch {
	digits := bytes.Repeat([]byte{'0'}, sketchDigits)
	var keys, objects int
	for i, r := range s.records {
		if !s.isCounted(i) {
			continue
		}
		keys++
		if r.isObject {
			objects++
		}
		group := mix(r.hash) % sketchDigits
		if digits[group] == '0' {
			digits[group] = "0123456789abcdef"[r.digit]
		}
	}
	return Sketch{Digits: string(digits), OfObjects: 2*objects > keys}
}
