package snapshot

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/need"
)

var (
	seeds     = flag.Int("seeds", 0, "number of repositories that each model generates (default: as many as its tier allows)")
	firstSeed = flag.Int("first-seed", 0, "seed of the first one")
)

// The number of repositories that a model generates without -seeds.
const (
	firstTierSeeds  = 20
	secondTierSeeds = 200
)

// rareSeeds have found faults that the first seeds miss. A new step in the simulation changes what they generate.
var rareSeeds = []int{459, 1218, 1337, 6213, 21592, 23832, 100755, 100837, 104853, 600144, 910010, 1201116}

// TestModel generates repositories, and compares the answers of all commands with each other and with the true history. To see
// one repository again, run it with -first-seed SEED -seeds 1.
func TestModel(t *testing.T) {
	need.FirstTier(t)
	t.Parallel()
	runSeeds(t, simulateSteps, firstTierSeeds)
}

func TestLongModel(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	runSeeds(t, simulateSteps, secondTierSeeds, rareSeeds...)
}

// runSeeds runs a model with count seeds, or as many as -seeds says, and with the rare ones.
func runSeeds(t *testing.T, model func(*testing.T, uint64), count int, rare ...int) {
	sample := slices.Clone(rare)
	for i := range cmp.Or(*seeds, count) {
		sample = append(sample, *firstSeed+i)
	}
	slices.Sort(sample)
	for _, seed := range slices.Compact(sample) {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { model(t, uint64(seed)) })
		})
	}
}

func simulateSteps(t *testing.T, seed uint64) {
	s := newSimulation(t, seed)
	s.months = s.ordinary && seed%2 == 1
	for range 4 + s.IntN(20) {
		s.step()
	}
	s.checkReaders()
	s.prune()
	s.followPruneAdvice()
	if s.ordinary {
		s.checkAlertAfterRestores()
	}
}

var atEnd = repository.Moment{Revision: changelog.End}

// restored is the result of a restore.
type restored struct {
	*state  // nil after an error
	base    *repository.Manifest
	err     error
	said    string // notes and warnings, or the error and its hint
	omitted *repository.Omitted
	instead *restored // after errRolledBack, the restore from another base; nil if no other base leads to the revision
}

// orInstead returns the result for an operator who takes another base if the first one was rolled back.
func (r restored) orInstead() restored { return *cmp.Or(r.instead, &r) }

// breaksPromise reports whether a restore fails that list or a hint has offered. They read no data, so they cannot know that a
// base was rolled back. If another base leads to the revision, the restore from that one counts.
func (r restored) breaksPromise() bool {
	err := r.orInstead().err
	return err != nil && !errors.Is(err, errRolledBack) && !errors.Is(err, errUndetectable)
}

func (r restored) String() string {
	if r.err != nil {
		return r.said
	}
	return fmt.Sprintf("revision %d, state %d: %s", r.revision, r.id, r.said)
}

// restore applies the log to a backup like a restore. It fails unless that gives a true state, or is refused.
func (s *simulation) restore(name string, opts repository.OpenOptions) restored {
	s.Helper()
	o, err := repository.OpenBackup(s.Context(), s.repo, s.cluster, name, opts)
	if err != nil {
		return restored{err: err, said: err.Error() + "\n" + hint.Of(err)}
	}
	defer o.Close()
	r := restored{state: s.backups[o.Name], base: o.Manifest, said: strings.Join(append(o.Notes, o.Warning), "\n"), omitted: o.Omitted(s.Context())}
	if log, ok := o.Changes.(*changelog.Log); ok {
		r.state, err = s.replay(log, r.state, o.Revision)
	} else if o.Source().CheckBase != nil {
		err = s.askWitness(o.Manifest)
	}
	switch {
	case errors.Is(err, errRolledBack):
		return restored{err: err, said: err.Error(), instead: s.restoreFromOtherBase(o, name == "latest")}
	case errors.Is(err, errNeverExisted):
		s.fail("%s with %+v: %v", name, opts.Moment, err)
	case err != nil:
		return restored{err: err, said: err.Error()}
	case o.Revision > 0 && o.Revision < *o.Manifest.CompactRevision && r.back(o.Revision) == nil: // a bump has skipped it
		return restored{err: errCompacted, said: errCompacted.Error()}
	case o.Revision > 0:
		r.state = r.back(o.Revision)
	}
	isTooNew := !opts.Time.IsZero() && !s.skewed && r.state != nil && r.at.After(opts.Time)
	if r.state == nil || isTooNew || (opts.Revision > 0 && !opts.RequiresLog() && r.revision != opts.Revision) {
		s.fail("%s with %+v gives %+v", name, opts.Moment, r.state)
	}
	if s.ordinary && strings.Contains(r.said, "lineage") {
		s.fail("an ordinary restore says: %s", r.said)
	}
	return r
}

