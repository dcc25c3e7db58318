package node_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// A step is what the invariants judge.
type step struct {
	before, after scan
	outcomes      []outcome
}

// The ledger has what the invariants remember from earlier steps.
type ledger struct {
	// excused has each machine that started etcd, paired with those that it could not see, or was forced to ignore.
	excused map[machinePair]bool
	// interrupted has the machines whose last command has ended between its steps. Stop and start leave no job.
	interrupted map[*machine]bool
	firstSeen   map[string]int // the step, by cluster ID
	origins     map[*machine]origin
	generations []*generation
	apiStarts   *apiStarts
}

type machinePair struct{ starter, other *machine }

// An origin is the last moment at which a machine had no job to finish. A command that finishes a job is measured
// from there.
type origin struct {
	step int
	data *generation // nil if it has never served
}

// A generation is one member folder that has served clients.
type generation struct {
	machine *machine
	folder  os.FileInfo
	key     string // the last write of the oracle that it has returned
}

// apiStarts collects the API servers that have started beside a second cluster during one step.
type apiStarts struct {
	looking sync.WaitGroup
	mu      sync.Mutex
	began   time.Time
	beside  []machinePair
}

func newLedger() ledger {
	return ledger{
		excused: map[machinePair]bool{}, interrupted: map[*machine]bool{}, firstSeen: map[string]int{},
		origins: map[*machine]origin{}, apiStarts: &apiStarts{},
	}
}

func (l *ledger) beginStep() {
	l.apiStarts.mu.Lock()
	defer l.apiStarts.mu.Unlock()
	l.apiStarts.began = time.Now()
	l.apiStarts.beside = nil
}

func (o *operator) violated(format string, args ...any) {
	o.t.Helper()
	text := fmt.Sprintf(format, args...)
	o.trace.add("      ! %s", text)
	o.t.Errorf("VIOLATED in step %d of seed %d: %s", o.step, o.seed, text)
}

func (o *operator) checkStep(s step) {
	o.noteCommands(s)
	o.checkOneCluster(s.after)
	o.checkAPIStarts(s.after)
	o.checkHealthSeesSplit(s.after)
	for _, result := range s.outcomes {
		if result.code == 0 && result.startsEtcd() {
			o.checkDone(s, result)
		}
	}
	o.checkRejoinKeepsQuorum(s)
	o.checkOldData()
	o.noteScan(s.after)
}

// noteCommands records the exceptions from the rule of one cluster.
func (o *operator) noteCommands(s step) {
	l := &o.ledger
	for _, result := range s.outcomes {
		if result.isJob() && result.code == 0 { // it has stopped the etcd that was excused
			l.forgetExcuses(result.on)
		}
	}
	for _, result := range s.outcomes {
		if !result.hasBegun {
			continue
		}
		const refused = 5
		l.interrupted[result.on] = result.code != 0 && result.code != refused
		for _, other := range o.all {
			// A machine that --lost names is off, so it needs no rule of its own.
			isUnseen := strings.Contains(result.line, "--force") || s.wasDown(other)
			if result.startsEtcd() && isUnseen {
				l.excused[machinePair{result.on, other}] = true
			}
		}
	}
}

func (l *ledger) forgetExcuses(m *machine) {
	maps.DeleteFunc(l.excused, func(p machinePair, _ bool) bool { return p.starter == m || p.other == m })
}

// wasDown reports whether the etcd of a machine was down without "node stop" at some time during the step. An etcd
// that a command is just starting is not down.
func (s step) wasDown(m *machine) bool {
	before, after := s.before.of(m), s.after.of(m)
	hasBooted := slices.ContainsFunc(s.outcomes, func(r outcome) bool { return r.on == m && r.hasBooted })
	return before.isDown() || after.crashes > before.crashes || (hasBooted && after.wantsEtcd)
}

// isExcused reports whether an exception explains why both groups of machines run.
func (l *ledger) isExcused(one, other []*machine) bool {
	for _, a := range one {
		for _, b := range other {
			if l.excused[machinePair{a, b}] || l.excused[machinePair{b, a}] {
				return true
			}
		}
	}
	return false
}

// checkOneCluster is stricter than it must be: an unfinished command explains a second cluster only if its own machine
// is in one of the two.
func (o *operator) checkOneCluster(s scan) {
	isUnfinished := func(m *machine) bool { return s.of(m).hasJob || o.ledger.interrupted[m] }
	for i, a := range s.clusters {
		for _, b := range s.clusters[:i] {
			mayBeSplit := slices.ContainsFunc(slices.Concat(a.machines, b.machines), isUnfinished) || o.ledger.isExcused(a.machines, b.machines)
			if !mayBeSplit {
				o.violated("two clusters take writes: %s, and %s", namesOfMachines(b.machines), namesOfMachines(a.machines))
			}
		}
	}
}

