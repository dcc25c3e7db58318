package rescue_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// accident is a kind of accident.
type accident struct {
	name   string
	films  []string // it happens to one of these
	happen func(*scene)
}

// accidentsOf returns the accidents that can happen to a series.
func accidentsOf(s series) []accident {
	var (
		usual       = []string{purged, purged, restored, bumped}
		anyRestored = []string{restored, bumped}
	)
	all := []accident{
		{"backup copied over the database, etcd started", []string{purged, restored}, started(copyBackupOver)},
		{"snap deleted after a restore, etcd started", anyRestored, started(deleteSnapFolder)},
		{"slow copy of the directory", usual, mix(copyDirectory)},
		{"slow copy of the disk, etcd started", usual, started(mix(copyImage))},
		{"dropped blocks", usual, mix(dropBlocks)},
		{"lost pages: leaf, whole WAL", anyRestored, losePages(oneLeaf)},
		{"lost pages: branch, purged WAL", []string{purged}, losePages(oneBranch)},
		{"members have diverged", []string{diverged}, diverge},
		{"database deleted, etcd started", usual, started(deleteDatabase)},
		{"restore: database lost, the restored backup", anyRestored, beside(deleteDatabase, restoredBackup)},
		{"database older than the WAL", usual, sometimesStarted(olderDatabase)},
		{"snap files deleted", usual, sometimesStarted(deleteSnapFiles)},
		{"undamaged", []string{purged}, undamaged},
		{"wal deleted", usual, deleteWALFolder},

		{"restore: leaf lost, the undone backup", anyRestored, beside(losePages(oneLeaf), undoneBackup)},
		{"slow copy of the directory, etcd started", usual, started(mix(copyDirectory))},
		{"slow copy of the disk", usual, mix(copyImage)},
		{"lost pages: branch, whole WAL", anyRestored, losePages(oneBranch)},
		{"lost pages: 64 KiB, purged WAL", []string{purged}, losePages(oneExtent)},
		{"a leaf is the root of the keys", usual, replaceRoot},
		{"snap deleted, etcd started", []string{purged}, started(deleteSnapFolder)},
		{"wal deleted, etcd started", usual, started(deleteWALFolder)},
		{"WAL older than the database", usual, sometimesStarted(olderWAL)},
		{"restore: undamaged", anyRestored, undamaged},
		{"force-new-cluster: undamaged", []string{forced}, withOldMembers(undamaged)},
		{"kill in a defragmentation", usual, killDefragmentation},
		{"undamaged, once ahead of its WAL", []string{onceAhead}, undamaged},

		{"slow copy of the directory", usual, mix(copyDirectory)},
		{"dropped blocks, etcd started", usual, started(mix(dropBlocks))},
		{"lost pages: leaf, purged WAL", []string{purged}, losePages(oneLeaf)},
		{"lost pages: 64 KiB, whole WAL", anyRestored, losePages(oneExtent)},
		{"restore: database lost, the wrong backup", anyRestored, beside(deleteDatabase, olderBackup, undoneBackup)},
		{"force-new-cluster: leaf lost", []string{forced}, withOldMembers(losePages(oneLeaf))},
		{"database deleted", usual, deleteDatabase},
		{"snap deleted", usual, deleteSnapFolder},
		{"a WAL file deleted", usual, deleteWALFile},
		{"backup copied over the database", []string{purged, restored}, copyBackupOver},
		{"undamaged and quiet", []string{purged, restored, bumped, forced}, beQuiet},
	}
	if s[purged].members == 1 {
		all = append(all, accident{"full disk at the end of a WAL file", []string{purged}, fillDisk})
	} else {
		all = append(all, accident{"lost pages: another leaf in each member", []string{purged}, loseDifferentLeaves})
	}
	for i := range all {
		all[i].films = slices.DeleteFunc(slices.Clone(all[i].films), func(name string) bool { return s[name] == nil })
	}
	return slices.DeleteFunc(all, func(a accident) bool { return len(a.films) == 0 })
}

