package timeline

import (
	"slices"
	"time"
)

// DestroyedValue is a value in which the disk of a member has zeroed a block. The last backup from before that stays, until the
// Grace after its repair has ended.
type DestroyedValue struct {
	Revision int64 `json:"revision"` // that has written the value
	// IntactIn is the name of the last backup from before the damage was found. It is missing if the writer knew none.
	IntactIn string `json:"intactIn,omitempty"`
	// IntactCluster is the ID of the cluster of that backup, if a restore has changed the ID since.
	IntactCluster string `json:"intactCluster,omitempty"`
	// RepairedAt is the time of the first backup without the damage. It is missing if this backup has it.
	RepairedAt time.Time `json:"repairedAt,omitzero"`
}

// IsOpen reports whether the backup with this record has the damage.
func (v DestroyedValue) IsOpen() bool { return v.RepairedAt.IsZero() }

// IsIntactIn reports whether b has a destroyed value, and names a backup as the last one without it. b can be nil.
func (b *Backup) IsIntactIn(name string) bool {
	return b != nil && slices.ContainsFunc(b.Destroyed, func(v DestroyedValue) bool { return v.IsOpen() && v.IntactIn == name })
}

// beforeDamage returns the last backup from before a value of b was destroyed, or nil if it has not been read.
func (b *Backup) beforeDamage(v DestroyedValue) *Backup {
	h := b.History()
	if v.IntactIn != "" {
		return h.t.backupsByName()[v.IntactIn]
	}
	for _, earlier := range slices.Backward(h.Backups[:slices.Index(h.Backups, b)]) {
		hasDamage := slices.ContainsFunc(earlier.Destroyed, func(other DestroyedValue) bool { return other.Revision == v.Revision })
		if earlier.isGood() && !hasDamage {
			return earlier
		}
	}
	return nil
}

// keepBeforeDamage keeps the last backup from before each destroyed value. A writer that cannot read records no repair, so
// the last backup with the damage then dates it, and stays, too.
func (n *planner) keepBeforeDamage() {
	latest, isDated := n.History.Latest(false), map[int64]bool{}
	for _, b := range slices.Backward(n.History.Backups) {
		for _, v := range b.Destroyed {
			if !b.isGood() || isDated[v.Revision] {
				continue
			}
			isDated[v.Revision] = true
			switch ofRepair, ofBackup := v.RepairedAt.Add(Grace), b.savedAt().Add(graceSlack+Grace); {
			case v.IsOpen() && b == latest:
				n.keepFor(BeforeDamage, b.beforeDamage(v))
			case v.IsOpen() && n.Now.Before(ofBackup):
				n.keepWithExpiry(ofBackup, BeforeDamage, b.beforeDamage(v))
				n.keepWithExpiry(ofBackup, DatesDamage, b)
			case n.Now.Before(ofRepair):
				n.keepWithExpiry(ofRepair, BeforeDamage, b.beforeDamage(v))
			}
		}
	}
}
