package repository

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// View is what has been read about one cluster, and what that means. All commands ask its Timeline.
type View struct {
	Timeline *timeline.Timeline

	listing    *Listing
	cluster    string
	all        []*Backup // oldest first
	facts      map[*Backup]*timeline.Backup
	listed     []string
	logs       *changelog.FactReader
	succession timeline.SuccessionFacts // see LoadSuccession
}

// View returns the view of a cluster with some backups that were already read. It sends no request.
func (l *Listing) View(cluster string, read []*Backup) *View {
	v := &View{listing: l.Of(cluster), cluster: cluster, all: ofCluster(read, cluster), logs: changelog.NewFactReader(l.Repo, cluster, l.Logs[cluster], l.overlaps)}
	for _, o := range v.listing.Manifests {
		v.listed = append(v.listed, o.Base)
	}
	SortByAge(v.all)
	v.interpret()
	return v
}

// viewOf returns the view of some backups of one cluster, without its log. They must be sorted by age.
func viewOf(all []*Backup) *View {
	v := &View{all: all, logs: &changelog.FactReader{}}
	v.interpret()
	return v
}

func ofCluster(all []*Backup, cluster string) []*Backup {
	return slices.DeleteFunc(slices.Clone(all), func(b *Backup) bool { return b.ClusterID != cluster })
}

// interpret replaces the timeline. The facts of a backup stay the same object, so an earlier answer can be used with the new one.
func (v *View) interpret() {
	if v.facts == nil {
		v.facts = make(map[*Backup]*timeline.Backup, len(v.all))
	}
	facts := v.logs.Facts()
	facts.Listed = v.listed
	facts.Succession = v.succession
	for _, name := range v.listed {
		if _, found := v.listing.Files[v.cluster+"/"+name+FilesSuffix]; found {
			facts.WithFiles = append(facts.WithFiles, name)
		}
	}
	for i, b := range v.all {
		if v.facts[b] == nil {
			v.facts[b] = b.Facts()
		}
		v.facts[b].ID = i
		facts.Backups = append(facts.Backups, v.facts[b])
	}
	v.Timeline = timeline.New(facts)
}

