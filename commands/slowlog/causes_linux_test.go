package slowlog_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/slowlog"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

var (
	seeds      = flag.Int("seeds", 0, "number of times that TestLongCausesOfNewLogs brings about each cause; with three, each cause meets all versions of etcd")
	firstSeed  = flag.Int("first-seed", 0, "seed of the first time")
	withMatrix = flag.Bool("matrix", false, "TestLongCausesOfNewLogs also brings about the common causes at three strengths; this needs an idle machine")
	keepLogs   = flag.String("keep-logs", "", "directory in which TestLongCausesOfNewLogs keeps the logs of the members")
)

type scenario struct {
	name       string
	want       slowlog.Cause
	bringAbout func(*incident)
}

// TestLongCausesOfNewLogs brings about each cause on real servers, and gives the command only their logs.
// Its cases do not run side by side, because each would be a cause for the others.
func TestLongCausesOfNewLogs(t *testing.T) {
	need.SecondTier(t)
	if *seeds == 0 {
		t.Skip("runs in make test-seeds")
	}
	scenarios := []scenario{
		{"slow disk", slowlog.CauseDisk, (*incident).slowDisk},
		{"partition", slowlog.CauseNetwork, (*incident).partition},
		{"six pauses", slowlog.CauseProcessor, func(in *incident) { in.starve(6) }},
		{"large reads", slowlog.CauseLargeReads, (*incident).readMuch},
		{"many writes", slowlog.CauseManyWrites, (*incident).writeMuch},
		{"defragmentation", slowlog.CauseDefrag, (*incident).defragment},
		{"backup", slowlog.CauseSnapshot, (*incident).backUp},
		{"crash", slowlog.CauseRestart, (*incident).crash},
		{"two pauses", slowlog.CauseProcessor, func(in *incident) { in.wasPausedOnlyInSyncs = in.starve(2) == 2 }},
		{"syncs of 400 ms", slowlog.CauseDisk, (*incident).mildDisk},
	}
	if *withMatrix {
		scenarios = append(scenarios, matrix()...)
	}
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		for i, c := range scenarios {
			t.Run(fmt.Sprintf("%s/seed=%d", c.name, seed), func(t *testing.T) {
				in := newIncident(t, seed+i) // so that even one seed uses all versions
				c.bringAbout(in)
				t.Log(in.program)
				judge(t, in.keep(c.want))
			})
		}
	}
}

// TestLongPlannedChangesAreNoElections reads the log of each member alone, because only two of them report a transfer.
func TestLongPlannedChangesAreNoElections(t *testing.T) {
	need.SecondTier(t)
	for seed := range reference.Servers() {
		in := newIncident(t, seed)
		in.start(3, "--heartbeat-interval=500", "--election-timeout=5000")
		leader := in.leader()
		leader.Stop() // it hands over first
		leader.Start()
		in.leader()
		for _, m := range in.servers.Members {
			kinds := map[etcdlog.Kind]int{}
			reader := etcdlog.Reader{Visit: func(e etcdlog.Event) { kinds[e.Kind]++ }}
			if err := reader.Read(t.Context(), strings.NewReader(m.Log())); err != nil {
				t.Fatal(err)
			}
			got := [...]int{kinds[etcdlog.Election], kinds[etcdlog.Transfer], kinds[etcdlog.Stop], kinds[etcdlog.Start]}
			want := [...]int{0, 1, 0, 1}
			if m == leader {
				want = [...]int{0, 1, 1, 2}
			}
			if got != want {
				t.Errorf("%s, %s: elections, transfers, stops and starts are %v, want %v", in.program, m.Name, got, want)
			}
		}
	}
}

// incident is a cluster with innocent clients, to which something happens.
type incident struct {
	t       *testing.T
	random  *rand.Rand
	program reference.Program
	servers *etcdtest.Servers
	since   time.Time

	guiltyRange, guiltyClient string
	wasPausedOnlyInSyncs      bool
	mayBeUnnoticed            bool
	peerDelay                 time.Duration
}

func newIncident(t *testing.T, seed int) *incident {
	programs := reference.Servers()
	return &incident{t: t, random: rand.New(rand.NewPCG(uint64(seed), 0)), program: programs[seed%len(programs)]}
}

func (in *incident) start(members int, flags ...string) {
	if in.program != reference.Etcd35 && in.random.IntN(2) == 0 { // 3.5 has only JSON
		flags = append(flags, "--log-format=console")
	}
	in.servers = etcdtest.StartServers(in.t, etcdtest.ServerOptions{
		Program: in.program, Members: members, Fsync: true, PeerProxies: true, PeerDelay: in.peerDelay,
		Elections: true, // what etcd logs as slow depends on its timers
		Flags:     append(flags, "--log-level=info"),
	})
}

