package maintain

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// newWorld creates a random cluster with random faults.
func newWorld(t *testing.T, seed uint64) (w *world, endpoints []string) {
	r := rand.New(rand.NewPCG(seed, 12))
	w = &world{Rand: r, t: t, id: 0xc1, urls: map[string][]*fakeServer{}, keys: map[string]string{}, commit: 100 + r.Uint64N(100)}
	voters, learners := []int{1, 2, 3, 3, 3, 4, 5, 5, 7}[r.IntN(9)], []int{0, 0, 0, 1, 1, 2}[r.IntN(6)]
	trouble := r.Float64()
	for i := range voters + learners {
		w.members = append(w.members, w.newServer(i, i >= voters, trouble))
	}
	w.layout()
	for _, s := range w.members {
		if own := fmt.Sprintf("http://tunnel-%x", s.m.ID); r.IntN(3) == 0 {
			w.urls[cluster.WithoutScheme(own)] = []*fakeServer{s}
			endpoints = append(endpoints, own)
		}
		if len(s.m.ClientURLs) > 0 && r.IntN(2) == 0 {
			endpoints = append(endpoints, s.m.ClientURLs[r.IntN(len(s.m.ClientURLs))])
		}
	}
	if r.IntN(6) == 0 { // behind a load balancer
		w.urls["balancer"] = slices.Clone(w.members)
		endpoints = append(endpoints, "http://balancer")
	}
	if r.IntN(30) == 0 {
		other := &fakeServer{w: w, cluster: 0xc2, m: &pb.Member{ID: 0x99, Name: "other", ClientURLs: []string{"http://other"}}, quota: 1 << 30, size: 1}
		w.others = []*fakeServer{other}
		w.urls["other"] = w.others
		endpoints = append(endpoints, "http://other")
	}
	if len(endpoints) == 0 {
		endpoints = []string{"http://m1:2379"}
	}
	if r.IntN(4) == 0 {
		w.version = strictVersion
	}
	r.Shuffle(len(endpoints), func(i, j int) { endpoints[i], endpoints[j] = endpoints[j], endpoints[i] })
	return w, endpoints
}

func (w *world) newServer(i int, learner bool, trouble float64) *fakeServer {
	s := &fakeServer{
		w: w, cluster: w.id, applied: w.commit, size: 100 << 20, quota: 1 << 30,
		m: &pb.Member{
			ID: uint64(i + 1), Name: fmt.Sprint("m", i+1), IsLearner: learner,
			PeerURLs: []string{fmt.Sprintf("http://m%d:2380", i+1)}, ClientURLs: []string{fmt.Sprintf("http://m%d:2379", i+1)},
		},
	}
	if w.Float64() < trouble {
		switch w.IntN(6) {
		case 0, 1:
			s.dead = true
		case 2:
			s.stopped = true
		case 3:
			s.cut, s.stale = true, w.IntN(2) == 0
		case 4:
			s.norights = true
		case 5:
			s.lags = learner
		}
	}
	if w.Float64() < trouble/4 {
		s.alarms = append(s.alarms, pb.AlarmType_NOSPACE)
		s.size = s.quota - int64(w.IntN(2))*(s.quota/2)
		if w.IntN(6) == 0 {
			s.quota = 0
		}
	}
	if w.IntN(60) == 0 {
		s.alarms = append(s.alarms, pb.AlarmType_CORRUPT)
	}
	if learner && w.IntN(4) == 0 { // never started
		s.m.Name, s.m.ClientURLs, s.dead = "", nil, true
	}
	return s
}

// layout chooses the advertised URLs, and the members that each URL leads to.
func (w *world) layout() {
	shape := w.IntN(10)
	for _, s := range w.members {
		if len(s.m.ClientURLs) == 0 {
			continue
		}
		own := s.m.ClientURLs[0]
		if w.IntN(12) > 0 { // otherwise this host cannot reach the member
			w.urls[cluster.WithoutScheme(own)] = []*fakeServer{s}
		}
		switch shape {
		case 0: // all members advertise the same URL
			s.m.ClientURLs = []string{w.members[0].m.GetClientURLs()[0]}
		case 1: // a shared service in addition to the own URL
			s.m.ClientURLs = []string{"http://service", own}
			w.urls["service"] = append(w.urls["service"], s)
		case 2: // only a shared service
			s.m.ClientURLs = []string{"http://service"}
			w.urls["service"] = append(w.urls["service"], s)
		case 3:
			s.m.Name = w.members[0].m.Name
		}
	}
}

