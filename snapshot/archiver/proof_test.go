package archiver_test

import (
	"context"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// Two archivers share the work. The active one is killed at random moments, and once paused. Members are killed and
// paused too, the repository fails and stalls, and the history is compacted. Every revision is still restored exactly as
// Get returned it while it was live.
func TestLongEveryRevisionSurvivesKills(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigOf(t, etcdtest.ServerOptions{Members: proofMembers, Elections: true})
	p := &pair{rig: r}
	defer p.explainFailure()
	p.start()
	first := r.awaitLog()
	p.start()
	for round := range proofKills {
		if round == 1 && proofMembers > 1 {
			stop := r.writeMeanwhile()
			p.pauseActive()
			stop()
		}
		p.playRound(round)
	}
	end := r.revision()
	r.awaitArchived(end)
	p.stop()

	if gaps := p.gaps(); len(gaps) > 0 {
		t.Errorf("the archivers reported gaps:\n%s", strings.Join(gaps, "\n"))
	}
	changes := r.checkComplete(first, end)
	r.checkSome(first, proofCompared)
	for revision := range r.hashes {
		if got := r.restore(revision); got != r.ledger[revision] {
			t.Errorf("revision %d:\n%s\nwant\n%s", revision, got, r.ledger[revision])
		}
	}
	if len(r.hashes) < proofKills {
		t.Errorf("compared the hashes of %d revisions, want %d", len(r.hashes), proofKills)
	}
	t.Logf("killed the active archiver at %d random moments; the log has all %d revisions with %d changes; restored %d revisions at random, and %d whose HashKV is that of the live cluster",
		proofKills, end-first, changes, proofCompared, len(r.hashes))
}

// pair is two archivers of one cluster. One is active, and the other one is on standby.
type pair struct {
	*rig
	all []*process.Process // the last two may be running
}

const proofInterval = 200 * time.Millisecond

func (p *pair) start() {
	p.all = append(p.all, p.startProcess(intervalVariable+"="+proofInterval.String()))
}

// playRound causes each kind of fault once. Meanwhile, it kills the active archiver at a random time after the start of a
// random step. The moments differ in every run.
func (p *pair) playRound(round int) {
	victim, fault := p.active(), faultOf(p.Repository.URL())
	stop := p.writeMeanwhile()
	steps := []struct {
		name string
		do   func()
	}{
		{"the takeover", func() { p.writeFor(proofInterval) }},
		{"the fault of the repository", func() {
			fail(p.t, os.WriteFile(fault, []byte([]string{"fail", "stall"}[round%2]), 0o600))
			p.writeFor(2 * proofInterval)
		}},
		{"the return of the repository", func() { fail(p.t, os.Remove(fault)); p.writeFor(proofInterval) }},
		{"the compaction", func() { stop(); p.compact(); stop = p.writeMeanwhile() }},
		{"the fault of a member", func() { p.disturbMember(round) }},
	}
	chosen, delay, killed := rand.N(len(steps)), rand.N(2*proofInterval), make(chan struct{})
	for i, step := range steps {
		if i == chosen {
			p.t.Logf("round %d: kill %s after the start of %s", round, delay, step.name)
			defer time.AfterFunc(delay, func() { defer close(killed); victim.Kill() }).Stop()
		}
		step.do()
	}
	<-killed
	p.start()
	p.active()
	stop()
}

func (p *pair) running() (some []*process.Process) {
	for _, a := range p.all {
		select {
		case <-a.Done():
		default:
			some = append(some, a)
		}
	}
	return some
}

// active waits until one archiver is active, and returns it.
func (p *pair) active() (found *process.Process) {
	p.t.Helper()
	etcdtest.Until(p.t, "an active archiver", func(context.Context) bool {
		all := p.running()
		i := slices.IndexFunc(all, isActive)
		if i >= 0 {
			found = all[i]
		}
		return i >= 0
	})
	return found
}

// pauseActive pauses the active archiver until the other one has taken over, and until it has noticed that.
func (p *pair) pauseActive() {
	p.t.Helper()
	paused := p.active()
	paused.Pause()
	etcdtest.Until(p.t, "another active archiver", func(context.Context) bool {
		return slices.ContainsFunc(p.running(), func(a *process.Process) bool { return a != paused && isActive(a) })
	})
	paused.Resume()
	etcdtest.Until(p.t, "the end of the first one's activity", func(context.Context) bool { return !isActive(paused) })
}

func (p *pair) stop() {
	for _, a := range p.running() {
		a.Stop()
	}
}

// explainFailure logs what the last archivers have reported, and the revisions in the log, if the test has failed.
func (p *pair) explainFailure() {
	if !p.t.Failed() {
		return
	}
	for i, a := range p.all[max(0, len(p.all)-4):] {
		p.t.Logf("archiver %d:\n%s", i, a.Log())
	}
	p.t.Logf("the log has the revisions %v", spans(p.t, p.Repository))
}

// gaps returns what the archivers have reported about gaps.
func (p *pair) gaps() (lines []string) {
	for _, a := range p.all {
		for line := range strings.Lines(a.Log()) {
			if strings.Contains(line, "gap") || strings.Contains(line, "cannot prove") || strings.Contains(line, "lineage") {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

// compact compacts the cluster at exactly its last revision, and stores the hash of a member.
func (r *rig) compact() {
	r.t.Helper()
	endpoint := r.servers.Endpoints()[0]
	member := etcdtest.Client(r.t, endpoint)
	etcdtest.Until(r.t, "a hash right after a compaction", func(ctx context.Context) bool {
		r.writeUntil(1)
		revision := slices.Max(slices.Collect(maps.Keys(r.ledger)))
		r.awaitArchived(revision)
		if _, err := member.Compact(ctx, revision, clientv3.WithCompactPhysical()); err != nil {
			return false
		}
		// For a revision that was compacted, etcd returns the hash from before the compaction. Only that of the
		// present revision is new.
		hash, err := member.HashKV(ctx, endpoint, 0)
		if err != nil || hash.Header.GetRevision() != revision || hash.CompactRevision != revision {
			return false
		}
		r.hashes[revision] = hash.Hash
		return true
	})
}

// disturbMember kills or pauses a member while the others still have a quorum.
func (r *rig) disturbMember(round int) {
	r.t.Helper()
	if proofMembers < 3 {
		return
	}
	switch member := r.servers.Members[round/2%proofMembers]; round % 3 {
	case 0:
		member.Kill()
		member.Start()
	case 1:
		member.Pause()
		r.writeUntil(20)
		member.Resume()
	}
}

// writeUntil makes changes until so many were successful. A member may be killed meanwhile.
func (r *rig) writeUntil(n int) {
	for n > 0 && r.t.Context().Err() == nil {
		if writeOnce(r.t.Context(), r.client, r.ledger, r.random, r.lease) {
			n--
		}
	}
}

// writeFor makes changes for some time.
func (r *rig) writeFor(d time.Duration) {
	for begin := time.Now(); time.Since(begin) < d; {
		r.writeUntil(1)
	}
}

func writeOnce(ctx context.Context, c *clientv3.Client, into snapshottest.Ledger, random *rand.Rand, lease clientv3.LeaseID) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return into.Write(ctx, c, random, lease) == nil
}

// writeMeanwhile makes changes in the background until stop is called. Each writer has its own leases, and revokes them.
func (r *rig) writeMeanwhile() (stop func()) {
	const writers, perLease = 3, 40
	ctx, cancel := context.WithCancel(r.t.Context())
	ledgers := make([]snapshottest.Ledger, writers)
	var wg sync.WaitGroup
	for i := range ledgers {
		ledgers[i] = snapshottest.Ledger{}
		random := rand.New(rand.NewPCG(r.random.Uint64(), 0))
		wg.Go(func() {
			pace := time.NewTicker(10 * time.Millisecond)
			defer pace.Stop()
			lease := r.lease
			for n := 1; ctx.Err() == nil; n++ {
				<-pace.C
				writeOnce(ctx, r.client, ledgers[i], random, lease)
				if n%perLease > 0 {
					continue
				}
				if granted, err := r.client.Grant(ctx, 3600); err == nil {
					if lease != r.lease {
						_, _ = r.client.Revoke(ctx, lease) // deletes its keys
					}
					lease = granted.ID
				}
			}
		})
	}
	return func() {
		cancel()
		wg.Wait()
		for _, l := range ledgers {
			maps.Copy(r.ledger, l)
		}
	}
}

// checkComplete reads the log, which must contain all revisions after one up to another, and returns the number of changes.
func (r *rig) checkComplete(after, upTo int64) (changes int) {
	r.t.Helper()
	base, _, err := repository.Choose(r.t.Context(), r.Repository, repository.Choice{Name: "latest"})
	fail(r.t, err)
	log := &changelog.Log{Repository: r.Repository, ClusterID: base.ClusterID, Lineage: base.Lineage}
	err = log.Each(r.t.Context(), after, upTo, func(*mvccdb.Record) error { changes++; return nil }, func(int64, int64) error { return nil })
	if err != nil {
		r.t.Errorf("the log is not complete: %v", err)
	}
	return changes
}

// A run that was paused longer than its lock lasts, and then continues, does no harm.
// A lock does not stop a paused writer, but each run has names of its own, so no segment is overwritten.
func TestLongAPausedRunIsReplaced(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	p := r.startProcess()
	first := r.awaitLog()
	p.Pause()
	start(t, r.Options)
	r.awaitArchived(r.write(20))
	p.Resume()
	etcdtest.Until(t, "the end of the first run's activity", func(context.Context) bool {
		r.write(1)
		all := r.segments()
		return all[len(all)-1].Writer.Epoch > all[0].Writer.Epoch
	})
	end := r.write(5)
	r.awaitArchived(end)
	r.checkComplete(first, end)
	r.checkSome(first, 4)
}