// begin ends the preparation, and starts clients that make small requests to each member until the test ends.
func (in *incident) begin() {
	in.since = time.Now()
	var clients sync.WaitGroup
	for _, m := range in.servers.Members {
		c := etcdtest.Client(in.t, m.Endpoint)
		for i := range 4 {
			key := fmt.Sprintf("/registry/leases/kube-node-lease/%s-%d", m.Name, i)
			clients.Go(func() {
				for in.t.Context().Err() == nil {
					ctx, cancel := context.WithTimeout(in.t.Context(), 3*time.Second)
					if rand.IntN(2) == 0 { // these are the victims
						_, _ = c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), ">", -1)).Then(clientv3.OpPut(key, "renewed")).Commit()
					} else {
						_, _ = c.Get(ctx, key)
					}
					cancel()
					time.Sleep(rand.N(300 * time.Millisecond))
				}
			})
		}
	}
	in.t.Cleanup(clients.Wait)
}

func (in *incident) leader() (leader *etcdtest.Server) {
	c := etcdtest.Client(in.t, in.servers.Endpoints()...)
	etcdtest.Until(in.t, "a leader", func(ctx context.Context) bool {
		for _, m := range in.servers.Members {
			status, err := c.Status(ctx, m.Endpoint)
			if err != nil || status.Leader == 0 {
				return false
			}
			if status.Leader == status.Header.MemberId {
				leader = m
			}
		}
		return leader != nil
	})
	return leader
}

func (in *incident) anyMember() *etcdtest.Server {
	return in.servers.Members[in.random.IntN(len(in.servers.Members))]
}

func (in *incident) between(least, most time.Duration) time.Duration {
	return least + time.Duration(in.random.Int64N(int64(most-least)))
}

// awaitMessages waits until the member has logged a text this often.
func (in *incident) awaitMessages(m *etcdtest.Server, text string, count int) {
	etcdtest.Until(in.t, text, func(context.Context) bool { return strings.Count(m.Log(), text) >= count })
}

// delaySyncs makes each fdatasync of the member take longer, as a slow disk does.
func (in *incident) delaySyncs(m *etcdtest.Server, delay time.Duration) (stop func()) {
	return in.delayNthSync(m, delay, 1)
}

func (in *incident) delayNthSync(m *etcdtest.Server, delay time.Duration, nth int) (stop func()) {
	strace := process.Start(in.t, process.Command{
		Path: need.Program(in.t, "strace"), Log: filepath.Join(in.t.TempDir(), "strace.log"),
		Args: []string{"-f", "-p", strconv.Itoa(m.PID()), "-e", "trace=fdatasync", "-e", fmt.Sprintf("inject=fdatasync:delay_enter=%d:when=1+%d", delay.Microseconds(), nth)},
	})
	strace.Await(func(context.Context) bool { return strings.Contains(strace.Log(), "attached") })
	return strace.Stop
}

// guilty returns a client with an address of its own, and chooses its range.
func (in *incident) guilty(m *etcdtest.Server) *clientv3.Client {
	ranges := []string{"/registry/pods/", "/registry/example.com/widgets/", "/app/sessions/"}
	in.guiltyRange = ranges[in.random.IntN(len(ranges))]
	in.guiltyClient = fmt.Sprintf("127.0.0.%d", 2+in.random.IntN(250))
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(in.guiltyClient)}}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", address)
	}
	return etcdtest.ClientOf(in.t, clientv3.Config{Endpoints: []string{m.Endpoint}, DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)}})
}

