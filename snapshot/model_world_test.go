package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// This file simulates a cluster and its jobs for TestModel. The cluster is simulated, and so are its snapshots and its answers.
// The lineage of a backup, the segments, and all that reads, prunes, merges or copies the repository are the real code.

// modelCluster is the first ID of the cluster.
const modelCluster = "000000000000000c"

// bucket is a repository in memory whose objects have times and checksums.
type bucket struct {
	store.Store // for the methods that nothing calls

	url        string
	mu         sync.Mutex
	objects    map[string]bucketObject
	keys       []string // sorted
	unreadable string   // the key of an object
}

type bucketObject struct {
	store.Object
	content []byte
}

func newBucket(url string) *bucket { return &bucket{url: url, objects: map[string]bucketObject{}} }

func (b *bucket) URL() string                                             { return b.url }
func (b *bucket) Now(context.Context) (time.Time, error)                  { return time.Now(), nil }
func (b *bucket) Uploads(context.Context, string) ([]store.Upload, error) { return nil, nil }
func (b *bucket) Locked(context.Context, string) (store.Lock, error)      { return store.Lock{}, nil }

func (b *bucket) Put(_ context.Context, key string, src io.Reader, _ store.PutOptions) (int64, error) {
	content, err := io.ReadAll(src)
	if err != nil {
		return 0, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if i, exists := slices.BinarySearch(b.keys, key); !exists {
		b.keys = slices.Insert(b.keys, i, key)
	}
	b.objects[key] = bucketObject{store.Object{Key: key, Size: int64(len(content)), Modified: time.Now(), ETag: fmt.Sprintf("%x", md5.Sum(content))}, content}
	return int64(len(content)), nil
}

func (b *bucket) find(key string) (bucketObject, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if o, exists := b.objects[key]; exists {
		return o, nil
	}
	return bucketObject{}, store.ErrNotExist
}

func (b *bucket) Get(_ context.Context, key string) (io.ReadCloser, int64, error) {
	o, err := b.find(key)
	if err == nil && key == b.unreadable {
		err = errStore
	}
	return io.NopCloser(bytes.NewReader(o.content)), o.Size, err
}

func (b *bucket) Stat(_ context.Context, key string) (store.Object, error) {
	o, err := b.find(key)
	return o.Object, err
}

func (b *bucket) List(ctx context.Context, prefix string) ([]store.Object, error) {
	return b.ListAfter(ctx, prefix, "")
}

func (b *bucket) ListAfter(_ context.Context, prefix, after string) (all []store.Object, _ error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, key := range b.keys {
		if strings.HasPrefix(key, prefix) && key > after {
			all = append(all, b.objects[key].Object)
		}
	}
	return all, nil
}

func (b *bucket) Delete(_ context.Context, key string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.objects, key)
	b.keys = slices.DeleteFunc(b.keys, func(k string) bool { return k == key })
	return nil
}

// putOnly is a repository for credentials that only permit writing.
type putOnly struct{ store.Store }

func (putOnly) Get(context.Context, string) (io.ReadCloser, int64, error) {
	return nil, 0, store.ErrDenied
}

func (putOnly) Stat(context.Context, string) (store.Object, error) {
	return store.Object{}, store.ErrDenied
}
func (putOnly) List(context.Context, string) ([]store.Object, error) { return nil, store.ErrDenied }

// state is a revision of the true history. Rollbacks and new installations make it a forest.
type state struct {
	id, install int
	revision    int64
	extra       int64 // the raft index minus the revision
	born        int64 // the revision that has created the oldest key; 0 without keys
	at          time.Time
	parent      *state
}

// back returns the state that a history had at a revision, or nil.
func (s *state) back(revision int64) *state {
	for s != nil && s.revision > revision {
		s = s.parent
	}
	if s == nil || s.revision != revision {
		return nil
	}
	return s
}

func (s *state) continues(earlier *state) bool { return s.back(earlier.revision) == earlier }

// resumes is continues for a writer, who also sees that a restore has begun a new raft log.
func (s *state) resumes(earlier *state) bool { return s.continues(earlier) && s.extra >= earlier.extra }

// next returns the state after one more write.
func (s *state) next() *state {
	return &state{install: s.install, revision: s.revision + 1, extra: s.extra, born: cmp.Or(s.born, s.revision+1), parent: s}
}

// keys returns the number of keys. The first writes after an installation or a deletion create one each.
func (s *state) keys() int64 {
	if s.born == 0 {
		return 0
	}
	return min(s.revision-s.born+1, 12)
}

