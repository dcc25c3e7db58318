package rescue_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

// inquest checks the properties that hold for each accident.
type inquest struct {
	judge
	scene    *scene
	dirs     []string           // of the members
	others   []string           // the paths of scene.further
	outcomes map[string]outcome // by sources and options
}

func newInquest(c *scene, counts map[string]int) *inquest {
	q := &inquest{scene: c, outcomes: map[string]outcome{}}
	q.judge = judge{
		film: c.film, t: c.t, end: c.moment.revision, counts: counts,
		checksSettings: true, hasStarted: c.starts, mixtures: map[string]mixture{}, mayBeRefused: map[string]bool{}, read: map[string]traces{},
	}
	q.dirs, q.others = c.write(c.t.TempDir())
	for member, m := range c.mixtures {
		q.mixtures[q.dirs[slices.Index(c.sequence, member)]] = m
	}
	for i, f := range c.further {
		lacksItsWAL := f.Name == restoredBackup && !c.hasWholeWAL // only the WAL shows that this is the backup that was restored
		q.mayBeRefused[q.others[i]] = f.MayBeRefused || lacksItsWAL
	}
	return q
}

// check rescues the first directory, then those of all members, and then these with each further source.
func (q *inquest) check() {
	c := q.scene
	if c.hasDiverged {
		q.checkDiverged()
		return
	}
	q.boots = c.random.IntN(12) == 0 && !*noBoot
	all := q.outcomeOf(false, q.dirs)
	q.boots = false
	q.checkResult(all, c.want)
	if c.hasAllKeys {
		best := q.newestOf(q.dirs)
		q.failForKeys("HOLES", best, "are wrong, although another member has each lost record", q.wrongKeys(best.keys))
	}
	if len(q.dirs) > 1 {
		q.checkAdded(q.dirs[:1], q.dirs)
	}
	if c.isUndamaged && len(q.dirs) > 1 {
		q.checkResult(q.outcomeOf(false, q.dirs[:1]), rescue.Earlier)
	}
	for i, other := range q.others {
		more, want := append(slices.Clone(q.dirs), other), c.want
		if c.hasWholeWAL && c.further[i].IsReached {
			want = rescue.Complete
		}
		q.checkResult(q.outcomeOf(false, more), want)
		q.checkAdded(q.dirs, more)
	}
	if c.mayLoseEnd && c.random.IntN(5) < 2 {
		q.checkOrder()
	}
	for _, dir := range q.dirs {
		q.checkRestore(dir)
	}
}

// outcomeOf rescues some sources once, and checks what the report claims.
func (q *inquest) outcomeOf(newest bool, paths []string) outcome {
	key := fmt.Sprint(newest, paths)
	if o, isKnown := q.outcomes[key]; isKnown {
		return o
	}
	o := q.run(rescue.Options{Newest: newest}, paths...)
	q.outcomes[key] = o
	q.checkClaims(o)
	lacksWrites := o.Revision < q.end && !q.scene.mayLoseEnd
	if o.Result == rescue.Complete && lacksWrites {
		q.fail("UNTRUE", o, "the result lacks the last writes")
	}
	q.checkUnused(o)
	return o
}

// newestOf returns the result with the newest readable writes.
func (q *inquest) newestOf(paths []string) outcome {
	if o := q.outcomeOf(false, paths); !o.HasNewer {
		return o
	}
	return q.outcomeOf(true, paths)
}

var namesFullDisk = regexp.MustCompile(`(?i)full disk|disk (is|was) full|no space`)

func (q *inquest) checkResult(o outcome, want rescue.Result) {
	if !o.Result.IsAtLeast(want) {
		q.fail("WORSE", o, "want %s", want)
	}
	if q.scene.isUndamaged && len(o.Damage) > 0 {
		q.fail("FALSE ALARM", o, "nothing is damaged")
	}
	complains := o.Result != rescue.Complete || len(o.Damage) > 0
	if q.scene.isFullDisk && complains && !namesFullDisk.MatchString(fmt.Sprint(o.Damage, o.Reasons)) {
		q.fail("CAUSE", o, "the report does not name a full disk as a cause")
	}
}

// checkAdded requires that more sources give no more wrong keys. It compares the results with the newest writes,
// because the rescue otherwise prefers a true state, however old it is.
//
// One kind of key does not count. An added source may have a key that was deleted later, while no byte shows the
// deletion. Such a key looks exactly like one whose record is lost, and that must be kept. It may come back if the
// report lists it, or names the revision of its deletion as lost. It may then also stand in the way of a later creation
// of the key, which looks like one that has failed.
func (q *inquest) checkAdded(fewer, more []string) {
	before, after := q.newestOf(fewer), q.newestOf(more)
	tr, known := q.tracesOf(after), q.tracesOf(before)
	wrongBefore := q.wrongKeys(before.keys)
	isNew := func(key string) bool { return !slices.Contains(wrongBefore, key) }
	isExcused := func(key string) bool {
		kept := change{key, after.keys[key].GetModRevision()}
		e := q.deletionAfter(key, kept.revision)
		if e == nil || q.isReadable(tr, e) || q.showsEnd(tr, kept) {
			return false
		}
		isReported := after.lists(key) || after.hasLost(e.Kv.ModRevision)
		if !isNew(key) || !isReported {
			return false
		}
		return tr.onPage[kept] && !known.onPage[kept]
	}
	if wrongAfter := slices.DeleteFunc(q.wrongKeys(after.keys), isExcused); len(wrongAfter) > len(wrongBefore) {
		count := len(wrongAfter)
		added := slices.DeleteFunc(wrongAfter, func(key string) bool { return !isNew(key) })
		q.fail("MORE WRONG", after, "%d keys are wrong, but %d with fewer sources: %s\n    before: %s", count, len(wrongBefore), q.describe(after, added), before)
	}
}

