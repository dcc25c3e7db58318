package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Only the newest backups of a repository are read, in batches.
const (
	Readers    = 8 // manifests in a usual batch
	FirstBatch = 4
	LeastBatch = 2 // where every request counts
	mostAhead  = 4 * Readers
)

// Listing contains the objects of a repository by kind.
type Listing struct {
	Repo            store.Store
	Manifests, Seen []Object                  // oldest first
	Records         map[string][]string       // keys of verification records, by name of the backup
	Signatures      map[string][]store.Object // by name of the backup
	Keys            map[string]bool           // all keys; true if this program wrote the object
	Data            map[string]store.Object   // by key
	Files           map[string]store.Object   // included files of backups, by key
	Logs            map[string][]store.Object // objects of the logs, by cluster
	Probes          []store.Object            // objects of a CheckStore that is running or was killed
	objects         []store.Object            // all, as the store has listed them
	others          []store.Object            // not written by this program
	overlaps        changelog.Overlaps        // that an index remembers; it can be nil
	whole           *Listing                  // of all clusters, nil if only one was listed
	only            string                    // the cluster that Of has selected; Data still has those of the others
	// Brief leaves out the fingerprints, which are the largest part of a manifest. A smaller form remains for comparing them.
	Brief bool
}

// ReadListing lists the objects of a cluster, or of the whole repository if cluster is "".
func ReadListing(ctx context.Context, repo store.Store, cluster string) (*Listing, error) {
	if cluster != "" {
		cluster += "/"
	}
	objects, err := repo.List(ctx, cluster)
	if err != nil {
		return nil, err
	}
	l := NewListing(repo, objects)
	if cluster == "" {
		l.whole = l
	}
	return l, nil
}

// NewListing sorts objects of a repository by kind.
func NewListing(repo store.Store, objects []store.Object) *Listing {
	l := &Listing{Repo: repo, objects: objects, Records: map[string][]string{}, Signatures: map[string][]store.Object{}, Keys: map[string]bool{}, Data: map[string]store.Object{}, Files: map[string]store.Object{}, Logs: map[string][]store.Object{}}
	for _, o := range objects {
		name, ok := ParseKey(o.Key)
		name.Arrived = o.Modified
		l.Keys[o.Key] = ok
		switch {
		case strings.HasPrefix(o.Key, ProbePrefix):
			l.Probes = append(l.Probes, o)
		case !ok:
			if cluster, _, below := strings.Cut(o.Key, "/"); below && strings.HasPrefix(o.Key, changelog.Folder(cluster)) && isHex(cluster, memberDigits) {
				l.Logs[cluster] = append(l.Logs[cluster], o)
			} else {
				l.others = append(l.others, o)
			}
		case name.Kind == KindManifest:
			l.Manifests = append(l.Manifests, name)
		case name.Kind == KindSeen:
			l.Seen = append(l.Seen, name)
		case name.Kind == KindVerified:
			l.Records[name.Base] = append(l.Records[name.Base], o.Key)
		case name.Kind == KindSignature:
			l.Signatures[name.Base] = append(l.Signatures[name.Base], o)
		case name.Kind == KindFiles:
			l.Files[o.Key] = o
		default:
			l.Data[o.Key] = o
		}
	}
	for _, named := range [][]Object{l.Manifests, l.Seen} {
		sortByName(named)
	}
	return l
}

// sortByName sorts by the time in the name, oldest first.
func sortByName(named []Object) {
	slices.SortStableFunc(named, func(a, b Object) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Base, b.Base)) })
}

// Of returns the part of the listing that belongs to one cluster; "" means all clusters.
func (l *Listing) Of(cluster string) *Listing {
	if cluster == "" {
		return l
	}
	other := func(o Object) bool { return o.Cluster != cluster }
	part := *l
	part.only = cluster
	part.Manifests = slices.DeleteFunc(slices.Clone(l.Manifests), other)
	part.Seen = slices.DeleteFunc(slices.Clone(l.Seen), other)
	part.Logs = map[string][]store.Object{}
	if log := l.Logs[cluster]; log != nil {
		part.Logs[cluster] = log
	}
	return &part
}