var (
	errCompacted    = errors.New("the database has compacted this revision")
	errNeverExisted = errors.New("the restored state has never existed")
	errRolledBack   = errors.New("the base contradicts the change log")
	// errUndetectable is the only wrong restore that the model accepts. The base was taken just before a rollback, and the log
	// continues it with the changes after that rollback. Only the change with the revision of the base could show this, and that
	// is lost. A restore cannot refuse each such base, because a backup must make the log before it unnecessary.
	errUndetectable = errors.New("the base was rolled back, and the segment that shows this is lost")
)

// replay compares the last change of a base with the log, like a restore, and then applies the log.
func (s *simulation) replay(log *changelog.Log, base *state, revision int64) (*state, error) {
	refuses, err := log.Contradicts(s.Context(), s.change(base), base.revision)
	if err != nil {
		return nil, err
	}
	now := base
	err = log.Each(s.Context(), base.revision, revision, func(change *mvccdb.Record) error {
		id, err := strconv.Atoi(string(change.Value))
		switch {
		case err != nil, s.states[id].parent == now:
		case now == base && s.hasLostChange(log.Lineage, base.revision):
			err = errUndetectable
		default:
			err = errNeverExisted
		}
		now = s.states[id]
		return err
	}, func(int64, int64) error { return nil })
	switch {
	case refuses && err == nil:
		s.fail("state %d is refused, although the change log continues it", base.id)
	case refuses:
		return nil, errRolledBack
	}
	return now, err
}

// askWitness compares a backup that a time has selected with the log, like a restore.
func (s *simulation) askWitness(m *repository.Manifest) error {
	log, base := &changelog.Log{Repository: s.repo, ClusterID: s.cluster, Lineage: m.Lineage}, s.backups[m.Name]
	refuses, err := log.Contradicts(s.Context(), s.change(base), base.revision)
	if refuses {
		_, err = s.replay(log, base, base.revision+1)
	}
	return err
}

// restoreFromOtherBase restores the revision after its base was refused because of a rollback. It returns nil only if no backup
// leads there. If the restore has chosen the base itself, its refusal must recommend the other one, and that advice must work.
func (s *simulation) restoreFromOtherBase(o *repository.Opened, wasChosen bool) *restored {
	if s.repo.unreadable != "" { // any command may fail now
		return nil
	}
	log := &changelog.Log{Repository: s.repo, ClusterID: s.cluster, Lineage: o.Manifest.Lineage}
	other := s.trueBase(log, o.Revision)
	if spare := path.Base(o.Older(s.repo.url)); s.backups[spare] != nil {
		// The refusal recommends the spare only if the log leads on from it. Without damage, only a prune can prevent that:
		// it may keep an old backup for its files, but not the log after it.
		_, err := log.CheckAfter(s.Context(), s.backups[spare].revision, o.Revision)
		isPruned := errors.Is(err, changelog.ErrGap) && s.backups[spare].revision < s.prunedUpTo && other == ""
		if err == nil || (!s.hurt && !isPruned) {
			other = spare
		}
	} else if other != "" && wasChosen && o.Changes != nil {
		s.fail("%s was rolled back, and the refusal does not recommend %s", o.Name, other)
	}
	if other == "" {
		return nil
	}
	got := s.restore(other, repository.OpenOptions{Revision: o.Revision})
	if got.err != nil && !errors.Is(got.err, errUndetectable) {
		s.fail("%s was rolled back, and %s says: %v", o.Name, other, got)
	}
	return &got
}

