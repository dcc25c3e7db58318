package repository

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Fingerprint identifies a history, even after compactions. It describes the oldest keys by
// their create revision, which a key keeps for life. The manifests of encrypted backups are
// in clear text, so a fingerprint must not reveal data to somebody who guesses: it contains
// no values, and only 4 bits of the hash of a key's name, which 1 in 16 wrong guesses also
// matches. Only random UUIDs, which every Kubernetes object has, are hashed in full,
// because 122 random bits cannot be guessed.
type Fingerprint struct {
	// Below is the revision up to which Keys is complete, 0 if that is unknown.
	Below int64 `json:"below,omitempty"`
	// Keys are up to 64 of the oldest keys. Each entry has the create revision, the mod
	// revision, the version, the mark of the name (- if one transaction created several
	// keys) and the mark of the UUID (- if there is none).
	Keys []string `json:"keys"`
	// Transient are the create revisions of those keys that are deleted already, have a lease, or only serve a tool.
	Transient []int64 `json:"transient,omitempty"`
	// Leased are those of them that exist, have a lease, and were written more than once.
	Leased []int64 `json:"leased,omitempty"`
	// Kubernetes means that Kubernetes objects are among the keys.
	Kubernetes bool `json:"kubernetes,omitempty"`
	// VanishedAfter is the name of the previous backup if its oldest keys have vanished.
	VanishedAfter string `json:"vanishedAfter,omitempty"`
	// KeyStats is missing if the database was too large to examine.
	KeyStats *timeline.KeyStats `json:"census,omitempty"`
}

// KeyPrint is one entry of a fingerprint. Its marks can only be compared within one cluster.
type KeyPrint struct {
	Created, Modified, Version int64
	Name, UID                  string // marks
}

func (p KeyPrint) String() string {
	return fmt.Sprintf("%d %d %d %s %s", p.Created, p.Modified, p.Version, p.Name, p.UID)
}

// parsePrint returns false for entries that it does not know, which a later release may
// have written.
func parsePrint(s string) (p KeyPrint, ok bool) {
	fields := strings.Fields(s)
	if len(fields) != 5 {
		return p, false
	}
	for i, into := range []*int64{&p.Created, &p.Modified, &p.Version} {
		var err error
		*into, err = strconv.ParseInt(fields[i], 10, 64)
		if err != nil {
			return p, false
		}
	}
	p.Name, p.UID = fields[3], fields[4]
	return p, true
}

// prints returns the entries by create revision. f can be nil.
func (f *Fingerprint) prints() map[int64]KeyPrint {
	all := map[int64]KeyPrint{}
	if f != nil {
		for _, s := range f.Keys {
			if p, ok := parsePrint(s); ok {
				all[p.Created] = p
			}
		}
	}
	return all
}

// keys returns the fingerprint for a timeline, or nil if f is nil.
func (f *Fingerprint) keys() *timeline.Keys {
	if f == nil {
		return nil
	}
	oldest := make([]timeline.Key, 0, len(f.Keys))
	for _, s := range f.Keys {
		if p, ok := parsePrint(s); ok {
			oldest = append(oldest, timeline.Key(p))
		}
	}
	keys := timeline.NewKeys(f.Below, oldest)
	keys.Transient, keys.Kubernetes, keys.VanishedAfter = f.Transient, f.Kubernetes, f.VanishedAfter
	keys.KeyStats, keys.Leased = f.KeyStats, f.Leased
	return keys
}
