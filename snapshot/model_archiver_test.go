package snapshot

import (
	"errors"
	"strconv"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// archiverRun is one run of the archiver. The timeline says where it continues, and plan.Next says what it does. Only the
// answers of the cluster are simulated.
type archiverRun struct {
	*simulation
	machine   plan.State
	base      *repository.Manifest // the latest one
	compacted bool                 // the cluster no longer has the end of the log
	apart     string               // the lineage that the cluster has left
}

func (r *archiverRun) observe(o plan.Observation) (next plan.Action) {
	r.machine, next = plan.Next(r.machine, o)
	return next
}

// archive runs the archiver until the log is complete, and no base is due.
func (s *simulation) archive() {
	r := &archiverRun{simulation: s, machine: plan.New(plan.Settings{MaxBacklog: 12, BaseEvery: 12 * time.Hour}), compacted: s.oneIn(8)}
	r.observe(plan.LockHeld{})
	if err := r.findEnd(); err != nil {
		s.note("the archiver cannot start: %v", err)
		return
	}
	r.follow()
	r.checkRestorable()
	if next := r.observe(r.tick()); next.Do == plan.SaveBeside {
		r.saveBase(next, s.log.lineage)
		r.observeLatest()
		r.follow()
	}
}

// findEnd sets the end of the log from the repository.
func (r *archiverRun) findEnd() error {
	l, err := repository.ReadListing(r.Context(), r.repo, r.cluster)
	r.must(err)
	log := &changelog.Log{Repository: r.repo, ClusterID: r.cluster}
	ends := map[timeline.Joint]*logEnd{}
	r.base = l.LatestBase(r.Context())
	if r.base != nil {
		log.Lineage, ends[timeline.AfterBase] = r.base.Lineage, &logEnd{state: r.backups[r.base.Name], lineage: r.base.Lineage}
	}
	m, err := log.NewestIn(r.Context(), l.Logs[r.cluster], r.now.revision)
	if err != nil {
		return err
	}
	if m != nil {
		ends[timeline.AfterSegment] = &logEnd{r.segments[m.StoredSHA256], m.Lineage, m.StoredSHA256}
	}
	if idle := changelog.ResumableIdle(r.Context(), r.repo, r.cluster); idle != nil {
		id, err := strconv.Atoi(idle.LastTransaction)
		r.must(err)
		ends[timeline.AfterIdle] = &logEnd{r.states[id], idle.Lineage, idle.Previous}
	}
	at := timeline.JointOf(r.latest(), ends[timeline.AfterSegment].tip(), ends[timeline.AfterIdle].tip())
	r.log = ends[at]
	r.observe(plan.EndFound{At: at, Behind: r.behind(), WasArchived: r.base != nil && r.base.IsFromArchiver()})
	if r.log != nil {
		r.observeLatest()
	}
	return nil
}

func (e *logEnd) tip() *timeline.Tip {
	if e == nil {
		return nil
	}
	return &timeline.Tip{Lineage: e.lineage, Revision: e.revision}
}

func (r *archiverRun) latest() *timeline.Backup {
	if r.base == nil {
		return nil
	}
	return (&repository.Backup{Manifest: *r.base}).Facts()
}

func (r *archiverRun) observeLatest() {
	r.observe(plan.LatestRead{Backup: r.latest(), End: *r.log.tip()})
}

func (r *archiverRun) behind() int64 {
	if r.log == nil {
		return 0
	}
	return r.now.revision - r.log.revision
}

func (r *archiverRun) tick() plan.Tick {
	if r.base == nil || r.base.Lineage != r.log.lineage {
		return plan.Tick{}
	}
	return plan.Tick{HasBase: true, Age: time.Since(r.base.CreatedAt)}
}

// follow carries out actions until a watch has reached the present revision.
func (r *archiverRun) follow() {
	for range 5 {
		switch next := r.observe(plan.Connected{Behind: r.behind()}); {
		case next.Do == plan.BeginLog:
			r.saveBase(next, "")
			r.beginLog()
		case !r.now.resumes(r.log.state):
			r.apart = r.log.lineage
			r.observe(plan.Found{Reason: plan.OtherHistory})
		case next.Do == plan.CatchUp:
			r.catchUp(next)
		case r.compacted:
			r.observe(plan.Found{Reason: plan.Compacted})
		case next.Do == plan.Watch:
			r.observe(plan.Watching{})
			r.storeChanges()
			r.storeIdle()
			return
		}
	}
	r.fail("the archiver never watches the cluster: %+v", r.machine)
}

// saveBase saves a base. proven is the lineage that the cluster is known to continue, or "".
func (r *archiverRun) saveBase(task plan.Action, proven string) {
	r.observe(plan.BaseStarted{})
	opts := SaveOptions{
		Base: changelog.LaterBase, Required: r.machine.Need.Requires(task.Do),
		Continues: func(string) string { return proven }, Apart: func() string { return r.apart },
	}
	if task.Do == plan.BeginLog && !r.machine.Need.Has(plan.Gap) {
		opts.Base = changelog.FirstBase
	}
	r.skew = 0 // the archiver follows the clock of the store
	r.base = r.save(r.repo, opts, true)
	r.observe(plan.BaseSaved{For: task.Do, Name: r.base.Name, Revision: r.base.Revision})
}

func (r *archiverRun) beginLog() {
	r.log, r.compacted = &logEnd{state: r.now, lineage: r.base.Lineage}, false
	r.observe(plan.LogBegun{Revision: r.base.Revision})
	r.write()
}

func (r *archiverRun) catchUp(task plan.Action) {
	proven := r.log.lineage
	if r.compacted {
		proven = ""
	}
	r.saveBase(task, proven)
	if r.base.Lineage != proven {
		r.observe(plan.GapPassed{})
		r.beginLog()
		return
	}
	r.storeChanges()
	r.observe(plan.CaughtUp{})
}

func (r *archiverRun) storeChanges() {
	for r.log.revision < r.now.revision {
		r.storeSegment(min(r.now.revision, r.log.revision+1+r.Int64N(5)))
		r.segments[r.log.previous] = r.log.state
	}
	r.lastOf[r.log.lineage] = r.now
}

func (r *archiverRun) storeIdle() {
	time.Sleep(2 * time.Second)
	mark := func(at time.Time) changelog.Mark { return changelog.Mark{Revision: r.now.revision, From: at, To: at} }
	r.must(changelog.Idle{
		ClusterID: r.cluster, Lineage: r.log.lineage, Since: mark(r.now.at), Until: mark(time.Now()),
		Lock: r.log.lineage, LastTransaction: strconv.Itoa(r.now.id), Previous: r.log.previous, Timing: r.timings[r.log.previous],
	}.Store(r.Context(), r.repo))
	r.note("archived lineage %.4s up to revision %d", r.log.lineage, r.now.revision)
}

// checkRestorable observes whether the log leads from the latest backup to its end.
func (r *archiverRun) checkRestorable() {
	b, _, err := repository.Choose(r.Context(), r.repo, repository.Choice{Cluster: r.cluster, Name: "latest"})
	if err == nil && b.Lineage != r.log.lineage {
		r.observe(plan.Found{Reason: plan.OtherLineage})
		return
	}
	if err == nil {
		_, err = repository.TrustedLog(r.repo, r.cluster, b.Lineage).CheckAfter(r.Context(), b.Revision, r.log.revision)
	}
	if changelog.IsDamage(err) || errors.Is(err, changelog.ErrGap) || errors.Is(err, repository.ErrNoBackup) {
		r.observe(plan.Found{Reason: plan.Gap})
	}
}
