package repository

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Zeros lists the values with a block of zeros by their revisions. A manifest is not encrypted, so it has no keys.
type Zeros struct {
	// Own are the values whose zeros a client may have written.
	Own []int64 `json:"own,omitempty"`
	// Complete means that Own has all of them. Any other value that has such zeros later was destroyed.
	Complete bool `json:"complete"`
	// Destroyed are the live values that are proven to be destroyed, and those that were repaired in the last 30 days.
	Destroyed []timeline.DestroyedValue `json:"destroyed,omitempty"`
}

// DestroyedError means that a backup has values in which the disk of its member has zeroed a block. The backup stays good.
type DestroyedError struct {
	// Key is that of the first value. Only the save knows it.
	Key []byte

	backup *Manifest
	values []timeline.DestroyedValue
}

// Destroyed returns nil unless the backup has a destroyed value. m can be nil.
func (m *Manifest) Destroyed() *DestroyedError {
	if m == nil || m.Zeros == nil {
		return nil
	}
	open := slices.DeleteFunc(slices.Clone(m.Zeros.Destroyed), func(v timeline.DestroyedValue) bool { return !v.IsOpen() })
	if len(open) == 0 {
		return nil
	}
	return &DestroyedError{backup: m, values: open}
}

// CheckValues returns a *DestroyedError if the backup has a destroyed value. m can be nil.
func (m *Manifest) CheckValues() error {
	if e := m.Destroyed(); e != nil {
		return e
	}
	return nil
}

func (e *DestroyedError) Error() string {
	what := fmt.Sprintf("the value of revision %d", e.values[0].Revision)
	if e.Key != nil {
		what = "the value of " + output.Printable(kube.ShownKey(e.Key))
	}
	if more := len(e.values) - 1; more > 0 {
		what += ", and in " + output.Count(more, "other value")
	}
	return fmt.Sprintf("a value is destroyed in backup %s: the disk of member %s has zeroed a block in %s",
		ShortID(e.backup.Name), output.Printable(cmp.Or(e.backup.MemberName, e.backup.MemberID)), what)
}

// IntactIn returns the source with the first value from before the damage, or "" if none is known. location ends with a slash.
func (e *DestroyedError) IntactIn(location string) string {
	if e.values[0].IntactIn == "" {
		return ""
	}
	return withoutCluster(location) + e.backup.ClusterID + "/" + ShortID(e.values[0].IntactIn)
}

// Advice says how to repair the member, or the key. intact is the source with the value from before the damage, or "".
func (e *DestroyedError) Advice(intact string) string {
	text := "check that disk. The first save after a repair ends this failure\n" +
		"if the cluster has other members, give this one their data; run this on its machine:" + hint.Command("etcdkit", "node", "rejoin")
	switch {
	case intact == "":
		return text + "\notherwise write the key again, or delete it; each save names it"
	case e.Key == nil || kube.ShownKey(e.Key) != string(e.Key):
		return text + "\notherwise put the key back from " + intact + ", which stays; each save names the key"
	}
	putBack := []string{"etcdkit", "db", "put-back", intact, "--prefix", string(e.Key), "--overwrite"}
	if f := e.backup.Fingerprint; f != nil && f.Kubernetes { // the API server cannot update an object that it cannot read
		putBack = append(putBack, "--force")
	}
	return text + "\notherwise put the key back. Run this, and if it lists no other key, repeat it without --dry-run:" + hint.Command(append(putBack, "--dry-run")...)
}

// warnOfDestroyed adds to the warning about a backup with a destroyed value. location ends with a slash.
func (o *Opened) warnOfDestroyed(location string) {
	e := o.Manifest.Destroyed()
	if e == nil {
		return
	}
	if o.Warning != "" {
		o.Warning += "\n"
	}
	o.Warning += e.Error()
	if intact := e.IntactIn(location); intact != "" {
		o.Warning += "; the last backup from before the damage is " + intact
	}
}
