package rescue_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// judge compares results with the ledger. It reads files without the code that is tested.
type judge struct {
	*film
	t      *testing.T
	end    int64 // the last revision before the accident
	counts map[string]int

	boots          bool               // upstream's etcd reads the result, and not only bbolt
	checksSettings bool               // the film knows each lease, and whether authentication is on
	hasStarted     bool               // etcd has run after the accident, and may have stored a value at another revision
	mixtures       map[string]mixture // by source, if the sources have blocks of different times
	mayBeRefused   map[string]bool    // sources from which the rescue need not take anything
	read           map[string]traces  // by source; nil if the sources may change
}

// outcome is the result of a rescue.
type outcome struct {
	rescue.Report
	content
	paths  []string
	newest bool
}

func (o outcome) String() string {
	text := fmt.Sprintf("%q, newest %t: %s at revision %d with %d keys from %s; applied %v; %d listed; lost revisions %v, entries %v; damage %q; not used %q; reasons %q",
		o.paths, o.newest, o.Result, o.Revision, len(o.keys), o.From, o.Applied, len(o.Losses), firstOf(o.LostRevisions), firstOf(o.LostEntries), firstOf(o.Damage), o.Unused, o.Reasons)
	return strings.ReplaceAll(text, filepath.Dir(o.paths[0])+string(filepath.Separator), "")
}

func firstOf[T any](all []T) []T { return all[:min(len(all), 4)] }

// lists reports whether the report names a key, by itself or in a deleted range.
func (o outcome) lists(key string) bool {
	return slices.ContainsFunc(o.Losses, func(l rescue.Loss) bool {
		isInRange := l.Key <= key && (key < l.End || l.End == "\x00")
		return l.Key == key || isInRange
	})
}

// hasLost reports whether the report names a revision as lost.
func (o outcome) hasLost(revision int64) bool {
	return slices.ContainsFunc(o.LostRevisions, func(lost rescue.Range) bool { return lost.First <= uint64(revision) && uint64(revision) <= lost.Last })
}

// fail reports a broken property, and counts it.
func (j judge) fail(property string, about fmt.Stringer, format string, args ...any) {
	j.t.Helper()
	j.counts[brokenPrefix+property]++
	j.t.Errorf("%s: %s\n    the accident was at revision %d; %s", property, fmt.Sprintf(format, args...), j.end, about)
}

// failForKeys reports a property that is broken for some keys, unless there are none.
func (j judge) failForKeys(property string, o outcome, what string, keys []string) {
	j.t.Helper()
	if len(keys) > 0 {
		j.fail(property, o, "%d keys %s: %s", len(keys), what, j.describe(o, keys))
	}
}

// describe says of the first keys what is true, and what a result has.
func (j judge) describe(o outcome, keys []string) string {
	last := j.lastChanges()
	var all []string
	for _, key := range firstOf(keys) {
		truth, result := "never written", "none"
		if e := last[key]; e != nil {
			truth = fmt.Sprintf("%s at revision %d by entry %d", e.Type, e.Kv.ModRevision, j.entries[e.Kv.ModRevision])
		}
		if kv := o.keys[key]; kv != nil {
			result = fmt.Sprint("revision ", kv.ModRevision)
		}
		all = append(all, fmt.Sprintf("%s (true: %s; result: %s)", key, truth, result))
	}
	return strings.Join(all, ", ")
}

// lastChanges returns the last change of each key before the accident.
func (j judge) lastChanges() map[string]*clientv3.Event {
	last := map[string]*clientv3.Event{}
	for _, e := range j.ledger {
		if e.Kv.ModRevision <= j.end {
			last[string(e.Kv.Key)] = e
		}
	}
	return last
}

// wrongKeys returns the keys that are missing or back from deletion, or that have another value or lease than at the accident.
func (j judge) wrongKeys(got map[string]*mvccpb.KeyValue) []string {
	want := j.stateAt(j.end).keys
	both := maps.Clone(want)
	maps.Copy(both, got)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(both)), func(key string) bool { return haveSameValue(got[key], want[key]) })
}

func haveSameValue(a, b *mvccpb.KeyValue) bool {
	if a == nil || b == nil {
		return a == b
	}
	return bytes.Equal(a.Value, b.Value) && a.Lease == b.Lease
}

func (j judge) traces(paths []string) traces {
	all := newTraces()
	for _, path := range paths {
		if j.mayBeRefused[path] {
			continue
		}
		tr, isRead := j.read[path]
		if !isRead {
			tr = j.tracesIn(path, j.end)
		}
		if j.read != nil {
			j.read[path] = tr
		}
		all.add(tr)
	}
	return all
}