// repeat sends a request from many goroutines until stop is called.
func (in *incident) repeat(goroutines int, request func(ctx context.Context, goroutine int)) (stop func()) {
	ctx, cancel := context.WithCancel(in.t.Context())
	var all sync.WaitGroup
	for i := range goroutines {
		all.Go(func() {
			for ctx.Err() == nil {
				request(ctx, i)
			}
		})
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// slowDisk also has a client that reads much. It is a victim.
func (in *incident) slowDisk() {
	in.start(3)
	m := in.anyMember()
	c := etcdtest.Client(in.t, m.Endpoint)
	etcdtest.Fill(in.t, c, "/registry/pods/", 1000, 2000)
	in.begin()
	defer in.delaySyncs(m, in.between(1100*time.Millisecond, 1800*time.Millisecond))()
	defer in.repeat(2, func(ctx context.Context, _ int) { _, _ = c.Get(ctx, "/registry/pods/", clientv3.WithPrefix()) })()
	in.awaitMessages(m, "slow fdatasync", 3)
}

// mildDisk stays below the second from which etcd reports a sync. It also checks the histograms that a node shows.
func (in *incident) mildDisk() {
	in.start(1)
	m := in.anyMember()
	in.beginWithLists(m)
	defer in.delaySyncs(m, 400*time.Millisecond)()
	const slowWrite = `"header:`
	in.awaitMessages(m, slowWrite, strings.Count(m.Log(), slowWrite)+4)

	var out clitest.LockedBuffer
	node := fstest.MapFS{
		"etc/etcd/etcd.conf": {Data: []byte("ETCD_NAME=m1\nETCD_LOG_OUTPUTS=/etcd.log\nETCD_LISTEN_CLIENT_URLS=" + m.Endpoint + "\n")},
		"etcd.log":           {Data: []byte(m.Log()), ModTime: time.Now()},
	}
	env := clitest.NewEnv(in.t, nil, &out, &out)
	env.Machine = machinetest.New(in.t, node)
	commands.Main(in.t.Context(), []string{"etcdkit", "slowlog", "--discover", "etcd.conf"}, env)
	if want := "commits took more than 32 ms, which points to the disk"; !strings.Contains(out.String(), want) {
		in.t.Errorf("the result on the node lacks %q:\n%s", want, out.String())
	}
}

func (in *incident) partition() {
	in.start(3)
	in.begin()
	m := in.anyMember()
	defer m.HoldPeers()()
	const campaign = "is starting a new election"
	in.awaitMessages(m, campaign, strings.Count(m.Log(), campaign)+4)
	in.awaitMessages(m, "request stats", 4)
}

// starve gives the leader no processor for seconds, again and again, as a hypervisor or a tight limit does.
// If a pause falls into a sync, etcd reports that sync as slow, just as with a slow disk.
func (in *incident) starve(pauses int) (inSyncs int) {
	in.start(3, "--election-timeout=4000")
	leader := in.leader()
	in.begin()
	slowSyncs := func() int { return strings.Count(leader.Log(), "slow fdatasync") }
	for range pauses {
		time.Sleep(in.between(300*time.Millisecond, 600*time.Millisecond)) // a hypervisor does not wait for a sync
		reported := strings.Count(leader.Log(), "heartbeat on time")
		before := slowSyncs()
		leader.Pause()
		time.Sleep(in.between(1500*time.Millisecond, 2500*time.Millisecond))
		leader.Resume()
		in.awaitMessages(leader, "heartbeat on time", reported+1)
		if slowSyncs() > before {
			inSyncs++
		}
	}
	return inSyncs
}

func (in *incident) readMuch() {
	in.start(1)
	m := in.anyMember()
	c := in.guilty(m)
	etcdtest.Fill(in.t, c, in.guiltyRange+"shop/", 7000+in.random.IntN(3000), 2000)
	in.begin()
	defer in.repeat(24, func(ctx context.Context, _ int) { _, _ = c.Get(ctx, in.guiltyRange, clientv3.WithPrefix()) })()
	in.awaitMessages(m, in.guiltyClient+":", 40)
}

func (in *incident) writeMuch() {
	in.start(1)
	m := in.anyMember()
	c := in.guilty(m)
	value := strings.Repeat("v", 30_000+in.random.IntN(20_000))
	in.begin()
	defer in.repeat(3000, func(ctx context.Context, i int) { _, _ = c.Put(ctx, in.guiltyRange+"shop/"+strconv.Itoa(i), value) })()
	in.awaitMessages(m, in.guiltyClient+":", 2000)
}

// defragment uses a disk that is slow, but not slow enough to be reported, in the place of a large database.
func (in *incident) defragment() {
	in.start(1)
	m := in.anyMember()
	c := etcdtest.Client(in.t, m.Endpoint)
	etcdtest.Fill(in.t, c, "/registry/pods/", 20_000+in.random.IntN(10_000), 500)
	in.begin()
	defer in.delaySyncs(m, in.between(150*time.Millisecond, 250*time.Millisecond))()
	if _, err := c.Defragment(in.t.Context(), m.Endpoint); err != nil {
		in.t.Fatal(err)
	}
	in.awaitMessages(m, "request stats", 5)
}

// backUp reads a snapshot slowly, and delays the syncs meanwhile, as a backup to the same disk does.
func (in *incident) backUp() {
	in.start(1)
	m := in.anyMember()
	c := etcdtest.Client(in.t, m.Endpoint)
	etcdtest.Fill(in.t, c, "/registry/pods/", 5000, 8000)
	in.begin()
	snapshot, err := c.Snapshot(in.t.Context())
	if err != nil {
		in.t.Fatal(err)
	}
	defer snapshot.Close()
	stop := in.delaySyncs(m, in.between(350*time.Millisecond, 500*time.Millisecond))
	in.awaitMessages(m, "request stats", 12)
	stop()
	for buffer := make([]byte, 1<<20); err == nil; {
		_, err = snapshot.Read(buffer)
	}
	in.awaitMessages(m, "successfully sent database snapshot", 1)
}

func (in *incident) crash() {
	in.start(3)
	leader := in.leader()
	in.begin()
	leader.Kill()
	survivor := in.servers.Members[slices.IndexFunc(in.servers.Members, (*etcdtest.Server).Running)]
	in.awaitMessages(survivor, "raft.node: ", 3) // the first leader, its loss, and the next one
	leader.Start()
}

// keep returns a directory with the truth and the logs of all members.
func (in *incident) keep(cause slowlog.Cause) (dir string) {
	dir = in.t.TempDir()
	if *keepLogs != "" {
		_, scenario, _ := strings.Cut(in.t.Name(), "/")
		dir = filepath.Join(*keepLogs, strings.NewReplacer("/", "_", "=", "").Replace(scenario))
	}
	logs := map[string]string{}
	for _, m := range in.servers.Members {
		logs[m.Name] = m.Log()
	}
	keep(in.t, dir, truth{cause, in.since, in.guiltyRange, in.guiltyClient, in.wasPausedOnlyInSyncs, in.mayBeUnnoticed}, logs)
	return dir
}
