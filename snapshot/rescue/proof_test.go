package rescue_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

var (
	cases     = flag.Int("rescue.cases", 0, "number of cases for each twin of TestLongRescueNeverClaimsMoreThanIsTrue")
	firstSeed = flag.Int("rescue.seed", 0, "seed of the first case")
	etcd34    = flag.String("rescue.etcd34", "", "path of etcd 3.4, for two more twins")
	noBoot    = flag.Bool("rescue.only-results", false, "read each result with bbolt, and do not start etcd with it")
)

func TestRescueNeverClaimsMoreThanIsTrue(t *testing.T) {
	t.Parallel()
	prove(t, 160, len(damagesOfOne()), kind{name: "3.7", etcd: reference.Path(t, reference.Etcd37), members: 1, auth: true})
}

func TestLongRescueNeverClaimsMoreThanIsTrue(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	v35, v36, v37 := reference.Path(t, reference.Etcd35), reference.Path(t, reference.Etcd36), reference.Path(t, reference.Etcd37)
	kinds := []kind{
		{name: "3.5", etcd: v35, members: 1},
		{name: "3.6 restored", etcd: v36, members: 1, restored: true, auth: true},
		{name: "3.7 three members", etcd: v37, members: 3},
	}
	if *cases == 0 {
		prove(t, 160, len(damagesOfOne()), kinds...)
		return
	}
	kinds = append(kinds, kind{name: "3.5 three members restored", etcd: v35, members: 3, restored: true},
		kind{name: "3.6", etcd: v36, members: 1}, kind{name: "3.7", etcd: v37, members: 1, auth: true}, kind{name: "3.7 restored", etcd: v37, members: 1, restored: true})
	if *etcd34 != "" {
		kinds = append(kinds, kind{name: "3.4", etcd: *etcd34, members: 1, auth: true}, kind{name: "3.4 restored", etcd: *etcd34, members: 1, restored: true})
	}
	prove(t, 480, *cases, kinds...)
}

// trial is one case: damaged copies of a twin.
type trial struct {
	*damagedDir               // the first source
	others      []*damagedDir // further members
	backups     [][]byte
	truth       state
	// A page of another cluster can have an index or a revision after the end of the WAL. Pages do not name their cluster,
	// so a WAL that has lost its end leaves the same files, and there "complete" would be untrue.
	mayLookCut bool
}

// damage prepares a trial, and reports whether that is possible at its moment. want is the worst right result, or "".
type damage struct {
	name  string
	want  rescue.Result
	apply func(*trial) bool
}

// maybePurged removes the beginning of most WALs, because with it the database is not needed at all.
func (c *trial) maybePurged() bool {
	return c.random.IntN(4) == 0 || c.restored || c.purge(treeOf(c.original(), true).index)
}

func (c *trial) loseData() bool {
	return []func() bool{c.loseDatabase, c.losePages, c.loseOverflowPage, c.dropElement}[c.random.IntN(4)]()
}

// addBackup adds a backup that the WAL reaches.
func (c *trial) addBackup() bool {
	b := c.twin.backups[c.random.IntN(len(c.twin.backups))]
	c.backups = append(c.backups, b.bytes)
	return b.moment < c.moment && (c.restored || c.purge(treeOf(b.bytes, false).index))
}

func (c *trial) addForeignBackup() bool {
	c.backups = append(c.backups, c.otherBackups[c.random.IntN(len(c.otherBackups))].bytes)
	return true
}

func (c *trial) addMember(t *testing.T, member, at int) *damagedDir {
	c.others = append(c.others, newDamagedDir(t, c.twin, c.random, at, member, c.moments[at].disks[member]))
	return c.others[len(c.others)-1]
}

// combine applies two or three kinds of damage.
func (k *damagedDir) combine() bool {
	all := []func() bool{
		k.missingPages, k.stalePages, k.foreignPages, k.interruptCommit, k.loseMetaPages, k.losePages, k.loseOverflowPage, k.dropElement,
		k.damageAppliedRecord, k.damageUnappliedRecord, k.flipAnyBit, k.loseSegment, k.loseLog, k.loseDatabase,
	}
	chosen := k.random.Perm(len(all))[:2+k.random.IntN(2)]
	slices.Sort(chosen)
	return !slices.ContainsFunc(chosen, func(i int) bool { return !all[i]() })
}

