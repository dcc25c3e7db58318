package maintain

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// serversAtOnce is the number of clusters that run at the same time. Most of the time, they wait for
// members that do not answer.
const serversAtOnce = 8

// TestLongModelOnServers is TestLongModelOfBrokenClusters on real servers: upstream's
// etcd in all supported versions, killed, stopped and cut off. One cluster is
// run again with -run 'TestLongModelOnServers/seed_7$'.
func TestLongModelOnServers(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	seeds := make(chan uint64)
	var workers sync.WaitGroup
	for range serversAtOnce {
		workers.Go(func() {
			for seed := range seeds {
				t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) { newServerWorld(t, seed).check() })
			}
		})
	}
	for seed := range uint64(serverClusters) {
		seeds <- seed
	}
	close(seeds)
	workers.Wait()
}

// serverWorld is a world whose members are real processes. etcd itself confirms their state.
type serverWorld struct {
	*world
	servers   *etcdtest.Servers
	processes map[uint64]*etcdtest.Server // by member ID
	endpoints []string
	newest    reference.Program // among the members; a new one must not be older
	spare     *etcdtest.Server  // of a replacement
}

func newServerWorld(t *testing.T, seed uint64) *serverWorld {
	r := rand.New(rand.NewPCG(seed, 1237))
	w := &serverWorld{world: &world{Rand: r, t: t, urls: map[string][]*fakeServer{}}, processes: map[uint64]*etcdtest.Server{}}
	w.startAll()
	w.addLearner()
	w.readList()
	w.armAlarms()
	w.breakMembers()
	w.waitForFreedSpace()
	return w
}

// startAll starts the voters, with one version or two successive ones.
func (w *serverWorld) startAll() {
	versions := reference.Servers()
	older := w.IntN(len(versions))
	newer := min(older+w.IntN(2), len(versions)-1)
	w.newest = versions[newer]
	voters := []int{1, 2, 3, 3, 3, 4, 5}[w.IntN(7)]
	w.servers = etcdtest.NewServers(w.t, etcdtest.ServerOptions{
		Grows: true, Elections: true,
		Program: versions[older], Members: voters, PeerProxies: true,
		Flags: []string{"--strict-reconfig-check=false"}, // only the guards protect quorum
	})
	copied := w.IntN(6) == 0
	for i, s := range w.servers.Members {
		if w.IntN(2) == 0 {
			s.Use(w.newest)
		}
		s.AddFlags(fmt.Sprintf("--quota-backend-bytes=%d", quotaOf(i)))
		if copied { // all advertise the URL of the first member
			s.AddFlags("--advertise-client-urls", w.servers.Members[0].Endpoint)
		}
	}
	w.servers.Start()
	if voters > 1 && w.IntN(6) == 0 { // a name is published at every start
		s := w.servers.Members[voters-1]
		s.Stop()
		s.AddFlags("--name", w.servers.Members[0].Name)
		s.Start()
	}
}

// quotaOf returns a different quota for each member, which identifies its answers.
func quotaOf(i int) int64 { return 1<<30 + int64(i)<<20 }

// addLearner adds a learner to some clusters, which may never be started.
func (w *serverWorld) addLearner() {
	if w.IntN(3) > 0 {
		return
	}
	client := w.client(w.servers.Endpoints()...)
	s := w.servers.Join(w.t)
	s.Use(w.newest)
	s.AddFlags(fmt.Sprintf("--quota-backend-bytes=%d", quotaOf(len(w.servers.Members)-1)))
	w.must("add a learner", func(ctx context.Context) error {
		_, err := client.MemberAddAsLearner(ctx, []string{s.PeerURL})
		if etcd.Is(err, rpctypes.ErrPeerURLExist) { // the answer to an earlier attempt was lost
			return nil
		}
		return err
	})
	if w.IntN(3) > 0 {
		s.Start()
	}
}

// readList reads the members from the cluster after all have published their URLs.
func (w *serverWorld) readList() {
	client := w.client(w.servers.Members[0].Endpoint)
	w.must("read the member list", func(ctx context.Context) error {
		list, err := client.MemberList(ctx)
		if err != nil {
			return err
		}
		w.id, w.members = list.Header.ClusterId, nil
		for _, m := range list.Members {
			i := slices.IndexFunc(w.servers.Members, func(s *etcdtest.Server) bool { return slices.Contains(m.PeerURLs, s.PeerURL) })
			s := w.servers.Members[i]
			if len(m.ClientURLs) == 0 && s.Running() {
				return fmt.Errorf("%s has not published its URLs", s.Name)
			}
			w.processes[m.ID] = s
			w.members = append(w.members, &fakeServer{w: w.world, cluster: w.id, m: m, dead: !s.Running(), quota: quotaOf(i)})
		}
		return nil
	})
}

