package snapshot

import (
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// SecretKeys are the secret keys that this machine has for a repository.
type SecretKeys struct {
	Files      []string
	Identities []age.Identity
}

// noteKeyChange says if the previous backup of the cluster is encrypted, and the new one only for other keys. It does not
// refuse, because a node may lack the new secret key on purpose. read can be nil.
func (s *Saved) noteKeyChange(all []*repository.Backup, read func() SecretKeys) {
	last, recipients := heads(all), s.Manifest.Recipients
	if len(last) == 0 || !last[0].Encrypted() || !s.Manifest.Encrypted() ||
		slices.ContainsFunc(recipients, func(key string) bool { return slices.Contains(last[0].Recipients, key) }) {
		return
	}
	var own SecretKeys
	if read != nil {
		own = read()
	}
	fits := func(id age.Identity) bool { return slices.Contains(recipients, codec.RecipientName(id)) }
	files := strings.Join(own.Files, ", ")
	note := "the key of the previous backup does NOT open this one, and this machine cannot check the new key; keep both keys, or correct --encrypt-to"
	if slices.ContainsFunc(own.Identities, fits) {
		note = "the key has changed, and " + files + " decrypts this backup; keep the previous secret key for the older backups"
	} else if codec.LocksOut(recipients, own.Identities) {
		note = "the key has changed, and " + files + " does NOT decrypt this backup; add the new secret key to it unless you keep that key elsewhere, or correct --encrypt-to"
	}
	s.Notes = append(s.Notes, note)
}