// sketch describes the keys. Those after an installation or a deletion are other keys.
func (s *state) sketch() string {
	digits := bytes.Repeat([]byte{'0'}, 64)
	for i := s.keys() - 1; i >= 0; i-- {
		sum := sha256.Sum256(fmt.Append(nil, s.back(s.born).id, i))
		digits[sum[0]%64] = "123456789abcdef"[sum[1]%15]
	}
	return string(digits)
}

func (s *state) raftIndex() uint64 { return uint64(s.revision + s.extra) }

// logEnd is where the archiver has stopped.
type logEnd struct {
	*state
	lineage, previous string
}

// simulation is a cluster, its jobs and its repository, with the truth about each backup.
type simulation struct {
	*testing.T
	*rand.Rand
	repo *bucket

	// ordinary means that nothing goes wrong, and that no operator does anything wrong.
	ordinary   bool
	kubernetes bool // its objects have UIDs
	encrypted  bool // a save cannot compare the content of backups
	months     bool // it is ordinary, and has three hosts, long pauses, and deployments that replace all keys
	policy     retention.Policy

	cluster    string // its present ID
	host       string // that runs the present step
	claims     []timeline.Claim
	retries    []promise         // the sources of the restores that gave a new ID
	files      map[string]string // the content of the included file, by backup
	savedAfter map[string]string // the backup before each one, if its writer has seen it

	emptied emptiedTruth
	zeroed  *mvccdb.ZeroedValues // in the next snapshot; only the model of zeros has values

	now      *state
	states   []*state
	backups  map[string]*state            // by name
	segments map[string]*state            // the last one of each, by its checksum
	timings  map[string]*changelog.Timing // of each segment, by its checksum
	lastOf   map[string]*state            // the last archived one, by lineage
	log      *logEnd                      // nil before the first base
	skew     time.Duration                // of the clock of the next save
	skewed   bool                         // a clock has been wrong
	hurt     bool                         // an object was lost, or has been unreadable
	hurtKeys []string                     // the keys of these objects

	prunedUpTo int64 // the highest revision up to which a prune has deleted a change log
	runs       int
	steps      []string
	warnings   []string
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	s := &simulation{T: t, Rand: rand.New(rand.NewPCG(seed, 52)), backups: map[string]*state{}, segments: map[string]*state{}, lastOf: map[string]*state{}}
	s.cluster, s.files, s.timings = modelCluster, map[string]string{}, map[string]*changelog.Timing{}
	s.ordinary, s.kubernetes, s.encrypted = s.oneIn(3), s.oneIn(2), s.oneIn(2)
	s.repo = newBucket([]string{"s3://bucket/", "memory/", "memory/", "memory/"}[s.IntN(4)])
	s.policy = []retention.Policy{{Last: 1}, {Last: 2}, {Last: 1, Daily: 2}, {Within: 12 * time.Hour}}[s.IntN(4)]
	s.policy.Log = []time.Duration{0, 0, 6 * time.Hour, 48 * time.Hour}[s.IntN(4)]
	s.savedAfter = map[string]string{}
	s.install()
	s.write()
	s.note("ordinary %t, Kubernetes %t, encrypted %t, %s, %+v", s.ordinary, s.kubernetes, s.encrypted, s.repo.url, s.policy)
	return s
}

func (s *simulation) oneIn(n int) bool { return s.IntN(n) == 0 }

func (s *simulation) note(format string, args ...any) {
	s.steps = append(s.steps, time.Now().UTC().Format("01-02 15:04:05 ")+fmt.Sprintf(format, args...))
}

// fail ends the seed, and shows how its repository came about.
func (s *simulation) fail(format string, args ...any) {
	s.Helper()
	s.Fatalf("%s\n%s", fmt.Sprintf(format, args...), strings.Join(s.steps, "\n"))
}

func (s *simulation) must(err error) {
	s.Helper()
	if err != nil {
		s.fail("%v", err)
	}
}

func (s *simulation) add(next *state) {
	next.id, next.at = len(s.states), time.Now()
	s.now, s.states = next, append(s.states, next)
}

func (s *simulation) install() { s.add(&state{install: len(s.states), revision: 1, extra: 3}) }

func (s *simulation) write() {
	for range 1 + s.IntN(4) {
		time.Sleep(20 * time.Second)
		s.add(s.now.next())
		s.now.extra += s.Int64N(2)
	}
}

