package maintain

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/quorum"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
)

// world is the real state of a simulated cluster. The code under test sees it only through the
// endpoints. The packages of raft decide whether the cluster has quorum.
type world struct {
	*rand.Rand
	t       *testing.T
	mu      sync.Mutex
	id      uint64
	members []*fakeServer // of the member list
	others  []*fakeServer // processes of another cluster
	urls    map[string][]*fakeServer
	keys    map[string]string
	built   *tracker.Config // of the present members
	commit  uint64
	history bool   // a compaction was requested
	added   uint64 // ID of the member that was added last

	version string   // of all servers; the newest if empty
	changes int      // requests that changed something
	harm    []string // changes that cost quorum or were useless
}

// fakeServer is the process of a member.
type fakeServer struct {
	w        *world
	cluster  uint64
	m        *pb.Member
	dead     bool // refuses connections
	stopped  bool // accepts connections but never answers
	cut      bool // cut off from its peers
	stale    bool // still reports the old leader
	norights bool // refuses reads for lack of permissions
	lags     bool // a learner that needs more time
	applied  uint64
	size     int64
	quota    int64
	alarms   []pb.AlarmType
}

func (s *fakeServer) connected() bool { return !s.dead && !s.stopped && !s.cut }

// config returns the configuration of the cluster, built by raft.
func (w *world) config() tracker.Config {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.built != nil {
		return *w.built
	}
	cs := &raftpb.ConfState{}
	for _, s := range w.members {
		if s.m.IsLearner {
			cs.Learners = append(cs.Learners, s.m.ID)
		} else {
			cs.Voters = append(cs.Voters, s.m.ID)
		}
	}
	cfg, _, err := confchange.Restore(confchange.Changer{Tracker: tracker.MakeProgressTracker(1, 0), LastIndex: 1}, cs)
	if err != nil {
		w.t.Errorf("raft refuses the members: %v", err) // not Fatal: the code under test calls this in its own goroutines
	}
	w.built = &cfg
	return cfg
}

// serves asks raft whether the connected voters, except some, have quorum.
func (w *world) serves(cfg tracker.Config, without ...uint64) bool {
	votes := map[uint64]bool{}
	for _, s := range w.members {
		votes[s.m.ID] = s.connected() && !slices.Contains(without, s.m.ID)
	}
	return cfg.Voters.VoteResult(votes) == quorum.VoteWon
}

// change returns the configuration after raft has applied a change.
func (w *world) change(kind raftpb.ConfChangeType, id uint64) (tracker.Config, error) {
	cfg := w.config()
	progress := tracker.MakeProgressTracker(1, 0)
	progress.Config = cfg
	for _, s := range w.members {
		progress.Progress[s.m.ID] = &tracker.Progress{IsLearner: s.m.IsLearner, Inflights: tracker.NewInflights(1, 0), Next: 2, Match: 1}
	}
	cc := &raftpb.ConfChangeSingle{Type: kind.Enum(), NodeId: new(id)}
	after, _, err := confchange.Changer{Tracker: progress, LastIndex: 1}.Simple(cc)
	return after, err
}

func (w *world) leader() uint64 {
	if !w.serves(w.config()) {
		return 0
	}
	for _, s := range w.members {
		if s.connected() && !s.m.IsLearner {
			return s.m.ID
		}
	}
	return 0
}

// canLose tries out how many of the voters that are alive may fail in the worst case.
func (w *world) canLose() int {
	var living []uint64
	for _, s := range w.members {
		if s.connected() && !s.m.IsLearner {
			living = append(living, s.m.ID)
		}
	}
	cfg := w.config()
	for n := range len(living) + 1 {
		if !w.serves(cfg, living[:n]...) {
			return max(0, n-1)
		}
	}
	return len(living)
}

// alive reports whether the member really takes part in the cluster.
func (w *world) alive(id uint64) bool {
	s := w.server(id)
	return s != nil && s.connected() && !s.lags && w.serves(w.config())
}

func (w *world) server(id uint64) *fakeServer {
	i := slices.IndexFunc(w.members, func(s *fakeServer) bool { return s.m.ID == id })
	if i < 0 {
		return nil
	}
	return w.members[i]
}

func (w *world) hurt(format string, args ...any) {
	w.harm = append(w.harm, fmt.Sprintf(format, args...))
}

// dial connects to one of the processes behind a URL.
func (w *world) dial(url string) *fakeClient {
	behind := w.urls[cluster.WithoutScheme(url)]
	if len(behind) == 0 {
		return &fakeClient{}
	}
	return &fakeClient{w: w, s: w.pick(behind), behind: behind}
}

// pick chooses a process like a load balancer.
func (w *world) pick(from []*fakeServer) *fakeServer {
	w.mu.Lock()
	defer w.mu.Unlock()
	return from[w.IntN(len(from))]
}

func (w *world) tools() Tools {
	return Tools{
		Dial:    func(_ context.Context, url string) (ask.Client, error) { return w.dial(url), nil },
		Operate: func(_ context.Context, url string) (Operator, error) { return w.dial(url), nil },
		Lock: func(context.Context, time.Duration) (Lock, error) {
			return freeLock{}, nil
		},
	}
}

type freeLock struct{}

func (freeLock) Lost() <-chan struct{}         { return nil }
func (freeLock) Check(context.Context) error   { return nil }
func (freeLock) Follow([]string)               {}
func (freeLock) Release(context.Context) error { return nil }

var errNoConnection = errors.New("connection refused")

// outOfService records harm if quorum needs the member that is blocked. While NOSPACE is armed, writes fail anyway.
func (w *world) outOfService(id uint64) {
	cfg := w.config()
	healthy := !slices.ContainsFunc(w.members, func(s *fakeServer) bool { return !s.m.IsLearner && !s.connected() })
	full := slices.ContainsFunc(w.members, func(s *fakeServer) bool { return slices.Contains(s.alarms, pb.AlarmType_NOSPACE) })
	if !healthy && !full && w.serves(cfg) && !w.serves(cfg, id) {
		w.hurt("%x was taken out of service, and the others have no quorum", id)
	}
}

// reconfigured records harm if a membership change costs quorum.
func (w *world) reconfigured(kind raftpb.ConfChangeType, id uint64, apply func()) error {
	after, err := w.change(kind, id)
	if err != nil {
		return err
	}
	apply()
	w.built = nil
	if !w.serves(after) {
		w.hurt("%v of %x cost the quorum", kind, id)
	}
	return nil
}

// strictVersion is the newest one that accepts no member while any voter is down.
const strictVersion = "3.6.10"

// acceptsMember is etcd's --strict-reconfig-check, which is on by default: it counts a new
// member, learner or not, as a voter that is down.
func (w *world) acceptsMember() bool {
	voters := slices.DeleteFunc(slices.Clone(w.members), func(s *fakeServer) bool { return s.m.IsLearner })
	if w.version == strictVersion {
		return !slices.ContainsFunc(voters, func(s *fakeServer) bool { return !s.connected() })
	}
	after, err := w.change(raftpb.ConfChangeAddNode, 0xabc)
	return len(voters) == 1 || (err == nil && w.serves(after))
}