// scene is one accident: the sources that it leaves, and what the rescue must make of them.
type scene struct {
	*film
	series series
	t      *testing.T
	random *rand.Rand

	at       int   // the number of the frame, unless moment is a still
	moment   frame // the last one before the accident
	sequence []int // the members in the order in which they are given
	dirs     []image
	further  []further
	mixtures map[int]mixture // by member, if the files have blocks of different times
	starts   bool            // etcd starts with each damaged directory

	want        rescue.Result // the worst right result, from the directories of all members
	isUndamaged bool
	isTrue      bool // each database and its WAL lead to the true state, so the judge must not refute them
	hasWholeWAL bool // so a backup that it reaches makes the result complete
	hasAllKeys  bool // the directories of all members together show each key
	mayLoseEnd  bool // the last writes may have vanished without a trace
	// hasTrueLeaves means that each leaf is from this cluster and from before the accident. If its neighbors lack a
	// record, a compaction has removed it.
	hasTrueLeaves bool

	isFullDisk  bool
	hasDiverged bool
}

// further is a source beside the directories of the members: a backup, or the directory of a former member.
type further struct {
	savedBackup
	dir image
}

func newScene(t *testing.T, s series, a accident, seed int) *scene {
	k := s[purged].kind
	random := rand.New(rand.NewPCG(uint64(seed), uint64(short(k.name)[1])))
	c := &scene{film: s[pick(random, a.films)], series: s, t: t, random: random, want: rescue.Partial}
	c.sequence = random.Perm(c.members)
	c.at = len(c.frames)/3 + random.IntN(len(c.frames)-len(c.frames)/3)
	c.goTo(c.frames[c.at])
	a.happen(c)
	if backups := c.olderBackups(); len(c.further) == 0 && len(backups) > 0 {
		c.further = []further{{savedBackup: pick(random, backups)}}
	}
	if isRealSize := random.IntN(10) == 0; !isRealSize {
		for i, m := range c.dirs {
			c.dirs[i] = m.withShortWAL(t)
		}
	}
	return c
}

func pick[T any](r *rand.Rand, all []T) T { return all[r.IntN(len(all))] }

func (c *scene) goTo(f frame) {
	c.moment = f
	c.dirs = slices.Clone(f.images)
}

// sometimesGoTo selects a still in one of four scenes, if the film has it.
func (c *scene) sometimesGoTo(still string) bool {
	f, exists := c.stills[still]
	if c.random.IntN(4) > 0 || !exists {
		return false
	}
	c.goTo(f)
	return true
}

func (c *scene) olderBackups() []savedBackup { return c.saved[:c.moment.saved] }

func (c *scene) backupNamed(name string) savedBackup {
	return c.saved[slices.IndexFunc(c.saved, func(b savedBackup) bool { return b.Name == name })]
}

// write writes the sources, and returns their paths.
func (c *scene) write(folder string) (dirs, others []string) {
	for _, member := range c.sequence {
		dirs = append(dirs, c.dirs[member].write(c.t, filepath.Join(folder, fmt.Sprint("m", member))))
	}
	for _, f := range c.further {
		path := filepath.Join(folder, f.Name)
		if f.dir != nil {
			f.dir.write(c.t, path)
		} else {
			path += ".db"
			check(c.t, os.WriteFile(path, f.Bytes, 0o600))
		}
		others = append(others, path)
	}
	return dirs, others
}

// strikeAll damages the directory of each member.
func (c *scene) strikeAll(damage func(member int, m image) image) { c.strikeThese(c.sequence, damage) }

// strike damages all members, or only the first one of three. The other two then have everything.
func (c *scene) strike(damage func(member int, m image) image) {
	if c.members == 1 || c.random.IntN(2) == 0 {
		c.strikeAll(damage)
		return
	}
	c.strikeThese(c.sequence[:1], damage)
	if !c.starts {
		c.want = rescue.Complete
	}
}

func (c *scene) strikeThese(members []int, damage func(member int, m image) image) {
	for _, member := range members {
		c.dirs[member] = damage(member, c.dirs[member])
		if c.starts {
			c.dirs[member] = c.afterStart(c.t, member, c.dirs[member])
		}
	}
}

func started(happen func(*scene)) func(*scene) {
	return func(c *scene) {
		c.starts = true
		happen(c)
	}
}

func sometimesStarted(happen func(*scene)) func(*scene) {
	return func(c *scene) {
		c.starts = c.random.IntN(3) == 0
		happen(c)
	}
}

