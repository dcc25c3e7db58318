package snapshot

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/google/uuid"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

const noMark = "-"

// fingerprintOf describes the oldest keys of the snapshot. During a compaction the list
// may be incomplete, so Below is 0.
func fingerprintOf(cluster string, found mvccdb.Origins, state *mvccdb.State) *repository.Fingerprint {
	f := &repository.Fingerprint{Below: found.Below, Keys: []string{}}
	if state.ScheduledCompact != state.FinishedCompact {
		f.Below = 0
	}
	for _, o := range found.Oldest {
		p := repository.KeyPrint{Created: o.CreateRevision, Modified: o.ModRevision, Version: o.Version, Name: noMark, UID: noMark}
		if !o.Shared {
			p.Name = mark(cluster, fmt.Sprintf("key %d ", p.Created), o.Key)[:1]
		}
		if o.UID != nil {
			p.UID = mark(cluster, "uuid ", o.UID)[:16]
		}
		f.Keys = append(f.Keys, p.String())
	}
	return f
}

// suggestUUID says how the encrypted backups of a small cluster can prove their lineage.
func (s *Saved) suggestUUID() {
	m := s.Manifest
	if m.Unproven == "" || !m.Encrypted() || m.Fingerprint == nil || len(m.Fingerprint.Keys) >= mvccdb.OldestKeys {
		return
	}
	for _, p := range m.Fingerprint.Prints() {
		if p.UID != noMark {
			return
		}
	}
	s.Warnings = append(s.Warnings, "to let pruning work for future backups, store a random ID in this cluster once:"+
		hint.Command("etcdkit", "put", "etcdkit/id", uuid.NewString()))
}

// mark returns a hash that can only be compared within one cluster.
func mark(cluster, kind string, of []byte) string {
	sum := sha256.Sum256(append([]byte("etcdkit "+cluster+" "+kind), of...))
	return hex.EncodeToString(sum[:])
}

// Minimum matches between fingerprints without UUIDs. A changed key matches if its mod
// revision and version are equal. Keys that were written only once do not suffice: they are
// the same in every cluster that one script has set up.
const (
	enoughChanged = 3
	enoughNames   = 6
)

// sameKeys compares the fingerprints of two backups, the earlier one first. If a log leads from one to the other, changed
// UUIDs do not count: only Kubernetes keeps them when it updates a key.
func sameKeys(before, after *repository.Manifest, logged bool) (relation, string) {
	old, current := before.Fingerprint.Prints(), after.Fingerprint.Prints()
	if len(old) == 0 || len(current) == 0 {
		return unproven, ""
	}
	certain := before.Fingerprint.Below > 0 && after.Fingerprint.Below > 0
	changed, names, uids, others := 0, 0, 0, 0
	for created, now := range current {
		then, known := old[created]
		if certain && after.Revision > before.Revision && !known && created < before.Fingerprint.Below {
			return another, fmt.Sprintf("it has a key with create revision %d, which the earlier backup lacks", created)
		}
		if !known || then.Name == noMark || now.Name == noMark {
			if known && then == now && now.UID != noMark {
				uids++
			}
			continue
		}
		if wrong := keyContradiction(then, now); wrong != "" {
			if certain {
				return another, wrong
			}
			continue
		}
		names++
		if then == now && now.Version > 1 {
			changed++
		}
		switch {
		case now.UID == noMark || then.UID == noMark:
		case then.UID == now.UID:
			uids++
		default:
			others++
		}
	}
	if uids == 0 && others >= enoughChanged && certain && !logged {
		return another, fmt.Sprintf("%d objects have different UIDs", others)
	}
	if uids > 0 || changed >= enoughChanged && names >= enoughNames {
		return same, ""
	}
	return unproven, ""
}

// keyContradiction explains why a key cannot have changed from p to now within one history. It
// returns "" if it can. Each change increases both the revision and the version.
func keyContradiction(p, now repository.KeyPrint) string {
	changes, revisions := now.Version-p.Version, now.Modified-p.Modified
	switch {
	case p.Name != now.Name:
		return fmt.Sprintf("revision %d created a different key", p.Created)
	case changes < 0 || revisions < changes || (changes == 0) != (revisions == 0):
		return fmt.Sprintf("the key with create revision %d had version %d at revision %d, and has version %d at revision %d",
			p.Created, p.Version, p.Modified, now.Version, now.Modified)
	case changes == 0 && p.UID != now.UID:
		return fmt.Sprintf("revision %d wrote a different object", now.Modified)
	}
	return ""
}