func (w *serverWorld) armAlarms() {
	kind := pb.AlarmType_NOSPACE
	if w.IntN(8) == 0 {
		kind = pb.AlarmType_CORRUPT
	}
	if w.IntN(4) > 0 {
		return
	}
	client := w.client(w.servers.Members[0].Endpoint)
	s := w.members[w.IntN(len(w.members))]
	w.must("arm an alarm", func(ctx context.Context) error {
		_, err := pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: s.m.ID, Alarm: kind})
		return err
	})
	s.alarms = append(s.alarms, kind)
}

// breakMembers kills, stops and cuts off some members, and chooses the endpoints for the commands.
func (w *serverWorld) breakMembers() {
	trouble := w.Float64() * 0.7
	for _, s := range w.members {
		process := w.processes[s.m.ID]
		if w.IntN(2) == 0 {
			w.endpoints = append(w.endpoints, process.Endpoint)
		}
		if s.dead || w.Float64() >= trouble {
			continue
		}
		kind := w.IntN(3)
		if kind == 2 && len(w.config().Voters.IDs()) == 1 && !s.m.IsLearner {
			continue // it needs nobody
		}
		switch kind {
		case 0:
			process.Kill()
			s.dead = true
		case 1:
			process.Pause()
			s.stopped = true
		case 2:
			process.CutPeers()
			s.cut = true
		}
	}
	if len(w.endpoints) == 0 {
		w.endpoints = []string{w.servers.Members[0].Endpoint}
	}
}

// waitForFreedSpace waits until the members of etcd serve reads exactly as the model predicts.
func (w *serverWorld) waitForFreedSpace() {
	for _, s := range w.members {
		if s.m.IsLearner || s.dead || s.stopped {
			continue
		}
		client := w.client(w.processes[s.m.ID].Endpoint)
		serves := s.connected() && w.serves(w.config())
		w.must(fmt.Sprintf("%s serves reads: %t", s.m.Name, serves), func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			_, err := client.Get(ctx, ask.ProbeKey)
			if (err == nil) != serves {
				return fmt.Errorf("a read ends with %w", err)
			}
			return nil
		})
	}
}

func (w *serverWorld) client(endpoints ...string) *clientv3.Client {
	return etcdtest.Client(w.t, endpoints...)
}

// must retries fn until it succeeds.
func (w *serverWorld) must(what string, fn func(context.Context) error) {
	w.t.Helper()
	var last error
	defer func() {
		if last != nil {
			w.t.Logf("%s: %v\n%s", what, last, w)
		}
	}()
	etcdtest.Until(w.t, what, func(ctx context.Context) bool {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		last = fn(ctx)
		return last == nil
	})
}

// tools returns tools for the real servers that record the changes of a command.
func (w *serverWorld) tools() Tools {
	open := func(ctx context.Context, endpoints ...string) (*clientv3.Client, error) {
		return etcd.Dial(ctx, etcd.Config{Endpoints: endpoints, DialTimeout: time.Minute, FailFast: true})
	}
	return Tools{
		Dial:      func(ctx context.Context, url string) (ask.Client, error) { return open(ctx, url) },
		Scrape:    ask.Scraper(http.DefaultClient, nil),
		Handshake: ask.Handshaker(nil, new(net.Dialer).DialContext),
		Ping:      ask.Pinger(nil, new(net.Dialer).DialContext),
		AskPeer: func(ctx context.Context, url string) (etcd.Roster, error) {
			return etcd.AskPeer(ctx, &http.Transport{DisableKeepAlives: true}, url)
		},
		Operate: func(ctx context.Context, url string) (Operator, error) {
			client, err := open(context.WithoutCancel(ctx), url)
			return &watchedOperator{client, w}, err
		},
		Lock: func(ctx context.Context, ttl time.Duration) (Lock, error) {
			w.changes++
			client, err := open(context.WithoutCancel(ctx), w.endpoints...)
			if err != nil {
				return nil, err
			}
			w.t.Cleanup(func() { _ = client.Close() })
			return AcquireLock(ctx, client, ttl)
		},
		LocalLock: func() (Lock, error) { return freeLock{}, nil },
	}
}