// Recent lists the newest backups of a cluster again. The result includes backups that
// other runs have stored since this listing.
func (l *Listing) Recent(ctx context.Context, cluster string) (*Listing, error) {
	mine, after, behind := l.Of(cluster).Manifests, "", 0
	now := time.Now()
	for _, o := range slices.Backward(mine) {
		if behind > Readers {
			break
		}
		if !o.ahead(now) {
			behind++
		}
		after = cluster + "/" + o.Base
	}
	if behind <= Readers {
		after = ""
	}
	objects, err := l.Repo.ListAfter(ctx, cluster+"/", after)
	if err != nil {
		return nil, err
	}
	return NewListing(l.Repo, objects), nil
}

// withUnlisted adds manifests that the listing lacks although it has data that is newer
// than the newest backup. It checks each by its key. If a check fails, the manifest is
// added too, so that reading it returns the error.
func (l *Listing) withUnlisted(ctx context.Context) *Listing {
	listed := map[string]bool{}
	newest := time.Time{}
	for _, o := range l.Manifests {
		listed[o.Cluster+"/"+o.Base], newest = true, o.At
	}
	missing := map[string]Object{}
	for key := range l.Data {
		o, ok := ParseKey(key)
		isSelected := ok && (l.only == "" || o.Cluster == l.only)
		if isSelected && !listed[o.Cluster+"/"+o.Base] && !o.At.Before(newest) {
			missing[o.Cluster+"/"+o.Base+ManifestSuffix] = o
		}
	}
	if len(missing) == 0 {
		return l
	}
	more := *l
	more.Manifests = slices.Clone(l.Manifests)
	for key, err := range statEach(ctx, l.Repo, slices.Sorted(maps.Keys(missing))) {
		if !errors.Is(err, store.ErrNotExist) {
			more.Manifests = append(more.Manifests, missing[key])
		}
	}
	sortByName(more.Manifests)
	return &more
}

// Clusters returns the IDs of the clusters that have backups, sorted.
func (l *Listing) Clusters() []string {
	ids := map[string]bool{}
	for _, o := range l.Manifests {
		ids[o.Cluster] = true
	}
	return sortedKeys(ids)
}

// Times returns the times in the names of all backups except some.
func (l *Listing) Times(except ...string) []time.Time {
	var times []time.Time
	for _, o := range l.Manifests {
		if !slices.Contains(except, o.Base) {
			times = append(times, o.At)
		}
	}
	return times
}

// Backups reads all backups, oldest first.
func (l *Listing) Backups(ctx context.Context) ([]*Backup, error) { return l.Read(ctx, l.Manifests) }

// Newest reads backups in batches, the newest first, until enough returns true for those
// read so far. The first batch has the size first. It stops if no backup of a batch can be
// read; the returned backups then contain the reason. The result is sorted, oldest first.
func (l *Listing) Newest(ctx context.Context, first int, enough func([]*Backup) bool) (all []*Backup, err error) {
	batch, now, end := first, time.Now(), len(l.Manifests)
	for end > 0 {
		start := l.batchStart(end, batch)
		part, err := l.ReadEach(ctx, l.Manifests[start:end])
		if err != nil {
			return nil, err
		}
		all = append(part, all...)
		end, batch = start, max(Readers, len(all)/4) // enough looks at all of them each time
		unread := !slices.ContainsFunc(part, func(b *Backup) bool { return !b.Unreadable })
		if allDenied(part) != nil && len(all) < mostAhead { // they belong to another user, but older ones may be readable
			continue
		}
		hidden := l.Manifests[start].ahead(now) && len(all) < mostAhead
		if (enough(all) && !hidden) || (unread && len(part) > 0) {
			break
		}
	}
	SortByAge(all)
	late, err := l.readLate(ctx, end, all)
	if err != nil {
		return nil, err
	}
	all = append(all, late...)
	SortByAge(all)
	return all, allDenied(all)
}

