package snapshot

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// fingerprintOf describes the oldest keys of the snapshot. During a compaction the list
// may be incomplete, so Below is 0.
func fingerprintOf(cluster string, found mvccdb.Origins, state *mvccdb.State) *repository.Fingerprint {
	f := &repository.Fingerprint{Below: found.Below, Keys: []string{}}
	if state.ScheduledCompact != state.FinishedCompact {
		f.Below = 0
	}
	if found.Lasting.Step > 0 {
		f.KeyStats = &timeline.KeyStats{Keys: found.Lasting.Keys, Step: found.Lasting.Step, Sketch: found.Sketch.Digits, Objects: found.Sketch.OfObjects}
		f.KeyStats.SetOldest(found.LastingSince)
	}
	for _, o := range found.Oldest {
		p := repository.KeyPrint{Created: o.CreateRevision, Modified: o.ModRevision, Version: o.Version, Name: timeline.NoMark, UID: timeline.NoMark}
		if !o.Shared {
			p.Name = mark(cluster, fmt.Sprintf("key %d ", p.Created), o.Key)[:1]
		}
		if o.UID != nil {
			p.UID = mark(cluster, "uuid ", o.UID)[:16]
		}
		f.Keys = append(f.Keys, p.String())
		isBelow := func(prefix string) bool { return strings.HasPrefix(string(o.Key), prefix+"/") }
		if slices.Contains(found.Transient, p.Created) || isBelow("etcdkit") || string(o.Key) == "compact_rev_key" {
			f.Transient = append(f.Transient, p.Created)
		}
		if o.Leased && o.Version > 1 { // a key that was created with its lease has never been lasting
			f.Leased = append(f.Leased, p.Created)
		}
		f.Kubernetes = f.Kubernetes || slices.ContainsFunc(kube.UsualPrefixes(), isBelow)
	}
	return f
}

// mark returns a hash that can only be compared within one cluster.
func mark(cluster, kind string, of []byte) string {
	sum := sha256.Sum256(append([]byte("etcdkit "+cluster+" "+kind), of...))
	return hex.EncodeToString(sum[:])
}

// sameKeys compares the fingerprints of two backups. logged means that a log leads from one to the other.
func sameKeys(a, b *timeline.Backup, logged bool) (relation, string) {
	c := timeline.CompareKeys(a, b, logged)
	switch c.Difference {
	case timeline.NewOldKey:
		return another, fmt.Sprintf("it has a key with create revision %d, which the earlier backup lacks", c.Created)
	case timeline.OtherKey:
		return another, fmt.Sprintf("revision %d created a different key", c.Created)
	case timeline.OtherChanges:
		return another, fmt.Sprintf("the key with create revision %d has other changes", c.Created)
	case timeline.OtherObject:
		return another, fmt.Sprintf("the key with create revision %d has a different object", c.Created)
	case timeline.OtherUIDs:
		return another, "its oldest objects have different UIDs"
	}
	if c.Same {
		return same, ""
	}
	return unproven, ""
}