// trueBase returns the name of a good backup from which a log leads to the true state at a revision, or "".
func (s *simulation) trueBase(log *changelog.Log, revision int64) string {
	all, err := repository.List(s.Context(), s.repo, s.cluster)
	s.must(err)
	for _, b := range all {
		if !b.Good() || b.Lineage != log.Lineage || b.Revision >= revision {
			continue
		}
		if _, err := s.replay(log, s.backups[b.Name], revision); err == nil {
			return b.Name
		}
	}
	return ""
}

func (s *simulation) restoreLatest(m repository.Moment) restored {
	s.Helper()
	return s.restore("latest", repository.OpenOptions{Moment: m})
}

// report is what list and age say.
type report struct {
	*repository.Contents
	cluster         string
	listErr, ageErr error
	age             *repository.Freshness
	losses          []repository.Loss // that list warns of
}

// lossWarnings returns the warnings of list about all losses, or only about rollbacks.
func (r report) lossWarnings(location string, onlyRollbacks bool) (warnings []string) {
	for _, loss := range r.losses {
		if loss.IsRollback() || !onlyRollbacks {
			warnings = append(warnings, repository.WarnOfLoss(loss, location))
		}
	}
	return warnings
}

func (r report) rollbackWarnings() []string { return r.lossWarnings("", true) }

func (s *simulation) report() (r report) {
	r.cluster = s.cluster
	r.Contents, r.listErr = repository.ReadContents(s.Context(), s.repo, s.cluster)
	if r.Contents != nil {
		r.losses = r.Losses(s.Context())
	}
	r.age, r.ageErr = repository.Age(s.Context(), s.repo, s.cluster, 0, 0, time.Now())
	return r
}

func (r report) String() string {
	raw, err := json.Marshal([]any{r.Backups, r.Windows, r.age})
	return fmt.Sprint(string(raw), err, r.listErr, r.ageErr, r.LostBases(), r.rollbackWarnings(), r.NewestMoment(r.cluster))
}

// checkReaders checks all commands that only read.
func (s *simulation) checkReaders() {
	r := s.report()
	if r.Contents == nil {
		s.fail("list: %v", r.listErr)
	}
	latest, end := s.restoreLatest(repository.Moment{}), s.restoreLatest(atEnd)
	said := []string{latest.said, end.said, strings.Join(r.lossWarnings(s.repo.url, false), "\n")}
	for range 2 {
		some := s.states[s.IntN(len(s.states))]
		said = append(said, s.restoreLatest(repository.Moment{Revision: some.revision}).said, s.restoreLatest(repository.Moment{Time: some.at.Add(time.Second)}).said)
	}
	if s.repo.unreadable != "" { // any command may fail now
		return
	}
	s.checkListed(r)
	s.checkPeaks()
	s.checkEnd(r, latest, end)
	for _, text := range said {
		s.checkAdvice(text)
	}
	s.checkIndex(r)
	s.checkFiles(r)
	if s.ordinary {
		s.checkQuiet(r, latest)
	}
}

// checkListed checks that all that is listed can be restored.
func (s *simulation) checkListed(r report) {
	good := slices.DeleteFunc(slices.Clone(r.Backups), func(b *repository.Backup) bool { return !b.Good() })
	if len(good) > 0 {
		if got := s.restore(good[s.IntN(len(good))].Name, repository.OpenOptions{}); got.err != nil {
			s.fail("a good backup: %v", got)
		}
		if got := s.restore("latest", repository.OpenOptions{OlderOK: true}); got.err != nil && !errors.Is(got.err, repository.ErrEmptied) {
			s.fail("list shows %d good backups, but latest --older-ok says: %v", len(good), got)
		}
	}
	for _, w := range r.Windows {
		for _, revision := range []int64{w.First + s.Int64N(w.Last-w.First+1), w.Last} {
			name := "latest"
			for _, base := range w.Bases {
				needsName := r.OtherHistory(s.cluster, w.Lineage) != "" || len(r.LostBases()) > 0
				if needsName && s.backups[base].revision <= revision {
					name = base
				}
			}
			got := s.restore(name, repository.OpenOptions{Revision: revision})
			if got.breaksPromise() {
				s.fail("list shows revision %d, but %s says: %v", revision, name, got)
			}
		}
	}
}

