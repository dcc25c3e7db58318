package codec

import (
	"slices"

	"filippo.io/age"
)

// spare is an identity that nobody has named. It decrypts what it fits, and otherwise counts as no identity at all.
type spare struct{ age.Identity }

// Spare marks identities that were only found, so that it is no mistake if they do not fit.
func Spare(identities []age.Identity) (marked []age.Identity) {
	for _, id := range identities {
		marked = append(marked, spare{id})
	}
	return marked
}

// HasNamed reports whether any of the identities is not a spare one.
func HasNamed(identities []age.Identity) bool {
	return slices.ContainsFunc(identities, func(id age.Identity) bool {
		_, isSpare := id.(spare)
		return !isSpare
	})
}

// HasIdentity reports whether there is an identity to try on data for recipients with these names: a named one, or a spare one
// that may fit.
func HasIdentity(names []string, identities []age.Identity) bool {
	return HasNamed(identities) || (len(identities) > 0 && !LocksOut(names, identities))
}