const (
	modelClusters     = 10_000
	modelCommands     = 4 // one of them runs on some of the clusters
	modelCommandEvery = 10
)

// Runs health, the guards and the commands on random clusters with random faults. No verdict may be
// better than the real state, no accepted change may cost quorum, and no command may do harm or
// refuse after its first change. The packages of raft decide the real state.
func TestLongModelOfBrokenClusters(t *testing.T) {
	need.SecondTier(t)
	synctest.Test(t, func(t *testing.T) {
		seen := map[string]int{}
		for seed := range uint64(modelClusters) {
			w, endpoints := newWorld(t, seed)
			facts, err := ask.Gather(t.Context(), w.tools().Doors, endpoints, cluster.Options{Reads: 1})
			may, must := w.mixed(endpoints)
			if (errors.Is(err, etcd.ErrTwoClusters) && !may) || (err != nil && !errors.Is(err, etcd.ErrTwoClusters)) || (err == nil && must) {
				t.Fatalf("seed %d: %v with the endpoints %v", seed, err, endpoints)
			}
			if err == nil && facts.Cluster.ID != 0xc2 { // otherwise only the other cluster answered
				w.checkSight(seen, facts)
				w.checkGuards(seen, facts)
			}
			if seed%modelCommandEvery == 0 {
				w.checkCommand(t.Context(), seen, commandWorld{
					tools: w.tools(), endpoints: endpoints, patience: time.Second, newPeer: func() string { return "http://new:2380" }, join: w.join,
				})
			}
			if len(w.harm) > 0 {
				t.Fatalf("seed %d, endpoints %v: %s\n%s", seed, endpoints, strings.Join(w.harm, "\n"), w)
			}
		}
		for _, must := range []string{
			"healthy", "degraded", "unhealthy", "unknown", "remove", "remove refused", "promote", "promote refused", "add", "add refused",
			"defrag ok", "defrag refused", "recover ok", "recover refused", "replace ok", "replace refused", "promote --wait ok", "promote --wait refused", "two clusters",
		} {
			if seen[must] == 0 {
				t.Errorf("%q was never seen among %d clusters: %v", must, modelClusters, seen)
			}
		}
		t.Log(seen)
	})
}

// mixed reports whether endpoints of both clusters may answer, and whether they always do.
func (w *world) mixed(endpoints []string) (may, must bool) {
	for _, ep := range endpoints {
		behind := w.urls[cluster.WithoutScheme(ep)]
		answers := func(s *fakeServer) bool { return s.cluster == w.id && !s.dead && !s.stopped }
		may = may || (len(w.others) > 0 && slices.ContainsFunc(behind, answers))
		must = must || (len(w.others) > 0 && len(behind) == 1 && answers(behind[0]))
	}
	return may, must
}

func (w *world) String() string {
	var b strings.Builder
	for _, s := range w.members {
		fmt.Fprintf(&b, "%+v %+v\n", s.m, *s)
	}
	return b.String()
}