// beside adds one of some backups.
func beside(happen func(*scene), backups ...string) func(*scene) {
	return func(c *scene) {
		happen(c)
		c.further = []further{{savedBackup: c.backupNamed(pick(c.random, backups))}}
	}
}

// withOldMembers adds the directory of a member that --force-new-cluster has removed. Its last entry may have been dropped.
func withOldMembers(happen func(*scene)) func(*scene) {
	return func(c *scene) {
		happen(c)
		dir := c.stills[beforeForce].images[1+c.random.IntN(2)].withShortWAL(c.t)
		c.further = append(c.further, further{savedBackup{Name: "removed-member", MayBeRefused: true}, dir})
	}
}

func undamaged(c *scene) {
	c.sometimesGoTo(young)
	c.stayUndamaged()
}

func (c *scene) stayUndamaged() {
	c.want = rescue.Complete
	c.isUndamaged = true
	c.isTrue = true
	for _, b := range c.olderBackups() {
		c.further = append(c.further, further{savedBackup: b})
	}
}

func beQuiet(c *scene) {
	c.goTo(c.stills[quiet])
	c.stayUndamaged()
	if c.film == c.series[restored] { // without a write or a bump, nothing shows that the undone backup is not a later one of this cluster
		c.further = slices.DeleteFunc(c.further, func(f further) bool { return f.Name == undoneBackup })
	}
}

// killDefragmentation leaves a part of the new database in its temporary file, or the new database in its place.
func killDefragmentation(c *scene) {
	c.goTo(c.stills[beforeDefrag])
	c.stayUndamaged()
	c.strikeThese(c.sequence[:1], func(member int, m image) image {
		after := c.stills[afterDefrag].images[member]
		if c.random.IntN(3) == 0 {
			return after
		}
		db := after[database].bytes()
		return m.withFile(database+".tmp.1234567", db[:c.random.IntN(len(db)/pageSize+1)*pageSize])
	})
}

// fillDisk leaves the same files as the loss of a later segment, so the result need not be complete.
func fillDisk(c *scene) {
	c.goTo(c.stills[fullDisk])
	c.want = rescue.Earlier
	c.isTrue = true
	c.isFullDisk = true
}

// diverge selects the last frame, at which both ledgers end.
func diverge(c *scene) {
	c.goTo(c.frames[len(c.frames)-1])
	c.hasDiverged = true
}

// mix combines the blocks of up to 20 frames.
func mix(combine func(*rand.Rand, []image) image) func(*scene) {
	return func(c *scene) {
		c.mayLoseEnd = true
		c.mixtures = map[int]mixture{}
		c.strikeAll(func(member int, _ image) image {
			var images []image
			var versions []blocks
			for _, each := range c.frames[c.at-1-c.random.IntN(min(19, c.at)) : c.at+1] {
				images = append(images, each.images[member])
				versions = append(versions, each.images[member][database])
			}
			mixed := combine(c.random, images)
			c.mixtures[member] = mixture{mixed[database], versions}
			return mixed
		})
	}
}

// oneLeaf prefers old leaves, because the previous commit or the WAL often replaces a new one.
func oneLeaf(r *rand.Rand, db []byte) []byte {
	leaves := treeOf(db, false).leaves
	return db[pick(r, leaves[:1+r.IntN(len(leaves))])*pageSize:][:pageSize]
}

func oneBranch(r *rand.Rand, db []byte) []byte {
	return db[pick(r, treeOf(db, false).branches)*pageSize:][:pageSize]
}

func oneExtent(r *rand.Rand, db []byte) []byte {
	const size = 64 << 10
	return db[r.IntN(len(db)/size)*size:][:size]
}

// losePages zeroes a part of each database. After a defragmentation, no free page has a copy of it.
func losePages(part func(*rand.Rand, []byte) []byte) func(*scene) {
	return func(c *scene) {
		if f, exists := c.stills[pick(c.random, []string{churned, churned, afterDefrag, afterDefrag, "any frame"})]; exists {
			c.goTo(f)
		}
		c.hasWholeWAL = true
		c.hasTrueLeaves = c.film == c.series[purged]
		c.strikeAll(func(_ int, m image) image {
			db := m[database].bytes()
			clear(part(c.random, db))
			return m.withFile(database, db)
		})
	}
}