// readLate returns those of the first unread backups that may be newer than the ones that were read. A clock that is behind gives
// the newest backup an old name, so it looks at the one that has arrived last.
//
// If that one is sorted after all others, its writer has seen them, and it is enough. If it has a higher revision all the same, the
// times do not show the order, and only all backups together show the histories. Otherwise it is just a late copy.
func (l *Listing) readLate(ctx context.Context, unread int, read []*Backup) ([]*Backup, error) {
	if unread == 0 {
		return nil, nil
	}
	byArrival := func(a, b Object) int { return a.Arrived.Compare(b.Arrived) }
	last, since := slices.MaxFunc(l.Manifests[:unread], byArrival), slices.MaxFunc(l.Manifests[unread:], byArrival).Arrived
	latest, _ := NewestGood(read, false) // it can be nil
	if latest != nil {
		since = latest.arrived
	}
	if !last.Arrived.After(since) {
		return nil, nil
	}
	late, err := l.ReadEach(ctx, []Object{last})
	if len(late) == 0 {
		return nil, err
	}
	switch b := late[0]; {
	case !slices.ContainsFunc(read, func(other *Backup) bool { return other.Order().After(b.Order()) }):
		return late, nil
	case latest != nil && b.EarliestRevision() > latest.EarliestRevision():
		return l.ReadEach(ctx, l.Manifests[:unread])
	}
	return nil, nil
}

// batchStart returns the first index of a batch that ends before end. Backups whose
// names do not show their order are always in the same batch.
func (l *Listing) batchStart(end, batch int) int {
	start := max(0, end-batch)
	for i, o := range slices.Backward(l.Manifests[:start]) {
		// A writer orders its backup after one with a time in the future, unless it cannot read. So the neighbor alone does not tell.
		followsAny := end-i <= mostAhead && slices.ContainsFunc(l.Manifests[start:end], o.mayFollow)
		if followsAny || o.mayFollow(l.Manifests[start]) {
			start = i
		} else if !o.At.After(o.Arrived) { // otherwise its name may hide a newer backup, too
			break
		}
	}
	return start
}

// SortByAge sorts backups, the newest last.
func SortByAge(all []*Backup) {
	slices.SortStableFunc(all, func(a, b *Backup) int {
		return cmp.Or(a.Order().Compare(b.Order()), a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.Name, b.Name))
	})
}

// Read reads the backups of some manifests, oldest first. It returns an error if access to
// all of them is denied.
func (l *Listing) Read(ctx context.Context, manifests []Object) ([]*Backup, error) {
	all, err := l.ReadEach(ctx, manifests)
	if err == nil {
		err = allDenied(all)
	}
	return all, err
}

// allDenied returns the error if access to all of the backups is denied, else nil.
func allDenied(all []*Backup) error {
	if len(all) == 0 || slices.ContainsFunc(all, func(b *Backup) bool { return b.Schema != 0 || !errors.Is(b.cause, store.ErrDenied) }) {
		return nil
	}
	return all[0].cause
}