func (s *simulation) reinstall() {
	s.install()
	s.note("reinstalled")
	for range s.IntN(6) {
		s.write()
	}
}

func (s *simulation) rollBack() {
	for range 1 + s.IntN(8) {
		s.now = cmp.Or(s.now.parent, s.now)
	}
	s.note("rolled back to revision %d", s.now.revision)
}

// fingerprint describes the keys. The first one is an object of Kubernetes, or else it is written by every revision.
func (s *simulation) fingerprint() *repository.Fingerprint {
	f := &repository.Fingerprint{Below: s.now.revision + 1, Kubernetes: s.kubernetes, KeyStats: &timeline.KeyStats{Keys: s.now.keys(), Step: 1, Sketch: s.now.sketch()}}
	switch born := s.now.born; {
	case born == 0:
		if before := s.now.parent; before != nil && before.born > 0 && s.months { // deleted, but not yet compacted
			f.Keys, f.Transient = []string{fmt.Sprintf("%d %[1]d 1 - -", before.born)}, []int64{before.born}
		}
	case s.kubernetes:
		f.Keys = []string{fmt.Sprintf("%d %d 1 a %016x", born, born, s.now.back(born).id)}
	case s.months: // three keys that get a new UUID in turn
		for created := born; created <= min(born+2, s.now.revision); created++ {
			changes := (s.now.revision - created) / 3
			f.Keys = append(f.Keys, fmt.Sprintf("%d %d %d a %016[2]x", created, created+3*changes, changes+1))
		}
	default:
		f.Keys = []string{fmt.Sprintf("%d %d %d a -", born, s.now.revision, s.now.revision-born+1)}
	}
	return f
}

// member has the lock of an archiver if it continues its log. The key of the lock is the lineage.
type member struct {
	Client
	s *simulation
}

func (m member) Get(_ context.Context, lineage string, _ ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if last := m.s.lastOf[lineage]; last != nil && m.s.now.continues(last) {
		return &clientv3.GetResponse{Count: 1}, nil
	}
	return &clientv3.GetResponse{}, nil
}

func (m member) Status(context.Context, string) (*clientv3.StatusResponse, error) {
	return &clientv3.StatusResponse{RaftAppliedIndex: m.s.now.raftIndex()}, nil
}

func (s *simulation) newRun() string {
	s.runs++
	return fmt.Sprintf("%08x", s.runs)
}

// save is Save after the snapshot has been received.
func (s *simulation) save(repo store.Store, opts SaveOptions, quorum bool) *repository.Manifest {
	time.Sleep(2 * time.Second)
	ctx, skew, run := s.Context(), s.skew, s.newRun()
	opts.Now = func() time.Time { return time.Now().Add(skew) }
	opts.Recipients, opts.Host = s.recipients(), s.host
	s.chooseFiles(&opts, run)
	k := &keeper{repo: repo, opts: opts}
	s.must(k.clean(ctx))
	if k.listing != nil {
		k.logs = k.listing.Logs
	}
	sum, revision := fmt.Sprintf("%x", sha256.Sum256([]byte(run))), s.now.revision
	m := &repository.Manifest{
		Schema: repository.Schema, Name: repository.BaseName(opts.Now(), 1, run), CreatedAt: opts.Now().UTC(), ClusterID: s.cluster, Quorum: quorum,
		Examined: true, Revision: revision, RevisionBefore: revision, RevisionAfter: revision, CompactRevision: &revision,
		AppliedIndex: s.now.raftIndex(), Fingerprint: s.fingerprint(), Continues: s.claims, Recipients: opts.RecipientNames(), // keeps askMember from reading the data
		SnapshotBytes: 8, StoredBytes: 8, SnapshotSHA256: sum, StoredSHA256: sum, Writer: repository.Writer{Host: opts.Host, Run: run, Base: opts.Base, Required: opts.Required},
	}
	m.Data = m.Name + repository.DataSuffix
	_, err := repo.Put(ctx, s.cluster+"/"+m.Data, strings.NewReader(run), store.PutOptions{})
	s.must(err)
	k.earlier = k.readEarlier(ctx, &candidate{client: member{s: s}}, m)
	s.answer(&k.earlier, quorum)
	saved := &Saved{Manifest: m, before: k.listing, supersede: opts.Supersede, zeroed: s.zeroed}
	if quorum {
		saved.after.index = m.AppliedIndex
	}
	s.must(k.finish(ctx, saved))
	if len(opts.Include.Paths) < 2 {
		s.must(errors.Join(saved.Omitted...))
	}
	if opts.Include.isSet() {
		s.files[m.Name] = run
	}
	s.backups[m.Name], s.skew = s.now, 0
	s.emptied.add(m.Name, s.now, opts.Supersede)
	if saved.isWriteOnly && len(opts.Supersede) > 0 { // it cannot know which losses the IDs name, and takes them for all
		s.emptied.after, s.emptied.losses = "", nil
	}
	s.warnings = slices.Concat(s.warnings, k.warnings, s.checkSaveOfDeletion(saved, k.earlier.backups))
	s.note("backup %s: revision %d, state %d, lineage %.4s, joined %.4s, apart %.4s, role %q, quorum %t, clock %s, files %s%s",
		run, revision, s.now.id, m.Lineage, m.Joined, m.Apart, opts.Base, quorum, skew, opts.Host, opts.Include.Paths)
	time.Sleep(2 * time.Second)
	return m
}

