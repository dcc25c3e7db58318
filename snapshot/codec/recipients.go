package codec

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// postQuantumPrefix begins the public key of a post-quantum identity. No classic one has a second 1.
const postQuantumPrefix = "age1pq1"

// IsPostQuantum reports whether a public key is a post-quantum one.
func IsPostQuantum(name string) bool {
	return strings.HasPrefix(strings.TrimSpace(name), postQuantumPrefix)
}

// RecipientName returns the public key of an identity, or "" if its type has none.
func RecipientName(id age.Identity) string {
	switch id := id.(type) {
	case spare:
		return RecipientName(id.Identity)
	case *age.X25519Identity:
		return id.Recipient().String()
	case *age.HybridIdentity:
		return id.Recipient().String()
	}
	return ""
}

// LocksOut reports whether it is certain that none of some identities can decrypt data for recipients with these names.
func LocksOut(names []string, identities []age.Identity) bool {
	mayFit := func(id age.Identity) bool {
		name := RecipientName(id)
		return name == "" || slices.Contains(names, name)
	}
	return len(names) > 0 && len(identities) > 0 && !slices.ContainsFunc(identities, mayFit)
}

// CheckRecipients returns an error if age would refuse to encrypt for all of these public keys at once.
func CheckRecipients(names []string) error {
	isClassic := func(name string) bool { return !IsPostQuantum(name) }
	if slices.ContainsFunc(names, IsPostQuantum) && slices.ContainsFunc(names, isClassic) {
		return hint.With(errors.New("a post-quantum public key (age1pq1...) cannot be combined with a classic one, which would undo its protection"),
			"give only keys of one kind; older backups need only their secret key, not their public key")
	}
	return nil
}

// Abbreviate shortens each post-quantum public key in a text for people, because it has 1,959 characters.
func Abbreviate(text string) string {
	if !strings.Contains(text, postQuantumPrefix) {
		return text
	}
	return regexp.MustCompile(`(`+postQuantumPrefix+`\w{12})\w{100,}(\w{8})`).ReplaceAllString(text, "$1...$2")
}