// checkEnd checks that list, age, verify and restore agree on the end, and that a restore behind it warns.
func (s *simulation) checkEnd(r report, latest, end restored) {
	switch moment := r.NewestMoment(s.cluster); {
	case len(r.Windows) == 0, moment == "":
	case moment == "end" && end.breaksPromise():
		s.fail("list recommends @end, which says: %v", end)
	case moment != "end":
		revision, err := strconv.ParseInt(moment, 10, 64)
		if got := s.restoreLatest(repository.Moment{Revision: revision}); err != nil || got.breaksPromise() {
			s.fail("list recommends @%s, which says: %v", moment, got)
		}
	}
	loss, isLost := errors.AsType[repository.Loss](r.ageErr)
	ageSeesLoss := isLost && loss.IsRollback()
	if listSeesLoss := len(r.rollbackWarnings()) > 0; ageSeesLoss != listSeesLoss && !s.skewed {
		s.fail("list warns %q, but age says: %v", r.rollbackWarnings(), r.ageErr)
	}
	if latest.err != nil {
		return
	}
	s.checkOmitted(latest, end)
	if end.err != nil {
		return
	}
	l, err := repository.ReadListing(s.Context(), s.repo, s.cluster)
	s.must(err)
	verified, err := l.Windows(s.Context(), r.Backups) // as in verify --chain
	s.must(err)
	lastIn := func(windows []changelog.Window) (last int64) {
		for _, w := range windows {
			if r.OtherHistory(s.cluster, w.Lineage) == "" {
				last = max(last, w.Last)
			}
		}
		return last
	}
	for command, last := range map[string]int64{"list": lastIn(r.Windows), "verify": lastIn(verified), "age": r.age.LogRevision} {
		if max(last, latest.revision) != end.revision {
			s.fail("for %s, the change log ends at revision %d; latest is %v, and @end is %v", command, last, latest, end)
		}
	}
}

// checkOmitted checks what a restore of the latest backup says about the log.
func (s *simulation) checkOmitted(latest, end restored) {
	o := latest.omitted
	if end.err == nil && end.revision > latest.revision && (o == nil || o.Revision != end.revision) {
		s.fail("latest is %v, and leaves out %+v, but @end is %v", latest, o, end)
	}
	if o == nil || o.Revision == latest.revision {
		return
	}
	advised := end
	if o.Base != "" {
		advised = s.restore(o.Base, repository.OpenOptions{Revision: o.Revision})
	}
	advised = advised.orInstead()
	if advised.breaksPromise() || (advised.err == nil && advised.revision != o.Revision) {
		s.fail("a restore recommends %+v, which says: %v", o, advised)
	}
}

var (
	restoreCommand = regexp.MustCompile(`snapshot restore (\S*)/(\S+)(?: --dry-run| --dry-run)?(?: --to-revision (\d+))?`)
	clusterFolder  = regexp.MustCompile(`/([0-9a-f]{16})$`)
	namedBackup    = regexp.MustCompile(`(?:usable backup is|name it:) (?:\S*/)?([^\s;]+)`)
)