// showsEnd reports whether readable bytes show that a record was replaced: a leaf lacks it, or a later write of its key
// has certainly succeeded.
func (q *inquest) showsEnd(tr traces, c change) bool {
	for gap := range tr.gaps {
		if q.scene.hasTrueLeaves && gap[0] < c.revision && c.revision < gap[1] {
			return true
		}
	}
	isLaterWrite := func(e *clientv3.Event) bool {
		at := e.Kv.ModRevision
		isLater := string(e.Kv.Key) == c.key && c.revision < at && at <= q.end
		mayHaveFailed := e.IsCreate() && tr.isGuarded[q.entries[at]] && !tr.onPage[change{c.key, at}]
		return isLater && q.isReadable(tr, e) && !mayHaveFailed
	}
	return q.stateAt(q.end).keys[c.key] != nil && slices.ContainsFunc(q.ledger, isLaterWrite)
}

// deletionAfter returns the last deletion of a key after a revision and before the accident, or nil.
func (q *inquest) deletionAfter(key string, revision int64) (last *clientv3.Event) {
	for _, e := range q.ledger {
		isInTime := revision < e.Kv.ModRevision && e.Kv.ModRevision <= q.end
		if isInTime && e.Type == clientv3.EventTypeDelete && string(e.Kv.Key) == key {
			last = e
		}
	}
	return last
}

// checkUnused requires the same result without the sources that are reported as not used.
func (q *inquest) checkUnused(o outcome) {
	isNamed := func(path ...string) bool {
		return slices.ContainsFunc(o.Unused, func(f rescue.Finding) bool { return f.Path == filepath.Join(path...) })
	}
	used := slices.DeleteFunc(slices.Clone(o.paths), func(path string) bool {
		hasUnusedParts := isNamed(path, "member", "wal") && isNamed(path, "member", database)
		return isNamed(path) || hasUnusedParts
	})
	if len(used) == len(o.paths) || len(used) == 0 {
		return
	}
	without := q.outcomeOf(false, used)
	if o.newest {
		without = q.newestOf(used)
	}
	differs := state{revision: o.Revision, keys: o.keys}.difference(state{revision: without.Revision, keys: without.keys})
	hasSameReport := o.Result == without.Result && slices.Equal(o.Losses, without.Losses)
	if differs != "" || !hasSameReport {
		q.fail("UNUSED", o, "a source that is not used changes the result or its list: %s\n    without it: %s", differs, without)
	}
}

// checkOrder requires the same result from the reverse order of the sources. The first source selects the history, so all must be of the same one.
func (q *inquest) checkOrder() {
	paths := slices.Clone(q.dirs)
	if q.scene.film == q.scene.series[purged] {
		paths = append(paths, q.others...)
	}
	if len(paths) == 1 {
		return
	}
	o, reversed := q.outcomeOf(false, paths), slices.Clone(paths)
	slices.Reverse(reversed)
	other := q.outcomeOf(false, reversed)
	if other.Result != o.Result || other.Revision != o.Revision || other.Keys != o.Keys {
		q.fail("ORDER", o, "the reverse order gives %s", other)
	}
}

// restoration is what snapshot restore makes of a data directory.
type restoration struct {
	rescue.Judgement
	content
	dir      string
	refusal  error
	revision int64
}

func (r restoration) String() string {
	return fmt.Sprintf("restore of %s: revision %d with %d keys; error %v; %+v", filepath.Base(r.dir), r.revision, len(r.keys), r.refusal, r.Judgement)
}

func (r restoration) isAccepted() bool { return r.refusal == nil && r.Refutation == "" }

func (q *inquest) restoreFrom(dir string) restoration {
	const peer = "http://127.0.0.1:2380" // only stored
	ctx, r := q.t.Context(), restoration{dir: dir}
	d, err := dbfile.OpenDataDir(ctx, dir, "", time.Minute)
	r.refusal = err
	if err == nil {
		into := restore.Options{
			DataDir: filepath.Join(q.t.TempDir(), "new"), NoWAL: true, Now: time.Now,
			Name: "m", PeerURLs: []string{peer}, InitialCluster: "m=" + peer,
		}
		done, err := restore.Run(ctx, restore.FromDataDir(d), into)
		check(q.t, d.Close())
		r.refusal = err
		if err == nil {
			r.revision = done.Revision
			r.content = contentOf(q.t, filepath.Join(into.DataDir, "member", database))
		}
	}
	if r.refusal == nil || q.scene.isTrue {
		r.Judgement = must(rescue.Judge(ctx, rescue.Source{Path: dir}))(q.t)
	}
	switch {
	case r.refusal != nil:
		q.counts[countRefused]++
	case r.Refutation != "":
		q.counts[countRefuted]++
	default:
		q.counts[countAccepted]++
	}
	return r
}