// checkSight compares the gathered facts with the real state.
func (w *world) checkSight(seen map[string]int, facts cluster.Facts) {
	report := verdict.Judge(facts, cluster.Options{SlowSyncs: problem.Warning})
	seen[string(report.Verdict)]++
	for _, p := range report.Problems { // no world has these faults
		hasImpossibleCheck := slices.Contains([]problem.Group{problem.GroupHash, "resources", "network"}, p.Group)
		blamesDisk := strings.Contains(p.Evidence, "since the start, because") || strings.Contains(p.Evidence, "syncs are slow")
		if hasImpossibleCheck || blamesDisk || strings.Contains(p.Evidence, "ANOTHER CLUSTER") {
			w.hurt("false alarm: %+v", p)
		}
	}
	cfg := w.config()
	if facts.Cluster.CanLose > w.canLose() {
		w.hurt("tolerates %d more failures, but really %d", facts.Cluster.CanLose, w.canLose())
	}
	for _, m := range facts.Members {
		if m.Life().Alive && !w.alive(m.ID) {
			w.hurt("%s is not alive: %s", m.Named(), m.Life().Evidence)
		}
		if s := w.server(m.ID); s != nil && m.Status != nil && m.Listed && s.size != 0 && s.size != m.Status.SizeBytes {
			w.hurt("%s has the facts of another member", m.Named())
		}
	}
	if (report.Verdict == verdict.Healthy || report.Verdict == verdict.Degraded) && !w.serves(cfg) {
		w.hurt("verdict %s without quorum", report.Verdict)
	}
	for _, s := range w.members {
		if report.Verdict == verdict.Healthy && ((!s.m.IsLearner && !w.alive(s.m.ID)) || len(s.alarms) > 0) {
			w.hurt("healthy, but %x is not", s.m.ID)
		}
		if m, err := cluster.Resolve(facts.Listed(), fmt.Sprintf("%016x", s.m.ID)); len(facts.Listed()) > 0 && (err != nil || m.ID != s.m.ID) {
			w.hurt("%x is not found by its ID: %v", s.m.ID, err)
		}
		same := slices.DeleteFunc(slices.Clone(w.members), func(o *fakeServer) bool { return o.m.Name != s.m.Name })
		if _, err := cluster.Resolve(facts.Listed(), s.m.Name); len(facts.Listed()) > 0 && s.m.Name != "" && (len(same) > 1) != errors.Is(err, cluster.ErrAmbiguous) {
			w.hurt("name %s of %d members: %v", s.m.Name, len(same), err)
		}
	}
	for _, m := range successors(facts, cluster.LeaderID(facts.Members)) {
		if !w.alive(m.ID) || w.server(m.ID).m.IsLearner {
			w.hurt("%s cannot lead", m.Named())
		}
	}
}

// checkGuards applies each change that a guard accepts to the configuration of raft.
func (w *world) checkGuards(seen map[string]int, facts cluster.Facts) {
	check := func(name string, c Change, err error, kind raftpb.ConfChangeType, id uint64) {
		if err != nil {
			seen[name+" refused"]++
			return
		}
		seen[name]++
		after, err := w.change(kind, id)
		if err != nil {
			return // raft itself refuses to remove the last voter
		}
		if !w.serves(after) {
			w.hurt("%s of %x: %s", name, id, c)
		}
		if got := c.After.Voters; got != len(after.Voters.IDs()) {
			w.hurt("%s of %x: %d voters, raft has %d", name, id, got, len(after.Voters.IDs()))
		}
	}
	if len(facts.Listed()) == 0 {
		return
	}
	c, err := GuardAdd(facts, false)
	check("add", c, err, raftpb.ConfChangeAddNode, 0xdef)
	for _, s := range w.members {
		c, err := GuardRemove(facts, s.m.ID)
		check("remove", c, err, raftpb.ConfChangeRemoveNode, s.m.ID)
		if s.m.IsLearner {
			c, err := GuardPromote(facts, s.m.ID)
			if err == nil && !w.alive(s.m.ID) {
				w.hurt("promoted %x, which is not alive", s.m.ID)
			}
			check("promote", c, err, raftpb.ConfChangeAddNode, s.m.ID)
		}
	}
}

// commandWorld is the environment of a command: simulated or real servers.
type commandWorld struct {
	tools     Tools
	endpoints []string
	patience  time.Duration // timeout while a command waits for a healthy cluster
	newPeer   func() string // peer URL of a new member
	join      func(opts ReplaceOptions, startCommand string)
}