func damagesOfOne() []damage {
	combination := damage{"random combination", "", func(c *trial) bool {
		isReady := (c.random.IntN(3) == 0 && c.addBackup()) || c.maybePurged()
		return isReady && (c.random.IntN(4) > 0 || c.addForeignBackup()) && c.combine()
	}}
	return []damage{
		{"none", rescue.Complete, func(c *trial) bool { return c.maybePurged() && (c.random.IntN(2) == 0 || c.addForeignBackup()) }},
		{"none, killed during a commit", rescue.Complete, func(c *trial) bool { return c.maybePurged() && c.interruptCommit() }},
		{"last commit: missing pages", rescue.Complete, func(c *trial) bool { return c.maybePurged() && c.missingPages() }},
		{"last commit: stale pages", rescue.Complete, func(c *trial) bool { return c.maybePurged() && c.stalePages() }},
		{"last commit: foreign pages", rescue.Complete, func(c *trial) bool {
			c.mayLookCut = c.other.revision > c.truth.revision || treeOf(c.other.disks[0].db, false).index > c.lastIndex()
			return c.maybePurged() && c.foreignPages()
		}},
		{"both meta pages lost", rescue.Complete, func(c *trial) bool { return c.maybePurged() && c.loseMetaPages() }},
		{"database lost, WAL from entry 1", rescue.Complete, func(c *trial) bool { return !c.restored && c.loseData() }},
		{"database lost, backup reaches the WAL", rescue.Complete, func(c *trial) bool { return c.addBackup() && c.loseData() }},
		{"database lost, backup of another history", rescue.Partial, func(c *trial) bool {
			return c.withoutBeginning() && c.addForeignBackup() && c.losePages() && (c.random.IntN(2) == 0 || c.loseDatabase())
		}},
		{"WAL record that the database contains", rescue.Complete, func(c *trial) bool { return c.maybePurged() && c.damageAppliedRecord() }},
		{"WAL record that the database lacks", rescue.Earlier, func(c *trial) bool { return c.maybePurged() && c.damageUnappliedRecord() }},
		{"WAL lost", rescue.Earlier, func(c *trial) bool { return c.loseLog() }},
		{"pages lost, nothing covers them", rescue.Partial, func(c *trial) bool { return c.withoutBeginning() && c.losePages() }},
		combination, combination, combination, combination,
	}
}

func damagesOfThree(t *testing.T) []damage {
	isolate := func(c *trial, members ...int) bool {
		at := len(c.moments) - 1
		c.damagedDir, c.truth = newDamagedDir(t, c.twin, c.random, at, 0, c.isolated.disks[0]), c.isolated.state
		for _, m := range members {
			c.others = append(c.others, newDamagedDir(t, c.twin, c.random, at, m, c.isolated.disks[m]))
		}
		return true
	}
	lagging := func(c *trial) int { return c.moment - c.random.IntN(2)*c.random.IntN(10) }
	different := damage{"three members, different damage", rescue.Complete, func(c *trial) bool {
		second, third := c.addMember(t, 1, c.moment), c.addMember(t, 2, lagging(c))
		return c.maybePurged() && second.withoutBeginning() && third.withoutBeginning() &&
			c.loseData() && (second.losePages() && second.damageAppliedRecord()) && third.missingPages() && third.damageUnappliedRecord()
	}}
	combination := damage{"three members, random combination", "", func(c *trial) bool {
		for member := 1; member <= c.random.IntN(3); member++ {
			at := lagging(c)
			if member == 2 && c.others[0].moment < c.moment { // a write is acknowledged only when two members have it
				at = c.moment
			}
			if k := c.addMember(t, member, at); !k.withoutBeginning() || !k.combine() {
				return false
			}
		}
		return c.withoutBeginning() && c.combine()
	}}
	addOldCopies := func(c *trial) bool {
		return c.addMember(t, 1, c.moment-1-c.random.IntN(9)).withoutBeginning() && c.addMember(t, 2, c.moment-1-c.random.IntN(9)).withoutBeginning()
	}
	return []damage{
		different, different, combination, combination, combination,
		{"database lost, another member reaches the WAL", rescue.Complete, func(c *trial) bool {
			return c.addMember(t, 1, lagging(c)).withoutBeginning() && c.maybePurged() && c.loseData()
		}},
		{"two old copies, and the newest WAL", "", func(c *trial) bool { return addOldCopies(c) && c.maybePurged() && c.loseData() }},
		{"two old copies, and a newer database", rescue.Earlier, func(c *trial) bool {
			return addOldCopies(c) && c.tree.index > max(c.others[0].lastIndex(), c.others[1].lastIndex()) && c.loseLog()
		}},
		{"one of three members", rescue.Earlier, func(c *trial) bool { return c.maybePurged() && c.missingPages() }},
		{"one of three members, and one of another history", rescue.Earlier, func(c *trial) bool {
			c.others = append(c.others, newDamagedDir(t, c.twin, c.random, 0, 1, c.other.disks[1]))
			return c.maybePurged()
		}},
		{"isolated leader, the others and an old backup", rescue.Complete, func(c *trial) bool {
			c.backups = append(c.backups, c.twin.backups[0].bytes)
			return isolate(c, 1, 2)
		}},
		{"isolated leader alone", rescue.Earlier, func(c *trial) bool { return isolate(c) }},
		{"isolated leader and another member", rescue.Complete, func(c *trial) bool { return isolate(c, 1+c.random.IntN(2)) && c.loseDatabase() }},
	}
}