// tracesOf is like traces, but also reads the sources that the rescue has used although it might have refused them.
func (j judge) tracesOf(o outcome) traces {
	j.mayBeRefused = maps.Clone(j.mayBeRefused)
	maps.DeleteFunc(j.mayBeRefused, func(path string, _ bool) bool {
		return !slices.ContainsFunc(o.Unused, func(f rescue.Finding) bool {
			return f.Path == path || strings.HasPrefix(f.Path, path+string(filepath.Separator))
		})
	})
	return j.traces(o.paths)
}

// isReadable reports whether any byte shows a change; see traces.
func (j judge) isReadable(tr traces, e *clientv3.Event) bool {
	return tr.onPage[change{string(e.Kv.Key), e.Kv.ModRevision}] || tr.inWAL[j.entries[e.Kv.ModRevision]]
}

// run rescues sources, and checks nothing.
func (j judge) run(opts rescue.Options, paths ...string) outcome {
	var sources []rescue.Source
	for _, path := range paths {
		sources = append(sources, rescue.Source{Path: path})
	}
	opts.Scratch = j.t.TempDir()
	r, err := rescue.Run(j.t.Context(), sources, opts)
	if err != nil || r.Result == rescue.Nothing {
		j.t.Fatalf("nothing was rescued from %q: %v", paths, err)
	}
	snapshot := filepath.Join(opts.Scratch, "rescued.db")
	check(j.t, os.Rename(r.Path(), snapshot))
	check(j.t, r.Close())
	o := outcome{Report: r.Report, content: contentOf(j.t, snapshot), paths: paths, newest: opts.Newest}
	if j.boots {
		served := boot(j.t, j.etcd, snapshot)
		o.keys = served.keys
		if served.revision != o.Revision {
			j.fail("UNTRUE", o, "etcd serves revision %d", served.revision)
		}
	}
	return o
}

// rescue rescues sources, and checks what the report claims.
func (j judge) rescue(opts rescue.Options, paths ...string) rescue.Report {
	o := j.run(opts, paths...)
	j.checkClaims(o)
	return o.Report
}

func (j judge) checkClaims(o outcome) {
	j.counts[string(o.Result)]++
	tr := j.traces(o.paths)
	if o.Result == rescue.Partial {
		j.checkKept(o, tr)
		j.checkListed(o, j.tracesOf(o))
	} else if untrue := j.untruth(o.Revision, o.content, o.paths...); untrue != "" {
		j.fail("UNTRUE", o, "%s", untrue)
	} else if o.Result == rescue.Complete && tr.last > o.Revision {
		j.fail("UNTRUE", o, "revision %d has left a trace", tr.last)
	}
}

// untruth says why the cluster never had a content at a revision, or returns "". paths are its sources.
func (j judge) untruth(revision int64, c content, paths ...string) string {
	if revision > j.end {
		return fmt.Sprintf("the cluster never had revision %d", revision)
	}
	// A copy can have the leases of a later commit than its WAL. If that commit has only revoked a lease without keys
	// whose grant is not readable, the copy has the same bytes as an undamaged directory in which the lease has ended earlier.
	accident := j.end
	isRevokedUnused := func(id clientv3.LeaseID) bool {
		isUsed := slices.ContainsFunc(slices.Collect(maps.Values(c.keys)), func(kv *mvccpb.KeyValue) bool { return kv.Lease == int64(id) })
		isRevoked := slices.ContainsFunc(j.leaseLog, func(set leaseSet) bool {
			return revision < set.Revision && set.Revision <= accident && !slices.Contains(set.IDs, id)
		})
		if len(j.mixtures) == 0 || !isRevoked || isUsed {
			return false
		}
		tr := j.traces(paths)
		return !tr.showsLease(id, j.entries[revision])
	}
	c.keys = j.withoutStaleBlocks(revision, c.keys, paths)
	j.end = revision
	if wrong := j.wrongKeys(c.keys); len(wrong) > 0 {
		return fmt.Sprintf("%d keys are wrong at revision %d: %s", len(wrong), revision, j.describe(outcome{content: c}, wrong))
	}
	untrue := state{revision: revision, keys: c.keys}.difference(j.stateAt(revision))
	switch {
	case untrue != "", !j.checksSettings, revision == 1:
		return untrue
	case !j.hadLeases(revision, c.leases, isRevokedUnused):
		return fmt.Sprintf("the cluster did not have these %d leases at revision %d, but at revisions %v", len(c.leases), revision, j.revisionsWith(c.leases))
	case c.hasAuth != j.auth:
		return fmt.Sprintf("authentication is %t, want %t", c.hasAuth, j.auth)
	}
	return ""
}

