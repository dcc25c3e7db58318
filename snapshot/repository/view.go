package repository

import (
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/internal/timeline"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// View is what has been read about one cluster, and what that means. All commands ask its Timeline.
type View struct {
	Timeline *timeline.Timeline

	listing *Listing
	cluster string
	all     []*Backup // oldest first
	facts   map[*Backup]*timeline.Backup
	listed  []string
	logs    []*timeline.Log
}

// View returns the view of a cluster with some backups that were already read. It sends no request.
func (l *Listing) View(cluster string, read []*Backup) *View {
	v := &View{listing: l.Of(cluster), cluster: cluster, all: ofCluster(read, cluster), logs: archive.Outline(cluster, l.Logs[cluster])}
	for _, o := range v.listing.Manifests {
		v.listed = append(v.listed, o.Base)
	}
	SortByAge(v.all)
	v.interpret()
	return v
}

// viewOf returns the view of some backups of one cluster, without its log. They must be sorted by age.
func viewOf(all []*Backup) *View {
	v := &View{all: all}
	v.interpret()
	return v
}

func ofCluster(all []*Backup, cluster string) []*Backup {
	return slices.DeleteFunc(slices.Clone(all), func(b *Backup) bool { return b.ClusterID != cluster })
}

func (v *View) interpret() {
	facts := timeline.Facts{Backups: factsOf(v.all), Listed: v.listed, Logs: v.logs}
	v.facts = make(map[*Backup]*timeline.Backup, len(v.all))
	for i, b := range v.all {
		v.facts[b] = facts.Backups[i]
	}
	v.Timeline = timeline.New(facts)
}

// Load reads what a question needs, until nothing is missing. It replaces v.Timeline, so need must use the present one.
func (v *View) Load(ctx context.Context, need func() timeline.Need) error {
	for n := need(); !n.IsEmpty(); n = need() {
		asked := make(map[string]bool, len(n.Backups))
		for _, name := range n.Backups {
			asked[name] = true
		}
		read, err := v.listing.ReadEach(ctx, slices.DeleteFunc(slices.Clone(v.listing.Manifests), func(o Object) bool { return !asked[o.Base] }))
		if err != nil && n.Optional && ctx.Err() == nil {
			return nil
		}
		if err != nil {
			return err
		}
		for _, b := range read {
			delete(asked, b.Name)
		}
		v.listed = slices.DeleteFunc(v.listed, func(name string) bool { return asked[name] }) // deleted since the listing
		v.all = append(v.all, read...)
		SortByAge(v.all)
		for _, log := range v.logs {
			if i := slices.IndexFunc(n.Ends, func(lineage string) bool { return timeline.Tag(lineage) == log.Tag }); i >= 0 {
				log.End, log.Unread = v.logOf(n.Ends[i]).ReadEnd(ctx, v.listing.Logs[v.cluster])
			}
		}
		v.interpret()
	}
	return nil
}

// LoadAll reads all backups.
func (v *View) LoadAll(ctx context.Context) error {
	return v.Load(ctx, func() timeline.Need { return v.Timeline.NeedAll() })
}

func (v *View) logOf(lineage string) *archive.Log {
	return &archive.Log{Repository: v.listing.Repo, ClusterID: v.cluster, Lineage: lineage}
}

// Backups returns the backups that were read, oldest first.
func (v *View) Backups() []*Backup { return v.all }

// Backup returns the backup that some facts describe, or nil for nil.
func (v *View) Backup(facts *timeline.Backup) *Backup {
	if facts == nil {
		return nil
	}
	return v.all[facts.ID]
}

func (v *View) backupsOf(facts []*timeline.Backup) []*Backup {
	all := make([]*Backup, len(facts))
	for i, b := range facts {
		all[i] = v.Backup(b)
	}
	return all
}

// Facts returns a backup of the view as the present Timeline knows it.
func (v *View) Facts(b *Backup) *timeline.Backup { return v.facts[b] }

// historyOf returns the history of a backup of the view. It is nil if b is nil, or has no usable manifest.
func (v *View) historyOf(b *Backup) *timeline.History {
	if b == nil {
		return nil
	}
	return v.facts[b].History()
}

// Windows returns what the log and the backups that were read can restore, like Listing.Windows.
func (v *View) Windows(ctx context.Context) ([]archive.Window, error) {
	return v.listing.Windows(ctx, v.all)
}

// indexOf returns the index of the first window that contains the state of a backup, or -1.
func (v *View) indexOf(b *Backup, windows []archive.Window) int {
	return slices.IndexFunc(windows, func(w archive.Window) bool { return (b.Schema == 0 || v.historyOf(b).Has(w.Lineage)) && b.isWithin(w) })
}

func factsOf(all []*Backup) []*timeline.Backup {
	facts := make([]*timeline.Backup, len(all))
	for i, b := range all {
		facts[i] = b.Facts()
		facts[i].ID = i
	}
	return facts
}

// Facts describes the backup for a timeline.
func (b *Backup) Facts() *timeline.Backup {
	f := &timeline.Backup{
		Name: b.Name, Known: b.Schema != 0 || b.Problem == "", Unread: b.Unread() != "", Intact: b.isIntact(), Quorum: b.Quorum,
		Lineage: b.Lineage, Joined: b.Joined, Apart: b.Apart, Supersedes: b.Supersedes, FromArchiver: b.IsFromArchiver(), Required: b.Writer.Required,
		Earliest: b.EarliestRevision(), Latest: b.LatestRevision(), Keys: b.keys, UndisputedSince: b.UndisputedSince,
		Host: b.Writer.Host, Created: b.CreatedAt, Completed: b.CompletedAt(), Order: b.Order(), Arrived: b.arrived,
	}
	if !b.OpenEnded() {
		f.Reached = max(b.Revision, b.RevisionAfter)
	}
	if b.Revision > 0 {
		f.RaftIndex = b.AppliedIndex
	}
	if f.Keys == nil {
		f.Keys = b.Fingerprint.keys()
	}
	return f
}