// answer adds what the member would say about earlier backups and logs.
func (s *simulation) answer(e *earlier, quorum bool) {
	if e.err != nil {
		return
	}
	canCompare := !s.encrypted && !s.oneIn(3) // else the keys were rewritten and compacted
	for name := range e.answers {
		switch earlier := s.backups[name]; {
		case !canCompare, earlier.revision > s.now.revision:
		case s.now.continues(earlier):
			e.answers[name] = answer{relation: same}
		default:
			e.answers[name] = answer{another, "its content differs"}
		}
	}
	for _, lineage := range slices.Sorted(maps.Keys(s.lastOf)) {
		if quorum && !s.now.resumes(s.lastOf[lineage]) {
			e.forked = append(e.forked, lineage)
		}
	}
}

// storeSegment archives the revisions up to one.
func (s *simulation) storeSegment(last int64) {
	var data bytes.Buffer
	at := changelog.Origin{ClusterID: s.cluster, Lineage: s.log.lineage, First: s.log.revision + 1, Previous: s.log.previous}
	w, err := changelog.NewSegment(&data, at, changelog.Writer{Run: s.newRun()}, codec.Codec{})
	s.must(err)
	timing := *cmp.Or(s.timings[at.Previous], &changelog.Timing{After: at.First - 1})
	for n := at.First; n <= last; n++ {
		next := s.now.back(n)
		mark := changelog.Mark{Revision: n, From: next.at, To: next.at}
		s.must(errors.Join(w.Event(s.change(next)), w.Mark(mark)))
		timing.First, timing.Last = cmp.Or(timing.First, mark), mark
	}
	m, err := w.Seal()
	s.must(err)
	m.Lock, m.Timing, s.timings[m.StoredSHA256] = s.log.lineage, &timing, &timing
	s.must(m.Store(s.Context(), s.repo, &data))
	s.log.state, s.log.previous = s.now.back(last), m.StoredSHA256
}

// change returns the change that has led to a state. Its value is the ID of that state.
func (s *simulation) change(to *state) *mvccdb.Record {
	n := to.revision
	value, err := proto.Marshal(&mvccpb.KeyValue{Key: []byte("k"), Value: []byte(strconv.Itoa(to.id)), CreateRevision: n, ModRevision: n, Version: 1})
	s.must(err)
	r, err := mvccdb.DecodeRecord(mvccdb.Element{RawKey: mvcc.RevToBytes(mvcc.Revision{Main: n}, mvcc.NewRevBytes()), RawValue: value})
	s.must(err)
	return &r
}

func (s *simulation) merge() {
	if s.log != nil {
		removed, err := (&changelog.Log{Repository: s.repo, ClusterID: s.cluster, Lineage: s.log.lineage}).Merge(s.Context(), time.Now(), s.newRun())
		s.note("merged %d segments: %v", removed, err)
	}
}

// verify records a verification of the newest backup.
func (s *simulation) verify(result repository.Result) {
	b, _, err := repository.Choose(s.Context(), s.repo, repository.Choice{Cluster: s.cluster, Name: "latest"})
	if err != nil {
		return
	}
	time.Sleep(time.Second)
	v := repository.Verification{Name: b.Name, At: time.Now().UTC(), Result: result, OK: result == repository.ResultOK, Level: repository.LevelDecoded}
	s.must(repository.WriteRecord(s.Context(), s.repo, b.Key(v.RecordName()), v))
	s.note("verified %s: %s", repository.ShortID(b.Name), result)
}

