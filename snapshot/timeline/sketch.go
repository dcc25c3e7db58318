package timeline

import "math"

// Two sketches have the same digit in a place if the key that comes first in this group is the same in both backups, and by chance
// once in digitValues times. So the share of equal digits estimates the share of common keys among all names of both.
const (
	noDigit     = '0' // of an empty group
	digitValues = 15
	// mostChance is the highest probability with which other keys may pass for the same ones.
	mostChance = 1e-5
)

// overlap compares the digits of two sketches.
type overlap struct {
	earlier, later, both, equal float64 // numbers of digits that are not noDigit
	places                      float64
}

func overlapOf(earlier, later string) overlap {
	o := overlap{places: float64(len(earlier))}
	for i := range min(len(earlier), len(later)) {
		if earlier[i] != noDigit {
			o.earlier++
		}
		if later[i] != noDigit {
			o.later++
		}
		if earlier[i] != noDigit && later[i] != noDigit {
			o.both++
		}
		if earlier[i] != noDigit && later[i] == earlier[i] {
			o.equal++
		}
	}
	return o
}

// share estimates which share of all names belongs to keys that both backups have.
func (o overlap) share() float64 {
	byChance := (o.both - o.equal) / (digitValues - 1)
	return max(0, o.equal-byChance) / max(1, o.earlier+o.later-o.both)
}

// isBeyondChance reports whether other keys would hardly give so many equal digits. Objects that were created again have the same
// names, and so fill the same places.
func (o overlap) isBeyondChance(ofObjects bool) bool {
	p := 1.0 / digitValues
	if !ofObjects {
		p *= o.later / o.places
	}
	atLeast, exactly := 1.0, math.Pow(1-p, o.earlier) // the binomial distribution
	for k := 0.0; k < o.equal; k++ {
		atLeast -= exactly
		exactly *= (o.earlier - k) / (k + 1) * p / (1 - p)
	}
	return atLeast < mostChance
}

// canCompare reports whether both have a sketch. Earlier releases have written none.
func (c *KeyStats) canCompare(earlier *KeyStats) bool {
	return c.Sketch != "" && len(c.Sketch) == len(earlier.Sketch)
}

// mostInCommon estimates the number of common keys, if each common name is that of a common key. Otherwise it is too high.
func (c *KeyStats) mostInCommon(earlier *KeyStats) float64 {
	share := overlapOf(earlier.Sketch, c.Sketch).share()
	return share / (1 + share) * float64(earlier.Keys+c.Keys)
}

// hasKeysOf reports whether the sketches show that a backup has half of the same keys as an earlier one.
func (c *KeyStats) hasKeysOf(earlier *KeyStats) bool {
	if !c.canCompare(earlier) || !c.hasMostOf(earlier.Keys) {
		return false
	}
	o, common := overlapOf(earlier.Sketch, c.Sketch), c.mostInCommon(earlier)
	if c.Objects { // all names may be common
		common = o.share() * float64(max(earlier.Keys, c.Keys))
	}
	return 2*common >= float64(earlier.Keys) && o.isBeyondChance(c.Objects)
}

// lacksKeysOf reports whether the sketches show that a backup has less than a quarter of the same keys as an earlier one.
func (c *KeyStats) lacksKeysOf(earlier *KeyStats) bool {
	return c.canCompare(earlier) && 4*c.mostInCommon(earlier) < float64(earlier.Keys)
}