// checkCommand runs a command, first as a dry run. The world records any harm.
func (w *world) checkCommand(ctx context.Context, seen map[string]int, c commandWorld) {
	tools, endpoints, target := c.tools, c.endpoints, w.members[w.IntN(len(w.members))].m
	defrag := DefragOptions{All: true, Compact: w.IntN(2) == 0, GateTimeout: c.patience, StallTimeout: c.patience}
	name, run := "defrag", func(dry bool) (err error) {
		if dry {
			_, err = DefragDryRun(ctx, tools, endpoints, defrag)
		} else {
			_, err = Defrag(ctx, tools, endpoints, defrag)
		}
		return err
	}
	switch w.IntN(modelCommands) {
	case 1:
		name, run = "recover", func(dry bool) error {
			_, err := Recover(ctx, tools, endpoints, RecoverOptions{DryRun: dry, Keep: 10, Defrag: DefragOptions{GateTimeout: c.patience}})
			return err
		}
	case 2:
		name, run = "replace", w.replace(ctx, c, target)
	case 3:
		name, run = "promote --wait", func(dry bool) error {
			if dry || !target.IsLearner {
				return nil
			}
			return Promote(ctx, tools, endpoints, target.ID, PromoteOptions{Deadline: 2 * c.patience})
		}
	}
	dry := run(true)
	if w.changes > 0 {
		w.hurt("the dry run of %s changed something", name)
	}
	steady := !w.flaps()
	err := run(false)
	switch {
	case errors.Is(err, etcd.ErrTwoClusters):
		seen["two clusters"]++
	case err != nil:
		seen[name+" refused"]++
	default:
		seen[name+" ok"]++
	}
	judged := errors.Is(err, ErrRefused) || errors.Is(err, verdict.ErrUnhealthy) || errors.Is(err, verdict.ErrUnknown)
	switch {
	case err != nil && w.changes > 0 && judged && steady:
		w.hurt("%s refuses after its first change: %v", name, err)
	case dry == nil && judged && name != "promote --wait" && steady:
		w.hurt("the dry run of %s succeeds, but the run refuses: %v", name, err)
	case dry != nil && err == nil && steady:
		w.hurt("the dry run of %s refuses, but the run succeeds: %v", name, dry)
	}
}

// soundWorld returns a healthy cluster of voters, and its endpoints.
func soundWorld(t *testing.T, voters int) (w *world, endpoints []string) {
	w = &world{Rand: rand.New(rand.NewPCG(1, 1)), t: t, id: 0xc1, urls: map[string][]*fakeServer{}, keys: map[string]string{}, commit: 100}
	for i := range voters {
		s := w.newServer(i, false, 0)
		s.alarms = nil
		w.members = append(w.members, s)
		w.urls[cluster.WithoutScheme(s.m.ClientURLs[0])] = []*fakeServer{s}
		endpoints = append(endpoints, s.m.ClientURLs[0])
	}
	return w, endpoints
}

// If no member can be taken out of service, the command refuses before the compaction.
func TestRecoverCompactsNothingThatItCannotFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, endpoints := soundWorld(t, 5)
		for _, s := range w.members {
			s.size = s.quota
		}
		w.members[0].alarms = []pb.AlarmType{pb.AlarmType_NOSPACE}
		w.members[4].cut = true
		for _, dry := range []bool{true, false} {
			_, err := Recover(t.Context(), w.tools(), endpoints, RecoverOptions{DryRun: dry, Keep: 10, Defrag: DefragOptions{GateTimeout: time.Second}})
			if !errors.Is(err, verdict.ErrUnhealthy) || w.history || len(w.harm) > 0 {
				t.Errorf("dry run %v: %v, compacted %v, %v; want a verdict and nothing changed", dry, err, w.history, w.harm)
			}
		}
	})
}

// replace replaces a member, and starts the new one.
func (w *world) replace(ctx context.Context, c commandWorld, target *pb.Member) func(bool) error {
	opts := ReplaceOptions{Old: fmt.Sprintf("%x", target.ID), Name: target.Name, PeerURLs: []string{c.newPeer()}, Deadline: 5 * c.patience}
	if opts.Name == "" {
		opts.Name = "new"
	}
	if w.IntN(3) == 0 {
		opts.PeerURLs = target.PeerURLs
	}
	opts.Added = func(command string) { c.join(opts, command) }
	return func(dry bool) error {
		opts.DryRun = dry
		_, err := Replace(ctx, c.tools, c.endpoints, opts)
		return err
	}
}

// join starts the new member.
func (w *world) join(opts ReplaceOptions, _ string) {
	s := w.server(w.added)
	s.dead, s.m.Name, s.m.ClientURLs = false, opts.Name, []string{"http://new"}
	w.urls["new"] = []*fakeServer{s}
}

// flaps reports whether a URL leads to different members, so that two readings can differ.
func (w *world) flaps() bool {
	for _, behind := range w.urls {
		if len(behind) > 1 {
			return true
		}
	}
	return false
}