func (k *damagedDir) withoutBeginning() bool {
	return k.restored || k.purge(treeOf(k.original(), true).index)
}

// prove runs cases with each twin, and logs the number of each result by damage.
func prove(t *testing.T, requests, count int, kinds ...kind) {
	var mu sync.Mutex
	results := map[string]int{}
	t.Cleanup(func() {
		for _, row := range slices.Sorted(maps.Keys(results)) {
			t.Logf("TABLE %s|%d", row, results[row])
		}
	})
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			w, damages := newTwin(t, k, requests), damagesOfOne()
			if k.members > 1 {
				damages = damagesOfThree(t)
			}
			booted := map[[sha256.Size]byte]state{}
			for seed := *firstSeed; seed < *firstSeed+count; seed++ {
				d := damages[seed%len(damages)]
				c := newTrial(t, w, d, seed)
				if c == nil {
					d = damages[len(damages)-1]
					c = newTrial(t, w, d, seed)
				}
				t.Run(fmt.Sprint(seed, " ", d.name), func(t *testing.T) {
					result := c.run(t, d.want, booted)
					mu.Lock()
					defer mu.Unlock()
					results[d.name+"|"+string(result)]++
				})
			}
		})
	}
}

// newTrial returns nil if the twin has no moment at which the damage is possible.
func newTrial(t *testing.T, w *twin, d damage, seed int) *trial {
	random := rand.New(rand.NewPCG(uint64(seed), 53))
	for range 300 {
		at := len(w.moments)/4 + random.IntN(len(w.moments)*3/4)
		if c := (&trial{damagedDir: newDamagedDir(t, w, random, at, 0, w.moments[at].disks[0]), truth: w.moments[at].state}); d.apply(c) {
			return c
		}
	}
	return nil
}

func (c *trial) writeSources(t *testing.T, dir string) []rescue.Source {
	sources := []rescue.Source{{Path: c.write(t, filepath.Join(dir, "first"))}}
	for i, k := range c.others {
		sources = append(sources, rescue.Source{Path: k.write(t, filepath.Join(dir, fmt.Sprint("member", i)))})
	}
	for i, b := range c.backups {
		sources = append(sources, rescue.Source{Path: filepath.Join(dir, fmt.Sprint("backup", i))})
		check(t, os.WriteFile(sources[len(sources)-1].Path, b, 0o600))
	}
	return sources
}