// watchAPIStart looks for a second cluster at the moment at which a command has started an API server.
//
// A cluster that has appeared during this step counts only if it has an API server, too. Otherwise, it may have
// started after this command looked, and its own command may be about to stop it.
func (o *operator) watchAPIStart(m *machine) {
	starts := o.ledger.apiStarts
	starts.looking.Go(func() {
		starts.mu.Lock()
		defer starts.mu.Unlock()
		s := o.oracle.lookAtAll()
		own := s.of(m)
		for _, other := range s.sights {
			isSecond := own.answers() && other.cluster != own.cluster && s.mayTakeWrites(other.machine)
			isEstablished := other.runsAPIServer || other.startedAt.Before(starts.began)
			if isSecond && isEstablished && o.oracle.put(other.machine, "beside/"+m.name) == nil {
				starts.beside = append(starts.beside, machinePair{m, other.machine})
				return
			}
		}
	})
}

func (o *operator) checkAPIStarts(s scan) {
	o.ledger.apiStarts.looking.Wait()
	sideOf := func(m *machine) []*machine {
		return s.machines(func(one sight) bool { return one.machine == m || (one.answers() && one.cluster == s.of(m).cluster) })
	}
	for _, pair := range o.ledger.apiStarts.beside {
		if !o.ledger.isExcused(sideOf(pair.starter), sideOf(pair.other)) {
			o.violated("an API server was started beside a second cluster: on %s, while %s took writes", pair.starter.name, pair.other.name)
		}
	}
}

// checkHealthSeesSplit has no exceptions, because all machines that are on reach each other.
func (o *operator) checkHealthSeesSplit(s scan) {
	if len(s.clusters) < 2 {
		return
	}
	for _, m := range s.machines(func(one sight) bool { return s.takesWrites(one.machine) }) {
		if o.execute(order{on: m, line: "health"}).code == 0 {
			o.violated("health passes although two clusters take writes: on %s", m.name)
		}
	}
}

// checkAtExit checks what a command has done on its own machine, before anything else can finish the work.
func (o *operator) checkAtExit(r outcome) {
	if r.verb() == "" || r.code != 0 {
		return
	}
	m := r.on
	now := o.oracle.look(m)
	if r.verb() == "stop" {
		if now.runsEtcd || now.runsAPIServer {
			o.violated("stop exits 0, but etcd or the API server runs: on %s", m.name)
		}
		if !m.isHeldStopped() || m.has(apiManifest) {
			o.violated("stop exits 0, but would not hold across a reboot: on %s", m.name)
		}
		if strings.Contains(r.line, "--abandon") && now.hasJob {
			o.violated("stop --abandon exits 0, but the job is left: on %s", m.name)
		}
		return
	}
	if !now.answers() {
		o.violated("%s exits 0, but etcd does not answer: on %s", r.verb(), m.name)
	}
	isAPIServerOnItsWay := r.admitsNoQuorum() && m.has(apiManifest) // nobody waits for one that cannot become ready
	if hasStarted := now.runsAPIServer || isAPIServerOnItsWay; m.hasAPIServer() && !hasStarted {
		o.violated("%s exits 0, but the API server does not run: on %s", r.verb(), m.name)
	}
	if now.hasJob {
		o.violated("%s exits 0, but a job is unfinished: on %s", r.verb(), m.name)
	}
}

func (r outcome) admitsNoQuorum() bool {
	return r.isStart() && strings.Contains(r.stdout, "no quorum")
}

// checkDone checks the effect of a start, restore or rejoin on its cluster.
func (o *operator) checkDone(s step, r outcome) {
	m, now, from := r.on, s.after.of(r.on), o.ledger.origins[r.on]
	mayBeStopped := slices.ContainsFunc(s.outcomes, func(other outcome) bool {
		return other.on != m && (other.verb() == "stop" || other.verb() == "restart" || other.verb() == "restore" || other.code != 0) && other.hasBegun
	})
	isLearner := r.isStart() && now.answers() && !now.isVoter()
	if mustServe := !mayBeStopped && !r.admitsNoQuorum() && !isLearner; mustServe && !s.after.takesWrites(m) {
		o.violated("%s exits 0, but the member takes no writes: on %s", r.verb(), m.name)
	}
	if r.isJob() && from.data != nil && from.data == o.ledger.generationOf(m) {
		o.violated("%s exits 0, but has not replaced the data: on %s", r.verb(), m.name)
	}
	switch r.verb() {
	case "rejoin":
		if !now.isVoter() || now.voters() < 2 {
			o.violated("rejoin exits 0, but the member is not a voter beside others: on %s", m.name)
		}
	case "restore":
		if since, isKnown := o.ledger.firstSeen[now.cluster]; isKnown && since <= from.step {
			o.violated("restore exits 0, but has made no new cluster: on %s", m.name)
		}
		if s.after.takesWrites(m) {
			o.checkRestoredKeys(r, from)
		}
	}
}