// checkAdvice runs each restore that a text recommends.
func (s *simulation) checkAdvice(text string) {
	check := func(name string, opts repository.OpenOptions) {
		got := s.restore(name, opts)
		mayRefuse := opts.OlderOK && errors.Is(got.err, repository.ErrEmptied)
		if got.breaksPromise() && !mayRefuse {
			s.fail("the advice in\n%s\nfails: %v", text, got)
		}
	}
	for _, match := range restoreCommand.FindAllStringSubmatch(text, -1) {
		revision, _ := strconv.ParseInt(match[3], 10, 64) // 0 without the flag
		own := s.cluster
		if named := clusterFolder.FindStringSubmatch(match[1]); named != nil { // the backup can be that of an earlier cluster ID
			s.cluster = named[1]
		}
		check(match[2], repository.OpenOptions{Revision: revision})
		s.cluster = own
	}
	for _, match := range namedBackup.FindAllStringSubmatch(text, -1) {
		check(match[1], repository.OpenOptions{})
	}
	if strings.Contains(text, "/@end") {
		check("latest", repository.OpenOptions{Moment: atEnd})
	}
	if strings.Contains(text, "its name, or restore it with --older-ok") {
		check("latest", repository.OpenOptions{OlderOK: true})
	}
}

// checkIndex checks that an index changes no answer.
func (s *simulation) checkIndex(before report) {
	if !store.TraitsOf(s.repo).Remote {
		return
	}
	_, err := repository.UpdateIndex(s.Context(), s.repo, s.cluster)
	s.must(err)
	with := s.report()
	s.must(s.repo.Delete(s.Context(), changelog.Folder(s.cluster)+"index.zst"))
	if without := s.report(); with.String() != without.String() || before.String() != without.String() {
		s.fail("the index changes the answers from\n%v\nto\n%v\nor\n%v", without, with, before)
	}
}

// checkQuiet checks that an ordinary cluster causes no warning, except about deleted keys and missing files.
func (s *simulation) checkQuiet(r report, latest restored) {
	if len(r.Backups) == 0 {
		return
	}
	said := slices.Concat(s.warnings, r.LostBases(), r.rollbackWarnings(), s.checkFilesAreNamed(r))
	if len(said) > 0 || !s.emptied.explains(r.ageErr) || latest.err != nil {
		s.fail("an ordinary cluster causes %q, %v and %v", said, r.ageErr, latest)
	}
	s.checkDeletionsAreNamed(r, latest)
}

// promise is a moment that the rules keep.
type promise struct {
	cluster, name string
	repository.OpenOptions
	*state
}

// redeem restores a promise, which may be one of an earlier cluster.
func (s *simulation) redeem(p promise) restored {
	defer func(present string) { s.cluster = present }(s.cluster)
	s.cluster = p.cluster
	return s.restore(p.name, p.OpenOptions)
}

// promises returns the end and some moments within the rule for the log, if they can be restored.
func (s *simulation) promises() (all []promise) {
	moments := []repository.OpenOptions{{}, {Moment: atEnd, LogOptional: true}}
	recent := slices.IndexFunc(s.states, func(some *state) bool { return time.Since(some.at) < s.policy.Log-time.Minute })
	if recent >= 0 && !s.skewed {
		for _, some := range []*state{s.states[recent], s.states[recent+s.IntN(len(s.states)-recent)]} {
			moments = append(moments, repository.OpenOptions{Time: some.at})
		}
	}
	l, err := repository.ReadListing(s.Context(), s.repo, s.cluster)
	s.must(err)
	for _, opts := range moments {
		// Without a log, a time with a write is only found if a rollback has led to the same revision again. No reader can see that.
		isChance := len(l.Logs) == 0 && !opts.Time.IsZero()
		if got := s.restore("latest", opts); got.err == nil && !isChance {
			all = append(all, promise{s.cluster, "latest", opts, got.state})
		}
	}
	for _, p := range s.retries { // no simulation with a restore lasts for 30 days
		p.state = s.redeem(p).state
		if p.state != nil && !s.hurt && !s.skewed { // else the claim may be lost or void
			all = append(all, p)
		}
	}
	return all
}

