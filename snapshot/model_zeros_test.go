package snapshot

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// This file has the part of the model that knows which zeros a client has written, and which a disk.

func TestModelOfZeros(t *testing.T) {
	need.FirstTier(t)
	t.Parallel()
	runSeeds(t, simulateZeros, firstTierSeeds)
}

// TestLongModelOfZeros accepts the flags of TestModel.
func TestLongModelOfZeros(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	runSeeds(t, simulateZeros, secondTierSeeds)
}

// storedValue is one revision of a key.
type storedValue struct {
	key                                 int
	created, revision                   int64
	isOwn, isDamaged, isReplaced, isOld bool // isOld: the last backup proves that it had no zeros
}

type zeroSimulation struct {
	*simulation
	values []*storedValue
	isMany bool               // more keys have zeros of their own than a manifest lists
	intact map[string][]int64 // the revisions without damage, by cluster and name of the backup
	last   *repository.Manifest
}

const plainKeys = 4 // the oldest ones

func simulateZeros(t *testing.T, seed uint64) {
	s := &zeroSimulation{simulation: newSimulation(t, seed), intact: map[string][]int64{}}
	s.ordinary, s.isMany = false, s.oneIn(2)
	for key := range plainKeys {
		s.put(key, false)
	}
	for key := 0; s.isMany && key < 3*maxListed; key++ {
		s.put(plainKeys+key, true)
	}
	s.saveAndJudge(true)
	steps := []func(){
		func() { s.put(s.IntN(plainKeys), false) },
		func() { s.put(s.IntN(plainKeys), true) },
		func() {
			for range 130 {
				s.put(plainKeys, true)
			}
		},
		s.damage, s.damage, s.compact, s.rejoin, s.restoreDamage, s.pruneAndFindIntact, s.pruneAndFindIntact,
		func() { s.saveAndJudge(true) }, func() { s.saveAndJudge(true) }, func() { s.saveAndJudge(false) },
	}
	for range 10 + s.IntN(20) {
		time.Sleep([]time.Duration{time.Hour, time.Hour, 2 * month}[s.IntN(3)])
		steps[s.IntN(len(steps))]()
	}
}

func (s *zeroSimulation) put(key int, isOwn bool) {
	s.add(s.now.next())
	next := &storedValue{key: key, created: s.now.revision, revision: s.now.revision, isOwn: isOwn}
	for _, v := range s.values {
		if v.key == key {
			v.isReplaced, next.created = true, v.created
		}
	}
	s.values = append(s.values, next)
}

func (s *zeroSimulation) compact() {
	s.values = slices.DeleteFunc(s.values, func(v *storedValue) bool { return v.isReplaced })
	s.note("compacted")
}

func (s *zeroSimulation) damage() {
	key := s.IntN(plainKeys)
	for _, v := range s.values {
		if v.key == key && v.isOld && !v.isReplaced {
			v.isDamaged = true
			s.note("zeroed revision %d", v.revision)
		}
	}
}

func (s *zeroSimulation) rejoin() {
	for _, v := range s.values {
		v.isDamaged = false
	}
	s.note("rejoined")
}

// restoreDamage restores a new backup, with the same cluster ID or as its successor.
func (s *zeroSimulation) restoreDamage() {
	s.saveAndJudge(true)
	s.restoreWithBump(s.now)
	s.compact()
	if s.oneIn(2) {
		s.claims = append(s.claims, timeline.Claim{ClusterID: s.cluster, Since: time.Now(), Restored: s.last.CreatedAt})
		s.cluster = fmt.Sprintf("%016x", 0xc+len(s.claims))
		s.note("continued as cluster %s", s.cluster)
	}
	s.saveAndJudge(true)
}

// saveAndJudge checks that a save reports each live value with damage, and no other. If its member stops after the snapshot, it
// may also report the damage of a replaced value.
func (s *zeroSimulation) saveAndJudge(answers bool) {
	var scan mvccdb.OriginScan
	for _, v := range s.values {
		if v.isOwn || v.isDamaged {
			r := mvccdb.Record{Key: []byte(strconv.Itoa(v.key)), Value: make([]byte, 512), CreateRevision: v.created}
			r.Rev.Main = v.revision
			scan.Watch(&mvccdb.Batch{Records: []mvccdb.Record{r}})
		}
	}
	s.zeroed = scan.Oldest(s.now.revision).Zeroed
	for i, z := range s.zeroed.Values {
		s.zeroed.Values[i].IsReplaced = answers && slices.ContainsFunc(s.values, func(v *storedValue) bool { return v.revision == z.Revision && v.isReplaced })
	}
	s.last = s.save(s.repo, SaveOptions{}, true)
	s.note("the member answers: %t; destroyed: %+v", answers, s.last.Zeros.Destroyed)
	name := s.cluster + "/" + s.last.Name
	for _, v := range s.values {
		isReported := slices.ContainsFunc(s.last.Zeros.Destroyed, func(d timeline.DestroyedValue) bool { return d.Revision == v.revision && d.IsOpen() })
		if isReported != (v.isDamaged && !v.isReplaced) && (answers || !v.isDamaged || !v.isReplaced) {
			s.fail("%+v is reported: %t", *v, isReported)
		}
		keyHasZeros := slices.ContainsFunc(s.values, func(other *storedValue) bool { return other.key == v.key && (other.isOwn || other.isDamaged) })
		v.isOld = !v.isOwn && !v.isDamaged && (!s.isMany || !keyHasZeros)
		if !v.isDamaged {
			s.intact[name] = append(s.intact[name], v.revision)
		}
	}
}

// pruneAndFindIntact checks that the backup that the advice names has the value, and outlasts a prune.
func (s *zeroSimulation) pruneAndFindIntact() {
	s.saveAndJudge(true)
	_, err := retention.Prune(s.Context(), s.repo, retention.PruneOptions{Last: 1, Force: true, Now: time.Now})
	s.must(err)
	s.note("pruned")
	for _, v := range s.last.Zeros.Destroyed {
		name := cmp.Or(v.IntactCluster, s.cluster) + "/" + v.IntactIn
		_, err := s.repo.Stat(s.Context(), name+repository.ManifestSuffix)
		if v.IsOpen() && (err != nil || !slices.Contains(s.intact[name], v.Revision)) {
			s.fail("revision %d is not intact in %s: %v", v.Revision, name, err)
		}
	}
}

// Earlier releases wrote only "own" and "complete", and still read them.
func TestTheListOfValuesWithZerosKeepsItsMeaning(t *testing.T) {
	t.Parallel()
	for _, isComplete := range []bool{true, false} {
		s := &Saved{Manifest: &repository.Manifest{Revision: 20}, zeroed: &mvccdb.ZeroedValues{Values: []mvccdb.ZeroedValue{
			{Key: []byte("own"), CreateRevision: 2, Revision: 5},
			{Key: []byte("damaged"), CreateRevision: 5, Revision: 6},
			{Key: []byte("later"), CreateRevision: 7, Revision: 11},
		}}}
		s.judgeZeros(&repository.Manifest{Name: "old", Revision: 10, Zeros: &repository.Zeros{Own: []int64{5}, Complete: isComplete}})
		own, destroyed := []int64{5, 6, 11}, []timeline.DestroyedValue(nil)
		if isComplete {
			own, destroyed = []int64{5, 11}, []timeline.DestroyedValue{{Revision: 6, IntactIn: "old"}}
		}
		if z := s.Manifest.Zeros; !z.Complete || !slices.Equal(z.Own, own) || !slices.Equal(z.Destroyed, destroyed) {
			t.Errorf("after a list with complete %t: got %+v", isComplete, z)
		}
	}
}
