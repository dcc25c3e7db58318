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
	// Own are the values whose zeros a client may have written: the newest one of each key.
	Own []int64 `json:"own,omitempty"`
	// Complete means that Own has all of them. Any other value that has such zeros later was destroyed.
	Complete bool `json:"complete"`
	// OwnKeys are the create revisions of the oldest keys with such a value.
	OwnKeys []int64 `json:"ownKeys,omitempty"`
	// Below is the create revision below which OwnKeys has all of them. It is missing in older backups.
	Below int64 `json:"below,omitempty"`
	// Destroyed are the live values that are proven to be destroyed, and those that were repaired in the last 30 days.
	Destroyed []timeline.DestroyedValue `json:"destroyed,omitempty"`
}

// DestroyedError means that a backup has values in which a disk has zeroed a block. The backup stays good. Only other members can show
// that it was the disk of this member: the damage also travels with a restore, and to a member that joins.
type DestroyedError struct {
	// Only the save knows these fields.
	Key      []byte // that of the first value
	IsShared bool   // all members that have answered have the damage, and they are several
	IntactOn string // a member that has the value intact
	IsSpared bool   // a backup of that member has followed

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
	text := fmt.Sprintf("a value is destroyed in backup %s", ShortID(e.backup.Name))
	switch {
	case e.IsShared:
		return fmt.Sprintf("%s: all members that answer have a zeroed block in %s", text, what)
	case e.IntactOn == "":
		return fmt.Sprintf("%s of member %s: a disk has zeroed a block in %s", text, output.Printable(e.backup.Member()), what)
	}
	text += fmt.Sprintf(": the disk of member %s has zeroed a block in %s", output.Printable(e.backup.Member()), what)
	if e.IsSpared {
		text += "; the newest backup is from member " + output.Printable(e.IntactOn) + ", which has it intact"
	}
	return text
}

// Member returns the name of the member that was saved, or else its ID.
func (m *Manifest) Member() string { return cmp.Or(m.MemberName, m.MemberID) }

// Blamed returns the member whose disk is proven to have caused the damage, or "". e can be nil.
func (e *DestroyedError) Blamed() string {
	if e == nil || e.IntactOn == "" {
		return ""
	}
	return e.backup.Member()
}

// IntactIn returns the source with the first value from before the damage, or "" if none is known. location ends with a slash.
func (e *DestroyedError) IntactIn(location string) string {
	v := e.values[0]
	if v.IntactIn == "" {
		return ""
	}
	return withoutCluster(location) + cmp.Or(v.IntactCluster, e.backup.ClusterID) + "/" + ShortID(v.IntactIn)
}

// Advice says how to repair the member, or the key. intact is the source with the value from before the damage, or "".
func (e *DestroyedError) Advice(intact string) string {
	rejoin := fmt.Sprintf("check the disk of member %s, and give it the data of the others; run this on its machine:%s",
		output.Printable(e.backup.Member()), hint.Command("etcdkit", "node", "rejoin"))
	if e.IntactOn != "" {
		return rejoin
	}
	text := "the first save after a repair ends this failure\n"
	if !e.IsShared {
		text += "if other members have the value intact, " + rejoin + "\notherwise "
	}
	switch {
	case intact == "":
		return text + "write the key again, or delete it; each save names it"
	case e.Key == nil || kube.ShownKey(e.Key) != string(e.Key):
		return text + "put the key back from " + intact + ", which stays; each save names the key"
	}
	putBack := []string{"etcdkit", "db", "put-back", intact, "--prefix", string(e.Key), "--overwrite"}
	if f := e.backup.Fingerprint; f != nil && f.Kubernetes { // the API server cannot update an object that it cannot read
		putBack = append(putBack, "--force")
	}
	return text + "put the key back. Run this, and if it lists no other key, repeat it without --dry-run:" + hint.Command(append(putBack, "--dry-run")...)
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