func (c *trial) run(t *testing.T, want rescue.Result, booted map[[sha256.Size]byte]state) rescue.Result {
	dir := t.TempDir()
	r, err := rescue.Run(t.Context(), c.writeSources(t, dir), rescue.Options{Scratch: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		check(t, r.Close())
		if t.Failed() {
			keep(t, func(folder string) { c.writeSources(t, folder) })
			r.Losses = r.Losses[:min(len(r.Losses), 3)]
			t.Logf("moment %d, index %d, purged %t: %s", c.moment, c.tree.index, c.isPurged, strings.ReplaceAll(fmt.Sprintf("%+v", r.Report), dir, ""))
		}
	}()
	if c.mayLookCut && len(r.LostEntries)+len(r.LostRevisions) > 0 && r.Revision == c.truth.revision {
		want = rescue.Earlier
	}
	if want != "" && !r.Result.IsAtLeast(want) {
		t.Errorf("the result is %s, want %s", r.Result, want)
	}
	if r.Result == rescue.Nothing {
		return r.Result
	}
	if r.Result == rescue.Complete && r.Revision != c.truth.revision {
		t.Errorf("UNTRUE: complete at revision %d, want %d", r.Revision, c.truth.revision)
	}
	snapshot := filepath.Join(dir, "rescued.db")
	check(t, r.Keep(snapshot))
	if got := c.stateIn(t, snapshot, r.Revision, booted); got.revision != r.Revision {
		t.Errorf("UNTRUE: etcd serves revision %d, but the report has %d", got.revision, r.Revision)
	} else if untrue := c.compare(t, r.Report, got); untrue != "" {
		t.Errorf("UNTRUE: %s: %s", r.Result, untrue)
	}
	return r.Result
}

// stateIn returns what etcd serves from a snapshot. With -rescue.only-results, bbolt reads only its keys and leases.
func (c *trial) stateIn(t *testing.T, snapshot string, revision int64, booted map[[sha256.Size]byte]state) state {
	if *noBoot {
		stored := contentOf(t, snapshot)
		return state{revision: revision, keys: stored.keys, leases: fmt.Sprint(stored.leases), auth: unreadAuth}
	}
	sum := sha256.Sum256(must(os.ReadFile(snapshot))(t))
	if _, known := booted[sum]; !known {
		booted[sum] = boot(t, c.etcd, snapshot)
	}
	return booted[sum]
}

// compare returns what is untrue about a report, or "".
func (c *trial) compare(t *testing.T, r rescue.Report, got state) string {
	switch r.Result {
	case rescue.Complete:
		return got.difference(c.truth)
	case rescue.Earlier:
		untrue := "the twin never had this revision"
		for _, m := range c.moments {
			if m.revision == got.revision {
				untrue = got.difference(m.state)
				if untrue == "" {
					break
				}
			}
		}
		return untrue
	}
	for key, want := range c.truth.keys {
		pages := c.tree.records[want.ModRevision]
		isLost := slices.ContainsFunc(pages, func(id int) bool { return !bytes.Equal(c.page(c.db, id), c.page(c.original(), id)) })
		if len(pages) > 0 && !isLost && !bytes.Equal(got.keys[key].GetValue(), want.Value) && !c.isListedRival(t, r, got.keys[key], want) {
			return fmt.Sprintf("%s is on an intact page at revision %d, but the result has revision %d", key, want.ModRevision, got.keys[key].GetModRevision())
		}
	}
	return ""
}

// isListedRival reports whether a key has a record from a page of the other cluster that is not older than the true one,
// and the report doubts that key.
//
// Pages do not name their cluster. If the WAL does not have the entry of that revision, the same files would result if
// this record were the true one and its rival the foreign one. So the report can only list the key.
func (c *trial) isListedRival(t *testing.T, r rescue.Report, got, want *mvccpb.KeyValue) bool {
	isRival := got.GetModRevision() >= want.ModRevision && bytes.Contains(c.other.disks[0].db, must(proto.Marshal(got))(t))
	return isRival && slices.Contains(r.Losses, rescue.Loss{Key: string(want.Key), Kind: rescue.Doubtful})
}

// boot restores a snapshot with upstream's etcdutl, and returns what upstream's etcd serves.
func boot(t *testing.T, program, snapshot string) state {
	dir, client, peer := t.TempDir(), porttest.Reserve(t), "http://"+porttest.Reserve(t)
	flags := []string{"--data-dir", filepath.Join(dir, "data"), "--initial-cluster", "default=" + peer, "--initial-advertise-peer-urls", peer}
	etcdutlRestore(t, snapshot, flags...)
	p := startEtcd(t, program, dir, client, peer, append(flags, singleTimers...))
	defer p.Kill()
	return stateOf(t.Context(), t, connect(t, p, client, "root"), nil)
}

func isListening(ctx context.Context, address string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	return err == nil && conn.Close() == nil
}