// checkRestore requires that an accepted directory equals the ledger, and that an undamaged one is accepted.
//
// A copy whose WAL ends before the accident looks like the directory of a member that has stopped then, and one of
// three members may not know that its last entry is committed. These must give the true state at their own revision.
// Each other directory must give the state at the accident.
func (q *inquest) checkRestore(dir string) {
	c, r := q.scene, q.restoreFrom(dir)
	if c.isTrue && r.Judgement != (rescue.Judgement{}) {
		q.fail("REFUTED", r, "the database and the WAL are true")
	} else if c.isUndamaged && r.refusal != nil {
		q.fail("REFUSED", r, "nothing is damaged")
	}
	if r.refusal != nil {
		return
	}
	untrue := q.untruth(r.revision, r.content, dir)
	if mayEndEarlier := c.mayLoseEnd || c.members > 1; r.revision < q.end && !mayEndEarlier {
		untrue += " the last writes are missing"
	}
	switch {
	case untrue != "" && r.isAccepted():
		q.fail("RESTORE", r, "it is accepted, but %s", untrue)
	case untrue == "" && !r.isAccepted():
		q.counts[countRefutedTrue]++
	}
}

// checkDiverged requires that the report says so, and that the result is the state of one side. A partial result may differ from it in listed keys.
func (q *inquest) checkDiverged() {
	peers := q.judge
	peers.film = q.scene.series[divergedPeers]
	peers.end = peers.ledger[len(peers.ledger)-1].Kv.ModRevision
	peers.checksSettings = false // the writer has noted the leases only for the first member
	o := q.run(rescue.Options{}, q.dirs...)
	q.counts[string(o.Result)]++
	if said := fmt.Sprint(o.Reasons, o.Damage, o.Unused); !strings.Contains(strings.ReplaceAll(said, filepath.Dir(q.dirs[0]), ""), "diverged") {
		q.fail("DIVERGED", o, "the report does not say that members have diverged")
	}
	untruthFor := func(side judge) string {
		if o.Result != rescue.Partial {
			return side.untruth(o.Revision, o.content)
		}
		return side.describe(o, slices.DeleteFunc(side.wrongKeys(o.keys), o.lists))
	}
	if first, second := untruthFor(q.judge), untruthFor(peers); first != "" && second != "" {
		q.fail("BLENDED", o, "it is neither the state of m0 (%s) nor that of the others (%s)", first, second)
	}
	for i, dir := range q.dirs {
		side := peers
		if q.scene.sequence[i] == 0 {
			side = q.judge
		}
		r := q.restoreFrom(dir)
		if untrue := side.untruth(r.revision, r.content); r.isAccepted() && untrue != "" {
			q.fail("RESTORE", r, "it is accepted, but %s", untrue)
		}
	}
}

// compareWith counts the wrong keys that another program rescues from the first directory, and from those of all members.
func (q *inquest) compareWith(program string) {
	for _, members := range slices.Compact([]int{1, len(q.dirs)}) {
		ours := q.outcomeOf(false, q.dirs[:members])
		theirs := q.rescueWith(program, ours.paths)
		for prefix, o := range map[string]outcome{oursPrefix: ours, theirsPrefix: theirs} {
			wrong := q.wrongKeys(o.keys)
			q.counts[prefix+countWrong] += len(wrong)
			q.counts[prefix+countListed] += len(o.Losses)
			q.counts[prefix+countUnlisted] += len(slices.DeleteFunc(wrong, o.lists))
		}
		if wrong, other := q.wrongKeys(ours.keys), q.wrongKeys(theirs.keys); len(wrong) > len(other) {
			q.t.Logf("%d keys are wrong, but %d with the other program: %s\n    %s", len(wrong), len(other), q.describe(ours, wrong), ours)
		}
	}
}

func (q *inquest) rescueWith(program string, paths []string) outcome {
	home := q.t.TempDir()
	snapshot := filepath.Join(home, "rescued.db")
	cmd := exec.CommandContext(q.t.Context(), program, append([]string{"snapshot", "rescue", "--to", snapshot, "--accept", "partial", "-o", "json"}, paths...)...)
	var complaint strings.Builder
	cmd.Env = append(machinetest.Environ(machinetest.New(q.t)), "ETCDKIT_DISCOVER=none", "HOME="+home, "TMPDIR="+os.TempDir())
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		q.t.Fatalf("%s: %v\n%s", program, err, &complaint)
	}
	var report struct {
		Losses []struct{ Key, RangeEnd string }
	}
	check(q.t, json.Unmarshal(out, &report))
	o := outcome{content: contentOf(q.t, snapshot), paths: paths}
	for _, l := range report.Losses {
		o.Losses = append(o.Losses, rescue.Loss{Key: l.Key, End: l.RangeEnd})
	}
	return o
}