// pick returns the key of any object. Newer ones are more likely.
func (s *simulation) pick() string {
	keys := slices.Clone(s.repo.keys)
	slices.SortStableFunc(keys, func(a, b string) int { return s.repo.objects[b].Modified.Compare(s.repo.objects[a].Modified) })
	s.hurt = true
	key := append(keys, "nothing")[s.IntN(1+s.IntN(1+len(keys)))]
	s.hurtKeys = append(s.hurtKeys, key)
	return key
}

var segmentName = regexp.MustCompile(`/log/(\d+)-(\d+)-([0-9a-f]+)-`)

// hasLostChange reports whether an object of the log with one revision of a lineage was lost, or has been unreadable.
func (s *simulation) hasLostChange(lineage string, revision int64) bool {
	return slices.ContainsFunc(s.hurtKeys, func(key string) bool {
		name := segmentName.FindStringSubmatch(key)
		if name == nil || name[3] != timeline.Tag(lineage) {
			return false
		}
		first, err := strconv.ParseInt(name[1], 10, 64)
		s.must(err)
		last, err := strconv.ParseInt(name[2], 10, 64)
		s.must(err)
		return first <= revision && revision <= last
	})
}

func (s *simulation) lose() {
	key := s.pick()
	s.must(s.repo.Delete(s.Context(), key))
	s.note("lost %s", key)
}

// copy continues with a copy of the repository, whose objects have other times and another order.
func (s *simulation) copy() {
	to := newBucket(s.repo.url)
	_, backupsErr := CopyBackups(s.Context(), s.repo, to, CopyOptions{})
	time.Sleep(2 * time.Second)
	_, logErr := CopyLogs(s.Context(), s.repo, to, "", time.Now())
	s.note("copied: %v, %v", backupsErr, logErr)
	if s.hurt {
		s.repo = to
		return
	}
	s.must(errors.Join(backupsErr, logErr))
	before := s.restore("latest", repository.OpenOptions{Moment: atEnd, LogOptional: true})
	s.repo = to
	if before.state != s.restore("latest", repository.OpenOptions{Moment: atEnd, LogOptional: true}).state && !s.skewed && s.isLinear() {
		s.fail("the copy ends with another state")
	}
}

// isLinear reports whether the cluster has never lost data.
func (s *simulation) isLinear() bool {
	n := 0
	for at := s.now; at != nil; at = at.parent {
		n++
	}
	return n == len(s.states)
}

// step lets one thing happen.
func (s *simulation) step() {
	time.Sleep([]time.Duration{10 * time.Second, 10 * time.Minute, time.Hour, 5 * time.Hour, 20 * time.Hour}[s.IntN(5)])
	if !s.oneIn(4) {
		s.write()
	}
	save, writeOnly := func() { s.save(s.repo, SaveOptions{}, true) }, func() { s.save(putOnly{s.repo}, SaveOptions{}, true) }
	steps := []func(){
		save, save, save, writeOnly, writeOnly, writeOnly, s.archive, s.archive, s.archive, s.archive, s.prune, s.prune, s.merge, s.saveUnlessUnchanged, s.saveUnlessUnchanged,
		func() { s.verify(repository.ResultOK) },
	}
	if s.months {
		s.host = []string{"cp1", "cp2", "cp3"}[s.IntN(3)]
	}
	if s.months && s.oneIn(4) {
		time.Sleep(12 * day)
	}
	if s.oneIn(20) || (s.months && s.oneIn(4)) {
		s.deleteKeys()
	}
	if s.ordinary && s.checkAlert() && s.oneIn(4) {
		s.acceptWipe()
	}
	if s.oneIn(40) {
		s.copy()
	}
	if !s.ordinary {
		steps = append(steps, s.rollBack, s.reinstall, s.restoreCluster, s.supersede, s.supersede, s.lose, s.lose,
			func() { s.verify(repository.ResultBad) },
			func() { s.save(s.repo, SaveOptions{}, false) },
			func() { s.repo.unreadable = s.pick(); s.note("%s is unreadable", s.repo.unreadable) },
			func() {
				s.skew, s.skewed = []time.Duration{-2 * time.Hour, -50 * time.Second, 50 * time.Second, 2 * time.Hour}[s.IntN(4)], true
			},
		)
	}
	if s.repo.unreadable != "" && s.oneIn(2) {
		s.repo.unreadable = ""
		s.note("all is readable")
	}
	steps[s.IntN(len(steps))]()
}
