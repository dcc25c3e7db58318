package retention

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Exemption says why pruning keeps a backup even if no rule does, and for how long.
type Exemption struct {
	Reason string    `json:"reason"`
	Until  string    `json:"until"`           // the date or the event that ends it, for people
	EndsAt time.Time `json:"endsAt,omitzero"` // missing if an event ends it
}

// Events that end an Exemption.
const (
	untilReplaced = "a newer one replaces it"
	untilDeleted  = "you delete it"
	untilReadable = "it can be read"
)

func exemptUntil(reason string, end time.Time) Exemption {
	return Exemption{Reason: reason, Until: end.UTC().Format(time.DateOnly), EndsAt: end.UTC()}
}

// Exemptions returns the backups that stay whatever the rules are. It sends no request, so it does not know object locks.
// s can be nil.
func Exemptions(c *repository.Contents, s timeline.Succession, now time.Time) map[*repository.Backup][]Exemption {
	all := make(map[*repository.Backup][]Exemption)
	for _, cluster := range repository.Clusters(c.Backups) {
		t, hold := c.Timeline(cluster), s.Hold(cluster, now)
		facts := make(map[string]*timeline.Backup)
		for _, b := range t.Backups {
			facts[b.Name] = b
		}
		wipes := t.Current().Wipes()
		var inside []*repository.Backup
		for _, b := range c.Backups {
			if b.ClusterID != cluster {
				continue
			}
			switch e, isExempt := exemptFromRules(b, facts[b.Name].History(), t); {
			case !isExempt:
				inside = append(inside, b)
			case wipes.Need(facts[b.Name]):
				all[b] = []Exemption{e, describeStay(timeline.Stay{Reason: timeline.Emptied}, b)}
			default:
				all[b] = []Exemption{e}
			}
		}
		stays := t.Current().Stays(now)
		for _, d := range (Policy{}).Split(inside, now) {
			b := d.Backup
			exemptions := d.exemptions()
			if hold.Keeps(b.Order()) {
				exemptions = append(exemptions, exemptUntil("for a second try of the restore", hold.Until))
			}
			for _, stay := range stays[facts[b.Name]] {
				exemptions = append(exemptions, describeStay(stay, b))
			}
			if len(exemptions) > 0 {
				all[b] = slices.Compact(exemptions)
			}
		}
	}
	return all
}

// exemptFromRules returns why the rules do not apply to a backup of a history when the current one is pruned.
func exemptFromRules(b *repository.Backup, h *timeline.History, t *timeline.Timeline) (_ Exemption, isExempt bool) {
	switch {
	case b.Archived():
		return Exemption{Reason: "archived", Until: untilDeleted}, true
	case isUnreadable(b):
		return Exemption{Reason: "unreadable", Until: untilReadable}, true
	case b.Keep:
		return Exemption{Reason: "marked with --keep", Until: untilDeleted}, true
	case h == t.Current():
		return Exemption{}, false
	case h.Last().Lineage == "":
		return Exemption{Reason: "earlier history", Until: untilDeleted}, true
	}
	return Exemption{Reason: "earlier history", Until: "you prune --lineage " + h.Last().Lineage}, true
}

// isUnreadable reports whether the manifest or a record of a backup is unknown, so that the rules cannot judge it.
func isUnreadable(b *repository.Backup) bool { return b.Schema == 0 || b.Unread() != "" }

// exemptions returns the reasons of a policy without rules.
func (d *Decision) exemptions() []Exemption {
	switch {
	case !d.Keep:
		return nil
	case d.future:
		return []Exemption{exemptUntil("its time is in the future", d.Backup.CreatedAt)}
	case !d.Backup.Good():
		return []Exemption{{Reason: "newer than the latest usable backup", Until: untilReplaced}}
	}
	return []Exemption{{Reason: strings.Join(d.Reasons, ", "), Until: untilReplaced}}
}

// describeStay words why a timeline keeps a backup.
func describeStay(s timeline.Stay, b *repository.Backup) Exemption {
	const untilNoHistory = "the other history is gone"
	host := output.Printable(cmp.Or(b.Writer.Host, "its host"))
	e := map[timeline.Reason]Exemption{
		timeline.LastBase:       {Reason: "the last base of the change log", Until: untilReplaced},
		timeline.HasKeysOfLog:   {Reason: "the last base with the keys of the change log", Until: untilReplaced},
		timeline.Evidence:       {Reason: "needed to distinguish the histories of the cluster", Until: untilNoHistory},
		timeline.Emptied:        {Reason: "last before the cluster was emptied", Until: "the keys are back"},
		timeline.BeforeFall:     {Reason: "last before the number of keys began to fall", Until: "the keys are back"},
		timeline.BeforeDamage:   {Reason: "last before a value was destroyed", Until: "30 days after its repair"},
		timeline.DatesDamage:    {Reason: "shows until when a value was destroyed"},
		timeline.Drained:        {Reason: "last before the queue was emptied", Until: "that happens again"},
		timeline.Accepted:       {Reason: "last before an accepted loss", Until: "that happens again"},
		timeline.ShowsRollback:  {Reason: "shows whether the cluster was rolled back", Until: "you accept that, or the other history is gone"},
		timeline.ShowsKeys:      {Reason: "shows whether the cluster was emptied", Until: "the earlier backups are gone"},
		timeline.ShowsClock:     {Reason: "shows that the clock of a later backup was behind", Until: "that backup is gone"},
		timeline.KeysVanished:   {Reason: "last before the oldest keys vanished"},
		timeline.DatesVanishing: {Reason: "shows when the oldest keys vanished"},
		timeline.NewestFiles:    {Reason: "newest backup with these files", Until: untilReplaced},
		timeline.FilesOfHost:    {Reason: "newest files of " + host},
		timeline.LastOfHost:     {Reason: "shows when " + host + " last saved"},
		timeline.InDoubt:        {Reason: "cannot check whether it has another history, because a backup or the change log is unreadable", Until: "that can be read"},
	}[s.Reason]
	if s.Until.IsZero() {
		return e
	}
	return exemptUntil(e.Reason, s.Until)
}