// loseDifferentLeaves zeroes leaves that are older than the WAL, and far apart.
func loseDifferentLeaves(c *scene) {
	c.sometimesGoTo(afterDefrag)
	c.hasWholeWAL = true
	c.hasAllKeys = true
	c.strikeAll(func(member int, m image) image {
		db := m[database].bytes()
		leaves := treeOf(db, false).leaves
		share := len(leaves) / 14
		clear(db[pick(c.random, leaves[2*member*share:][:share])*pageSize:][:pageSize])
		return m.withFile(database, db)
	})
}

// replaceRoot leaves a tree that is well-formed and lacks most keys, like a copy during a compaction.
func replaceRoot(c *scene) {
	c.hasWholeWAL = true
	c.sequence = slices.Sorted(slices.Values(c.sequence))
	c.strikeThese(c.sequence[:1], func(_ int, m image) image {
		db := m[database].bytes()
		commits := []*tree{treeOf(db, false), treeOf(db, true)}
		leaf := c.random.IntN(min(len(commits[0].leaves), len(commits[1].leaves)))
		for _, commit := range commits {
			order.PutUint64(db[commit.keysAt:], uint64(commit.leaves[leaf]))
		}
		return m.withFile(database, db)
	})
}

func (c *scene) delete(pattern string) {
	c.strike(func(_ int, m image) image { return m.without(c.t, pattern) })
}

func deleteDatabase(c *scene) {
	if c.sometimesGoTo(young) {
		c.want = rescue.Complete
	}
	c.hasWholeWAL = true
	c.delete("snap/db")
}

// deleteSnapFolder lets etcd apply a whole WAL to an empty database, if it starts.
func deleteSnapFolder(c *scene) {
	if c.sometimesGoTo(young) {
		c.want = rescue.Complete
	}
	c.hasWholeWAL = !c.starts
	c.delete("snap/*")
}

func deleteSnapFiles(c *scene) {
	c.want = rescue.Complete
	c.delete("snap/*.snap")
}

func deleteWALFolder(c *scene) {
	if !c.starts {
		c.want = rescue.Earlier
	}
	c.delete("wal/*")
}

// deleteWALFile deletes the only segment, the last one of two, or an earlier one of many small ones.
func deleteWALFile(c *scene) {
	c.want = rescue.Earlier
	full, hasFirstSegment := c.stills[fullDisk]
	switch n := c.random.IntN(4); {
	case n == 0 && hasFirstSegment:
		c.strike(func(_ int, m image) image { return m.with(c.t, "wal/*", full.images[0]) })
	case n == 1:
		c.starts = c.random.IntN(2) == 0
		c.strike(func(_ int, m image) image {
			return m.without(c.t, "wal/*").withFile(filepath.Join("wal", "0.tmp"), nil)
		})
	default:
		c.strike(func(_ int, m image) image { return withoutSmallSegment(c.t, c.random, m) })
	}
}

func withoutSmallSegment(t *testing.T, r *rand.Rand, m image) image {
	d := disk{db: m[database].bytes()}
	for _, b := range m.without(t, "snap/*") {
		d.wal = append(b.bytes(), make([]byte, pageSize)...)
	}
	k := newDamagedDir(t, nil, r, 0, 0, d)
	for !k.loseSegment() {
		k = newDamagedDir(t, nil, r, 0, 0, d)
	}
	m = m.without(t, "wal/*")
	for i, segment := range k.segments {
		if segment != nil {
			m[filepath.Join("wal", fmt.Sprintf("%016x-%016x.wal", i+1, 0))] = blocksOf(segment)
		}
	}
	return m
}

func olderDatabase(c *scene) {
	c.want = rescue.Complete
	before, files := pick(c.random, c.frames[:c.at]), pick(c.random, []string{"snap/db", "snap/*"})
	c.strike(func(member int, m image) image { return m.with(c.t, files, before.images[member]) })
}

func olderWAL(c *scene) {
	c.mayLoseEnd = true
	if !c.starts {
		c.want = rescue.Earlier
	}
	before := c.frames[c.at-1-c.random.IntN(1+c.random.IntN(c.at))]
	c.strike(func(member int, m image) image { return m.with(c.t, "wal/*", before.images[member]) })
}

func copyBackupOver(c *scene) {
	c.want = rescue.Complete
	c.strike(func(_ int, m image) image { return m.withFile(database, c.backupNamed("recent").Bytes) })
}