// Load reads what a question needs, until nothing is missing. It replaces v.Timeline, so need must use the present one.
func (v *View) Load(ctx context.Context, need func() timeline.Need) error {
	for n := need(); !n.IsEmpty(); n = need() {
		err := v.readBackups(ctx, n.Backups)
		if err == nil {
			err = v.logs.Read(ctx, n)
		}
		for _, log := range n.Ends {
			log.Forged = errors.Is(log.Cause, ErrUntrusted)
		}
		v.interpret()
		if err != nil && n.Optional && ctx.Err() == nil {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (v *View) readBackups(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return nil
	}
	asked := make(map[string]bool, len(names))
	for _, name := range names {
		asked[name] = true
	}
	read, err := v.listing.ReadEach(ctx, slices.DeleteFunc(slices.Clone(v.listing.Manifests), func(o Object) bool { return !asked[o.Base] }))
	if err != nil {
		return err
	}
	for _, b := range read {
		delete(asked, b.Name)
	}
	v.listed = slices.DeleteFunc(v.listed, func(name string) bool { return asked[name] }) // deleted since the listing
	v.all = append(v.all, read...)
	SortByAge(v.all)
	return nil
}

// LoadAll reads all backups.
func (v *View) LoadAll(ctx context.Context) error {
	return v.Load(ctx, func() timeline.Need { return v.Timeline.NeedAll() })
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

// Facts returns a backup of the view as the present Timeline knows it.
func (v *View) Facts(b *Backup) *timeline.Backup { return v.facts[b] }

// historyOf returns the history of a backup of the view. It is nil if b is nil, or has no usable manifest.
func (v *View) historyOf(b *Backup) *timeline.History {
	if b == nil {
		return nil
	}
	return v.facts[b].History()
}

// windows returns what the log and the backups that were read can restore, like Listing.Windows.
func (v *View) windows(ctx context.Context) ([]changelog.Window, error) {
	found, err := v.loadWindows(ctx, timeline.Stored)
	return v.logs.Describe(found...), err
}

// loadWindows returns the windows of some lineages, or of all.
func (v *View) loadWindows(ctx context.Context, depth timeline.Depth, lineages ...string) (timeline.Windows, error) {
	if err := v.Load(ctx, func() timeline.Need { return v.Timeline.NeedForWindows(depth, lineages...) }); err != nil {
		return nil, err
	}
	return v.Timeline.Windows(lineages...), nil
}

// restorableFrom returns the last revision that can be restored from a backup. Advice needs it, because the names and the manifests
// of a log go on after a lost segment.
func (v *View) restorableFrom(ctx context.Context, base *timeline.Backup) int64 {
	windows, _ := v.loadWindows(ctx, timeline.Restorable, base.Lineage) // without the log, the backup can still be restored
	if w := windows.Of(base); w != nil {
		return w.Last
	}
	return base.Latest
}

// factsOfWindows returns those of a caller's windows that belong to the cluster, without their gaps.
func (v *View) factsOfWindows(windows []changelog.Window) (all timeline.Windows) {
	byName := make(map[string]*timeline.Backup, len(v.all))
	for _, b := range v.Timeline.Backups {
		byName[b.Name] = b
	}
	for _, w := range windows {
		if w.ClusterID != v.cluster {
			continue
		}
		f := &timeline.Window{Lineage: w.Lineage, First: w.First, Last: w.Last, From: w.From, To: w.To, BrokenUpTo: w.BrokenUpTo, EndInDoubt: w.EndInDoubt}
		for _, name := range w.Bases {
			f.Bases = append(f.Bases, byName[name])
		}
		all = append(all, f)
	}
	return all
}

func factsOf(all []*Backup) []*timeline.Backup {
	facts := make([]*timeline.Backup, len(all))
	for i, b := range all {
		facts[i] = b.Facts()
		facts[i].ID = i
	}
	return facts
}

// Facts describes a backup of which only the manifest is known.
func (m *Manifest) Facts() *timeline.Backup { return (&Backup{Manifest: *m}).Facts() }

// Facts describes the backup for a timeline.
func (b *Backup) Facts() *timeline.Backup {
	f := &timeline.Backup{
		Name: b.Name, Cluster: b.ClusterID, Known: b.Schema != 0 || b.Problem == "", Unread: b.Unread() != "", Intact: b.isIntact(), Quorum: b.Quorum,
		Lineage: b.Lineage, Joined: b.Joined, Apart: b.Apart, Supersedes: b.Supersedes, FromArchiver: b.IsFromArchiver(), Required: b.Writer.Required,
		FirstBase: b.Writer.Base == changelog.FirstBase, Unproven: b.Unproven != "", Bytes: b.StoredBytes,
		Oldest: b.oldestRevision(), Earliest: b.EarliestRevision(), Latest: b.LatestRevision(), Keys: b.keys, UndisputedSince: b.UndisputedSince,
		Host: b.Writer.Host, Created: b.CreatedAt, Completed: b.CompletedAt(), Order: b.Order(), Arrived: b.arrived, DataArrived: b.dataArrived,
	}
	f.Member, f.Address, f.Overtaken = b.MemberID, b.address(), b.Overtaken
	if b.Zeros != nil {
		f.Destroyed = b.Zeros.Destroyed
	}
	f.Offline = !f.Known && b.Archived()
	if !b.OpenEnded() {
		f.Reached = max(b.Revision, b.RevisionAfter)
	}
	if b.Revision > 0 {
		f.RaftIndex = b.AppliedIndex
	}
	if b.Files != nil {
		f.Files, f.OfNode = timeline.AllFiles, b.Files.Distribution != ""
		if b.Files.Omitted > 0 || b.lacksFiles { // one listing does not prove that it has none
			f.Files = timeline.SomeFiles
		}
	}
	if f.Keys == nil {
		f.Keys = b.Fingerprint.keys()
	}
	return f
}