// ReadEach reads the backups of some manifests, oldest first. Unlike Read, it returns no
// error if access to all of them is denied.
func (l *Listing) ReadEach(ctx context.Context, manifests []Object) ([]*Backup, error) {
	all := make([]*Backup, len(manifests))
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(store.AtOnce)
	for i, o := range manifests {
		g.Go(func() (err error) {
			all[i], err = l.backup(gctx, o)
			if all[i] != nil {
				all[i].arrived = o.Arrived
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(b *Backup) bool { return b == nil })
	SortByAge(all)
	return all, nil
}

// errListed means that the listing contains an object that the store does not return.
var errListed = errors.New("the object is listed, but the store does not return it")

// manifest reads a manifest. It returns nil if the manifest was deleted after the listing.
func (l *Listing) manifest(ctx context.Context, o Object) ([]byte, error) {
	return readListed(ctx, l.Repo, o.Cluster+"/"+o.Base+ManifestSuffix)
}

// readListed reads a small object that a listing contains. It returns nil if the object was
// deleted after the listing, and an error if it is still listed but cannot be read.
func readListed(ctx context.Context, repo store.Store, key string) ([]byte, error) {
	raw, err := readSmall(ctx, repo, key)
	if !errors.Is(err, store.ErrNotExist) {
		return raw, err
	}
	again, listErr := repo.List(ctx, key)
	if listErr == nil && len(again) == 0 {
		return nil, nil
	}
	if listErr == nil {
		raw, err = readSmall(ctx, repo, key)
	}
	if errors.Is(err, store.ErrNotExist) {
		err = errListed
	}
	return raw, errors.Join(listErr, err)
}

// SignaturesOf returns the keys of all signatures that belong to o.
func (l *Listing) SignaturesOf(o Object) (keys []string) {
	for _, signature := range l.Signatures[o.Base] {
		keys = append(keys, signature.Key)
	}
	return keys
}

// backup reads one backup. It returns nil if the backup was deleted after the listing.
func (l *Listing) backup(ctx context.Context, o Object) (*Backup, error) {
	raw, err := l.manifest(ctx, o)
	if err == nil && raw == nil {
		return nil, nil
	}
	if err != nil && isFatal(ctx, err) {
		return nil, err
	}
	b := &Backup{records: l.Records[o.Base], signatures: l.SignaturesOf(o), Unreadable: err != nil && !errors.Is(err, errManifest)}
	if b.Unreadable {
		b.cause = err
	}
	var m *Manifest
	if err == nil {
		m, err = ParseManifest(raw)
	}
	if err == nil && (m.Name != o.Base || m.ClusterID != o.Cluster ||
		!strings.HasPrefix(m.Data, m.Name+".") || strings.Contains(m.Data, "/")) {
		err = fmt.Errorf("%w: it describes another backup", errManifest)
	}
	if err != nil {
		b.Manifest = Manifest{Name: o.Base, ClusterID: o.Cluster, CreatedAt: o.At, Writer: Writer{Run: o.Run}}
		b.Problem = err.Error()
		if b.Archived() {
			named := l.Assume(o, "")
			b.Data, b.StoredBytes, b.listedFiles = cmp.Or(named.Data, o.Base+DataSuffix), named.StoredBytes, named.listedFiles
		}
		return b, nil
	}
	b.Manifest, b.keys = *m, m.Fingerprint.keys()
	b.lacksFiles = m.Files != nil && l.Files[m.FilesKey()].Size != m.Files.StoredBytes
	if l.Brief {
		b.Fingerprint = nil
	}
	if err := l.checkData(ctx, b); err != nil {
		return nil, err
	}
	b.Verified, b.unreadRecord, err = readStanding(ctx, l.Repo, b.records)
	if b.HasLostData() && b.Verified != nil && b.Verified.Result == ResultOK { // that is no longer the data that was verified
		b.Verified = nil
	}
	return b, err
}

// MissingData is the problem of a backup whose data object does not exist.
const MissingData = "its data object is missing"

// checkData sets the problem of a backup whose data object is missing or has the wrong
// size. If the listing lacks the object or has another size, it checks the object itself.
func (l *Listing) checkData(ctx context.Context, b *Backup) error {
	data, listed := l.Data[b.Key(b.Data)]
	var err error
	switch {
	case !listed, data.Size != b.StoredBytes:
		data, err = l.Repo.Stat(ctx, b.Key(b.Data))
	case data.MayBeArchived():
		err = l.tryReading(ctx, data.Key)
	}
	b.dataArrived = data.Modified
	switch {
	case errors.Is(err, store.ErrArchived):
		b.Problem, b.Unreadable, b.cause = "its data is archived in storage class "+data.Class, true, err
	case errors.Is(err, store.ErrNotExist):
		b.Problem, b.lacksData = MissingData, true
	case err != nil && isFatal(ctx, err):
		return err
	case err != nil:
		b.Problem, b.Unreadable, b.cause = err.Error(), true, err
	case data.Size != b.StoredBytes:
		b.Problem = fmt.Sprintf("its data object has %d bytes, but the manifest says %d", data.Size, b.StoredBytes)
	}
	return nil
}

// tryReading returns the error of opening an object.
func (l *Listing) tryReading(ctx context.Context, key string) error {
	body, _, err := l.Repo.Get(ctx, key)
	if err == nil {
		_ = body.Close() // nothing was read
	}
	return err
}

// isFatal reports whether an error affects all objects, not only the one that was read. An
// unreadable object must not prevent the others from being read: several users may each
// have access to their own.
func isFatal(ctx context.Context, err error) bool {
	return ctx.Err() != nil || store.IsDown(err)
}

// Assume returns a good backup of a lineage with the details that its name shows.
func (l *Listing) Assume(o Object, lineage string) *Backup {
	b := &Backup{
		Schema: Schema, Name: o.Base, ClusterID: o.Cluster, CreatedAt: o.At, MemberID: o.Member,
		Lineage: lineage, Quorum: true, Writer: Writer{Run: o.Run}, Assumed: true,
	}
	_, b.listedFiles = l.Files[b.Key(o.Base+FilesSuffix)]
	for _, ending := range dataEndings() {
		if data, ok := l.Data[b.Key(o.Base+ending)]; ok {
			b.Data, b.StoredBytes = o.Base+ending, data.Size
			b.dataArrived = data.Modified
		}
	}
	return b
}