// withoutStaleBlocks corrects the values that differ only by a stale block. Pages have no checksum, so nothing shows such a block
// unless the WAL has the same write.
func (j judge) withoutStaleBlocks(revision int64, keys map[string]*mvccpb.KeyValue, paths []string) map[string]*mvccpb.KeyValue {
	keys = maps.Clone(keys)
	for key, want := range j.stateAt(revision).keys {
		got := keys[key]
		if got.GetModRevision() != want.ModRevision || bytes.Equal(got.Value, want.Value) {
			continue
		}
		isTorn := slices.ContainsFunc(paths, func(path string) bool { return j.mixtures[path].explains(got.Value, want) })
		if isTorn && !j.traces(paths).inWAL[j.entries[want.ModRevision]] {
			keys[key] = proto.CloneOf(got)
			keys[key].Value = want.Value
		}
	}
	return keys
}

// mixture is a database with blocks of different times, before any start of etcd has moved its records.
type mixture struct {
	db       blocks
	versions []blocks // the file of the same member at each of these times
}

// explains reports whether the mixture has a wrong value in the record of a write, and whether each wrong block of that
// value is what the member had at the same offset at another time. A wrong byte that is zero is never explained.
func (m mixture) explains(value []byte, want *mvccpb.KeyValue) (isExplained bool) {
	if len(value) != len(want.Value) {
		return false
	}
	db := m.db.bytes()
	eachStored(db, func(r storedRecord) {
		if r.change != (change{string(want.Key), want.ModRevision}) || !bytes.Equal(r.value, value) {
			return
		}
		begin := r.valueAt + bytes.Index(db[r.valueAt:], value)
		for i, b := range value {
			page := (begin + i) / pageSize
			hadBlock := func(version blocks) bool { return version.at(page) == m.db.at(page) }
			if b != want.Value[i] && (b == 0 || !slices.ContainsFunc(m.versions, hadBlock)) {
				return
			}
		}
		isExplained = true
	})
	return isExplained
}

// revisionsWith returns the revisions at which a grant or a revocation has left exactly these leases.
func (j judge) revisionsWith(leases []clientv3.LeaseID) (revisions []int64) {
	for _, set := range j.leaseLog {
		if slices.Equal(set.IDs, leases) {
			revisions = append(revisions, set.Revision)
		}
	}
	return revisions
}

// checkKept requires each key whose last record is on a page. If only a guess can choose between two copies of that
// record, the key must have one of them, and be listed.
func (j judge) checkKept(o outcome, tr traces) {
	var dropped []string
	for key, want := range j.stateAt(j.end).keys {
		if !tr.onPage[change{key, want.ModRevision}] {
			continue
		}
		j.counts[countOnPage]++
		last, got := change{key, want.ModRevision}, o.keys[key]
		isGuess := !tr.beyondDoubt[last] && !tr.inWAL[j.entries[want.ModRevision]]
		isOtherCopy := got.GetModRevision() == want.ModRevision &&
			slices.ContainsFunc(tr.rivals[last], func(value []byte) bool { return bytes.Equal(value, got.GetValue()) })
		if isGuess && isOtherCopy && o.lists(key) {
			continue
		}
		hasRevision := j.hasStarted || o.keys[key].GetModRevision() == want.ModRevision
		if !haveSameValue(o.keys[key], want) || !hasRevision {
			dropped = append(dropped, key)
		}
	}
	slices.Sort(dropped)
	j.failForKeys("DROPPED", o, "lack their last record, which is on a page", dropped)
}

// checkListed requires that the report lists each wrong key whose last change is readable. If a deletion is not
// readable, the report must at least name its revision as lost.
func (j judge) checkListed(o outcome, tr traces) {
	last, wrong := j.lastChanges(), j.wrongKeys(o.keys)
	j.counts[countWrong] += len(wrong)
	j.counts[countListed] += len(o.Losses)
	var unlisted, back, unexplained []string
	for _, key := range slices.DeleteFunc(wrong, o.lists) {
		j.counts[countUnlisted]++
		switch e := last[key]; {
		case e == nil: // its request has failed, or it is of another history
			unlisted = append(unlisted, key)
		case j.isReadable(tr, e) && e.Type == clientv3.EventTypeDelete:
			back = append(back, key)
		case j.isReadable(tr, e):
			unlisted = append(unlisted, key)
		case e.Kv.ModRevision > o.Revision, o.hasLost(e.Kv.ModRevision):
			j.counts[countInLostRevisions]++
		case e.Type == clientv3.EventTypeDelete:
			unexplained = append(unexplained, key)
		}
	}
	j.counts[countUnlistedReadable] += len(unlisted) + len(back)
	j.failForKeys("UNLISTED", o, "are wrong and not listed, although their last change is readable, or they were never written", unlisted)
	j.failForKeys("BACK", o, "are back and not listed, although their deletion is readable", back)
	j.failForKeys("UNEXPLAINED", o, "are back from a deletion that is not readable, and the report names neither them nor the lost revision", unexplained)
}