func (w *serverWorld) check() {
	ctx, seen := w.t.Context(), map[string]int{}
	facts, err := ask.Gather(ctx, w.tools().Doors, w.endpoints, cluster.Options{Reads: 1, Sample: time.Millisecond})
	if err != nil {
		w.t.Fatal(err)
	}
	w.checkSight(seen, facts)
	w.checkQuotas(facts)
	w.checkGuards(seen, facts)
	served := w.serves(w.config())
	w.checkCommand(ctx, seen, commandWorld{
		tools: w.tools(), endpoints: w.endpoints, patience: 10 * time.Second, newPeer: w.newPeer, join: w.join,
	})
	w.changeMembers(ctx)
	if served {
		w.stillServes()
	}
	if len(w.harm) > 0 {
		w.t.Errorf("endpoints %v: %s\n%s", w.endpoints, strings.Join(w.harm, "\n"), w)
	}
	w.t.Log(seen)
}

// checkQuotas checks that the facts of each member contain its own quota.
func (w *serverWorld) checkQuotas(facts cluster.Facts) {
	for _, m := range facts.Members {
		if s := w.server(m.ID); s != nil && m.Status != nil && m.Status.QuotaBytes != 0 && m.Status.QuotaBytes != s.quota {
			w.hurt("%s has the quota %d, but really %d", m.Named(), m.Status.QuotaBytes, s.quota)
		}
	}
}

// changeMembers runs the changes that the guards accept.
func (w *serverWorld) changeMembers(ctx context.Context) {
	facts, err := ask.Gather(ctx, w.tools().Doors, w.endpoints, cluster.Options{Reads: 1})
	target := w.members[w.IntN(len(w.members))]
	speaker, ok := facts.Speaker(target.m.ID)
	if err != nil || !ok || speaker.ID == target.m.ID {
		return
	}
	client, err := w.tools().Operate(ctx, speaker.Endpoint)
	if err != nil {
		w.t.Fatal(err)
	}
	defer client.Close()
	if target.m.IsLearner && w.IntN(2) == 0 {
		if _, err := GuardPromote(facts, target.m.ID); err == nil {
			_, _ = client.MemberPromote(ctx, target.m.ID) // a refusal by etcd is harmless
		}
		return
	}
	if _, err := GuardRemove(facts, target.m.ID); err == nil {
		_, _ = client.MemberRemove(ctx, target.m.ID)
	}
}

// stillServes checks that the cluster still has quorum.
func (w *serverWorld) stillServes() {
	var left []string
	for _, s := range w.members {
		if s.connected() && !s.m.IsLearner {
			left = append(left, w.processes[s.m.ID].Endpoint)
		}
	}
	if len(left) == 0 {
		w.hurt("no connected voter is left")
		return
	}
	client := w.client(left...)
	w.must("the cluster serves after the changes", func(ctx context.Context) error {
		_, err := client.Get(ctx, ask.ProbeKey)
		return err
	})
}

// newPeer reserves the URLs of the new member of a replacement.
func (w *serverWorld) newPeer() string {
	w.spare = w.servers.Join(w.t)
	w.spare.Use(w.newest)
	return w.spare.PeerURL
}

// join starts the new member of a replacement with the settings of the printed command. If it has
// the peer URL of the old member, it replaces the old process.
func (w *serverWorld) join(opts ReplaceOptions, command string) {
	p := w.spare
	if opts.PeerURLs[0] != p.PeerURL {
		p = w.servers.Members[slices.IndexFunc(w.servers.Members, func(s *etcdtest.Server) bool { return s.PeerURL == opts.PeerURLs[0] })]
		p.MendPeers()
		if p.Running() {
			p.Kill()
		}
		if err := os.RemoveAll(p.DataDir); err != nil {
			w.t.Fatal(err)
		}
	}
	_, initial, _ := strings.Cut(command, "--initial-cluster ")
	initial, _, _ = strings.Cut(initial, " ")
	p.AddFlags("--name", opts.Name, "--initial-cluster", strings.Trim(initial, "'"), "--initial-cluster-state", "existing")
	p.Launch()
	s := w.server(w.added)
	w.processes[s.m.ID], s.dead = p, false
}
