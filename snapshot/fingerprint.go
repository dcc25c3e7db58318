package snapshot

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// keyPrint is one entry of a fingerprint.
type keyPrint struct {
	created, modified, version int64
	name, uid                  string
}

func (p keyPrint) String() string {
	return fmt.Sprintf("%d %d %d %s %s", p.created, p.modified, p.version, p.name, p.uid)
}

const noMark = "-"

// parsePrint returns false for entries that it does not know, which a later release may
// have written.
func parsePrint(s string) (p keyPrint, ok bool) {
	fields := strings.Fields(s)
	if len(fields) != 5 {
		return p, false
	}
	for i, into := range []*int64{&p.created, &p.modified, &p.version} {
		var err error
		if *into, err = strconv.ParseInt(fields[i], 10, 64); err != nil {
			return p, false
		}
	}
	p.name, p.uid = fields[3], fields[4]
	return p, true
}

// printsOf returns the entries of a fingerprint by create revision.
func printsOf(f *repository.Fingerprint) map[int64]keyPrint {
	all := map[int64]keyPrint{}
	if f != nil {
		for _, s := range f.Keys {
			if p, ok := parsePrint(s); ok {
				all[p.created] = p
			}
		}
	}
	return all
}

// fingerprintOf describes the oldest keys of the snapshot. During a compaction the list
// may be incomplete, so Below is 0.
func fingerprintOf(cluster string, found mvccdb.Origins, state *mvccdb.State) *repository.Fingerprint {
	f := &repository.Fingerprint{Below: found.Below, Keys: []string{}}
	if state.ScheduledCompact != state.FinishedCompact {
		f.Below = 0
	}
	for _, o := range found.Oldest {
		p := keyPrint{created: o.CreateRevision, modified: o.ModRevision, version: o.Version, name: noMark, uid: noMark}
		if !o.Shared {
			p.name = mark(cluster, fmt.Sprintf("key %d ", p.created), o.Key)[:1]
		}
		if o.UID != nil {
			p.uid = mark(cluster, "uuid ", o.UID)[:16]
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
	for _, p := range printsOf(m.Fingerprint) {
		if p.uid != noMark {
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

// sameKeys compares the fingerprints of two backups, the earlier one first.
func sameKeys(before, after *repository.Manifest) (relation, string) {
	old, current := printsOf(before.Fingerprint), printsOf(after.Fingerprint)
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
		if !known || then.name == noMark || now.name == noMark {
			if known && then == now && now.uid != noMark {
				uids++
			}
			continue
		}
		if wrong := then.contradiction(now); wrong != "" {
			if certain {
				return another, wrong
			}
			continue
		}
		names++
		if then == now && now.version > 1 {
			changed++
		}
		switch {
		case now.uid == noMark || then.uid == noMark:
		case then.uid == now.uid:
			uids++
		default:
			others++
		}
	}
	if uids == 0 && others >= enoughChanged && certain {
		return another, fmt.Sprintf("%d objects have different UIDs", others)
	}
	if uids > 0 || changed >= enoughChanged && names >= enoughNames {
		return same, ""
	}
	return unproven, ""
}

// contradiction explains why a key cannot have changed from p to now within one history. It
// returns "" if it can. Each change increases both the revision and the version.
func (p keyPrint) contradiction(now keyPrint) string {
	changes, revisions := now.version-p.version, now.modified-p.modified
	switch {
	case p.name != now.name:
		return fmt.Sprintf("revision %d created a different key", p.created)
	case changes < 0 || revisions < changes || (changes == 0) != (revisions == 0):
		return fmt.Sprintf("the key with create revision %d had version %d at revision %d, and has version %d at revision %d",
			p.created, p.version, p.modified, now.version, now.modified)
	case changes == 0 && p.uid != now.uid:
		return fmt.Sprintf("revision %d wrote a different object", now.modified)
	}
	return ""
}