// prune prunes twice, and checks what remains.
func (s *simulation) prune() {
	run := func() (deleted []string) {
		p, err := retention.Prune(s.Context(), s.repo, retention.PruneOptions{Policy: s.policy, Force: true, Now: time.Now})
		if (err != nil && (s.repo.unreadable == "" || !errors.Is(err, errStore))) || (s.ordinary && len(p.Notes) > 0) {
			s.fail("prune: %+v, %v", p, err)
		}
		if p == nil {
			return nil
		}
		for _, d := range p.Decisions {
			if d.Deleted {
				deleted = append(deleted, repository.ShortID(d.Backup.Name))
			}
		}
		for _, log := range p.Logs {
			deleted = append(deleted, fmt.Sprint("the change log up to ", log.UpTo))
			s.prunedUpTo = max(s.prunedUpTo, log.UpTo)
		}
		return deleted
	}
	unreadable := s.repo.unreadable
	s.repo.unreadable = "" // what cannot be read at the moment is promised, too
	promised, before := s.promises(), s.report()
	s.repo.unreadable = unreadable
	s.note("pruned %q", run())
	if again := run(); len(again) > 0 && !s.hurt {
		s.fail("a second prune deletes %q", again)
	}
	s.repo.unreadable = ""
	for _, p := range promised {
		if got := s.redeem(p); got.state != p.state {
			s.fail("before the prune, %s/%s with %+v was state %d; now it is %v", p.cluster, p.name, p.Moment, p.id, got)
		}
	}
	after := s.report()
	s.checkKept(before, after)
	s.checkNeededStay(before, after)
	s.repo.unreadable = unreadable
	if s.ordinary {
		s.checkBounded(before, after)
		s.checkNoNewGap(before, after)
	}
}

// checkKept checks that a prune has hidden no loss of data, and that the last backup before a visible one stays.
func (s *simulation) checkKept(before, after report) {
	if lost := len(before.rollbackWarnings()); lost != len(after.rollbackWarnings()) {
		s.fail("before the prune, list warned %q; now it warns %q", before.rollbackWarnings(), after.rollbackWarnings())
	}
	good := slices.DeleteFunc(slices.Clone(before.Backups), func(b *repository.Backup) bool { return !b.Good() })
	for i := 1; i < len(good) && !s.skewed; i++ {
		last, next := s.backups[good[i-1].Name], s.backups[good[i].Name]
		isReinstalled := s.kubernetes && last.install != next.install && last.born > 0 && last.born == next.born
		isGone := !slices.ContainsFunc(after.Backups, func(b *repository.Backup) bool { return s.backups[b.Name].continues(last) })
		if isGone && (next.revision < last.revision || isReinstalled) {
			s.fail("the last backup before a loss of data is gone: %s", good[i-1].Name)
		}
	}
}

// checkBounded checks that nothing old remains of an ordinary cluster, except what the rules keep, what a restore needs, and a few bases.
func (s *simulation) checkBounded(before, r report) {
	needed := slices.Concat(slices.Concat(neededForFiles(before.Backups, month+day)), slices.Concat(s.beforeDeletions(before.Backups)))
	needed = append(needed, s.emptied.losses...)
	var old []string
	oldest := s.now.revision
	for _, b := range r.Backups {
		if time.Since(b.CreatedAt) > max(s.policy.Within, s.policy.Log) && !slices.Contains(needed, b.Name) {
			old = append(old, repository.ShortID(b.Name))
		}
		oldest = min(oldest, b.Revision)
	}
	const verified, bases = 1, 3
	if len(old) > max(1, s.policy.Last)+s.policy.Daily+verified+bases {
		s.fail("too many old backups remain: %q", old)
	}
	for _, key := range s.repo.keys {
		if last := changelog.LastIn(key); last > 0 && last < oldest && time.Since(s.repo.objects[key].Modified) > s.policy.Log {
			s.fail("%s is older than all backups", key)
		}
	}
	l, err := repository.ReadListing(s.Context(), s.repo, s.cluster)
	s.must(err)
	if len(l.Seen) > 2+min(verified, len(l.Records)) {
		s.fail("%d records say that nothing has changed", len(l.Seen))
	}
	for name, records := range l.Records {
		if len(records) > 2 {
			s.fail("%s has %d records", name, len(records))
		}
	}
}