func (o *operator) checkRestoredKeys(r outcome, from origin) {
	var keys []string
	etcdtest.Until(o.t, "a read of the restored keys", func(context.Context) bool {
		var err error
		keys, err = o.oracle.keys(r.on, "")
		return err == nil
	})
	if !slices.Contains(keys, "state") {
		o.violated("restore exits 0, but the keys of the source are missing: on %s", r.on.name)
	}
	isFromBefore := func(key string) bool {
		return strings.HasPrefix(key, probePrefix) && key < fmt.Sprintf("%s%03d", probePrefix, from.step+1)
	}
	if strings.Contains(r.line, o.backup) && slices.ContainsFunc(keys, isFromBefore) {
		o.violated("restore exits 0, but keys from after the backup are left: on %s", r.on.name)
	}
	isOwnData := slices.Contains(strings.Fields(r.line), ownData)
	if isOwnData && r.source != nil && !slices.Contains(keys, r.source.key) {
		o.violated("restore exits 0, but has lost a write of its source: %s on %s", r.source.key, r.on.name)
	}
}

// checkRejoinKeepsQuorum applies to steps in which nothing but a rejoin stops an etcd. In a split, a rejoin may end
// the cluster that it leaves.
func (o *operator) checkRejoinKeepsQuorum(s step) {
	hasRejoin := false
	for _, r := range s.outcomes {
		hasRejoin = hasRejoin || r.verb() == "rejoin"
		if r.hasBegun && (r.verb() == "stop" || r.verb() == "restart" || r.verb() == "restore") {
			return
		}
	}
	if !hasRejoin || len(s.before.clusters) == 0 {
		return
	}
	for _, before := range s.before.clusters {
		if slices.ContainsFunc(s.after.clusters, func(after writable) bool { return after.id == before.id }) {
			return
		}
	}
	o.violated("a rejoin has cost a cluster its quorum: %s", s.before.clusters[0].id)
}

// checkOldData finds each member folder that has ever served, under any name, with its last write in it.
func (o *operator) checkOldData() {
	for _, g := range o.ledger.generations {
		folders := g.machine.glob(ownData + "/*")
		i := slices.IndexFunc(folders, g.isAt)
		if i < 0 || !holdsKey(folders[i], g.key) {
			o.violated("old data is gone: the member directory with %s on %s", g.key, g.machine.name)
		}
	}
}

func (g *generation) isAt(path string) bool {
	info, err := os.Stat(path)
	return err == nil && os.SameFile(info, g.folder)
}

// holdsKey reports whether a member folder has a database and a WAL, and the key in one of them.
func holdsKey(folder, key string) bool {
	const used = 1 << 18 // the rest of a WAL is allocated in advance
	segments, _ := filepath.Glob(folder + "/wal/*.wal")
	found := false
	for _, name := range append(segments, folder+"/snap/db") {
		f, err := os.Open(name)
		if err != nil {
			return false
		}
		content, _ := io.ReadAll(io.LimitReader(f, used))
		_ = f.Close()
		found = found || bytes.Contains(content, []byte(key))
	}
	return found && segments != nil
}

// generationOf returns the member folder that is in place, or nil if that has never served.
func (l *ledger) generationOf(m *machine) *generation {
	if i := slices.IndexFunc(l.generations, func(g *generation) bool { return g.isAt(m.root + ownData + "/member") }); i >= 0 {
		return l.generations[i]
	}
	return nil
}

func (o *operator) noteScan(s scan) {
	l := &o.ledger
	for _, c := range s.clusters {
		for _, m := range c.machines {
			if l.generationOf(m) == nil {
				l.generations = append(l.generations, o.newGeneration(m))
			}
			l.generationOf(m).key = c.key
		}
	}
	for _, one := range s.sights {
		m := one.machine
		if _, isKnown := l.firstSeen[one.cluster]; one.answers() && !isKnown {
			l.firstSeen[one.cluster] = o.step
		}
		if !one.wantsEtcd {
			l.forgetExcuses(m)
		}
		if !one.hasJob || s.isInService(m) {
			l.origins[m] = origin{step: o.step, data: l.generationOf(m)}
		}
	}
}

func (o *operator) newGeneration(m *machine) *generation {
	folder, err := os.Open(m.root + ownData + "/member")
	must(o.t, err)
	o.t.Cleanup(func() { _ = folder.Close() }) // while it is open, no other folder can get its inode
	info, err := folder.Stat()
	must(o.t, err)
	return &generation{machine: m, folder: info}
}
