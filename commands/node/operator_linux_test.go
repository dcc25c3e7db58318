package node_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

var (
	seeds        = flag.Int("seeds", 6, "number of sequences that TestLongRandomOperator types")
	firstSeed    = flag.Int("first-seed", 0, "seed of the first one")
	otherProgram = flag.String("program", "", "absolute path of another build of etcdkit, which TestLongRandomOperator runs instead of this one")
)

// TestLongRandomOperator types node commands by seed, on one machine or on several at once, and interrupts some. It
// checks the invariants of operator_invariants_linux_test.go after each step. Then it follows the printed next steps,
// which must lead to a healthy cluster.
//
// A sequence that fails prints its trace; with -v, each one does. The seed decides what is typed in a given state. It
// does not decide the races, so a failure may need -count to appear again.
func TestLongRandomOperator(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			if isolatedWith(t, reference.Etcd37, "-seeds=1", fmt.Sprint("-first-seed=", seed), "-program="+*otherProgram) {
				newOperator(t, uint64(seed)).work()
			}
		})
	}
}

// An operator types one sequence.
type operator struct {
	*rand.Rand
	t      *testing.T
	seed   uint64
	all    []*machine
	backup string // it is older than each write of the oracle
	oracle *oracle
	ledger ledger
	trace  *trace

	step    int
	seen    scan      // after the last step
	results []outcome // of the last step
}

const (
	randomSteps = 10
	ownData     = "/var/lib/etcd"
	apiManifest = manifests + "kube-apiserver.yaml"
)

func newOperator(t *testing.T, seed uint64) *operator {
	o := &operator{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, seed: seed, trace: &trace{began: time.Now()}}
	repository := t.TempDir()
	t.Cleanup(func() {
		t.Logf("the trace of seed %d:\n%s", seed, strings.ReplaceAll(o.trace.String(), repository, "REPO"))
	})
	size := oneOf(o, 3, 3, 3, 3, 5)
	systemd := o.chance(40)
	o.all = newCluster(t, size, systemd, "election-timeout=500", "log-level=error", "enable-grpc-gateway=false")
	layout := o.varySettings()
	o.trace.add("%d machines with %s", size, layout)

	o.backup = repository + "/latest"
	if saved := o.execute(order{on: o.all[0], line: "snapshot save " + repository + "/"}); saved.code != 0 {
		t.Fatal("the backup has failed")
	}
	o.oracle = newOracle(t, o.all)
	o.ledger = newLedger()
	for _, m := range o.all {
		m.mu.Lock()
		m.habits = habits{startDelay: o.upTo(time.Second), restarts: true, onAPIStart: func() { o.watchAPIStart(m) }}
		m.mu.Unlock()
	}
	o.take()
	return o
}

// varySettings gives the machines the settings of nodes that have joined one after the other, as with kubeadm, and
// selects one of the ways to write a unit. It returns a description.
func (o *operator) varySettings() string {
	var members []string
	for _, m := range o.all {
		members = append(members, m.name+"=https://"+m.address+":2380")
	}
	state := "\n    - --initial-cluster-state=existing"
	if o.all[0].systemd {
		state = "\nETCD_INITIAL_CLUSTER_STATE=existing"
	}
	for i, m := range o.all {
		m.write(m.settings(), strings.Replace(m.read(m.settings()), strings.Join(members, ","), strings.Join(members[:i+1], ",")+state, 1))
	}
	if !o.all[0].systemd {
		return "static pods"
	}
	layout := "units"
	for _, m := range o.all { // the rig runs etcd as root, and health would report the owner of its files
		m.write(etcdUnit, strings.Replace(m.read(etcdUnit), "User=etcd\n", "", 1))
	}
	if o.chance(40) {
		layout += " without EnvironmentFile"
		for _, m := range o.all {
			m.write(etcdUnit, "[Service]\nExecStart=/usr/bin/etcd\nEnvironment="+strings.Join(strings.Fields(m.read(variables)), "\nEnvironment=")+"\n")
			must(o.t, os.Remove(m.root+variables))
		}
	}
	if o.chance(50) {
		layout += ", and API servers in static pods"
		for _, m := range o.all {
			m.write(apiManifest, pod("kube-apiserver", "bind-address="+m.address, "etcd-servers=https://"+m.address+":2379"))
		}
	}
	return layout
}

func (o *operator) work() {
	for i := range uint64(randomSteps) {
		o.Rand = rand.New(rand.NewPCG(o.seed, i+1)) // a race that ends differently does not shift the later choices
		o.randomStep()
	}
	o.trace.add("\nFrom here on, the operator follows the printed next steps.")
	for _, m := range o.all {
		if o.seen.of(m).isOff {
			o.take(order{on: m, power: powerOn})
		}
	}
	o.recoverCluster()
}

func (o *operator) chance(percent int) bool { return o.IntN(100) < percent }

func (o *operator) upTo(limit time.Duration) time.Duration {
	return time.Duration(o.Int64N(int64(limit))).Round(time.Millisecond)
}

func oneOf[T any](o *operator, choices ...T) T { return choices[o.IntN(len(choices))] }

// randomStep leaves at least one machine on.
func (o *operator) randomStep() {
	on := o.seen.machines(func(s sight) bool { return !s.isOff })
	off := o.seen.machines(func(s sight) bool { return s.isOff })
	o.Shuffle(len(on), func(i, j int) { on[i], on[j] = on[j], on[i] })
	var advised []advice
	for _, result := range o.results {
		advised = append(advised, o.adviceIn(result)...)
	}
	switch {
	case off != nil && o.chance(30):
		o.take(ordersFor(off, order{power: powerOn})...)
	case len(on) > 1 && o.chance(7):
		o.take(ordersFor(on[:1+o.IntN(len(on)-1)], order{power: oneOf(o, powerOff, powerOff, powerCycle)})...)
	case advised != nil && o.chance(30):
		next := oneOf(o, advised...)
		for _, line := range next.lines {
			o.take(o.disturb(ordersFor(next.on, order{line: line}))...)
		}
	default:
		o.take(o.disturb(o.randomOrders(on, off))...)
	}
}

// randomOrders returns commands for the first few of the machines that are on.
func (o *operator) randomOrders(on, off []*machine) (orders []order) {
	verb := o.randomVerb()
	count := oneOf(o, 1, 1, 2, 2, len(on))
	if verb == "stop" {
		count = oneOf(o, 1, len(on)-1, len(on), len(on))
	}
	isMixed := o.chance(20)
	for _, m := range on[:min(count, len(on))] {
		if isMixed {
			verb = o.randomVerb()
		}
		orders = append(orders, order{on: m, line: o.randomLine(verb, off)})
	}
	return orders
}

// randomVerb prefers the commands that get past their guards in the present state. Otherwise, few sequences would
// have a restore.
func (o *operator) randomVerb() string {
	running := len(o.seen.machines(sight.answers))
	switch {
	case running == 0:
		return oneOf(o, "restore", "restore", "restore", "restore", "start", "start", "start", "rejoin")
	case len(o.seen.clusters) == 0:
		return oneOf(o, "restore", "restore", "start", "start", "stop", "stop", "rejoin")
	case running < len(o.all):
		return oneOf(o, "rejoin", "rejoin", "rejoin", "start", "start", "stop", "stop", "stop", "restore")
	}
	return oneOf(o, "stop", "stop", "stop", "stop", "stop", "rejoin", "rejoin", "start", "restore")
}

func (o *operator) randomLine(verb string, off []*machine) string {
	line := "node " + verb
	if verb == "restore" {
		line += " " + oneOf(o, o.backup, o.backup, ownData)
		if off != nil && o.chance(80) {
			line += " --lost " + namesOfMachines(off)
		}
	}
	switch {
	case verb == "stop" && o.chance(25):
		line += " --abandon"
	case verb != "stop" && o.chance(4):
		line += " --force"
	}
	return line
}

// disturb spreads the starts of the commands over a second, and interrupts some of them.
func (o *operator) disturb(orders []order) []order {
	orders = slices.DeleteFunc(orders, func(next order) bool { return o.seen.of(next.on).isOff })
	for i := range orders {
		if i > 0 && o.chance(50) {
			orders[i].delay = o.upTo(time.Second)
		}
		risk := 10
		if orders[i].isJob() {
			risk = 30
		}
		if !o.chance(risk) {
			continue
		}
		cut := &interruption{place: o.Float64(), signal: oneOf(o, syscall.SIGKILL, syscall.SIGKILL, syscall.SIGINT), after: oneOf(o, 0, o.upTo(time.Second/2))}
		cut.reboots = cut.signal == syscall.SIGKILL && o.chance(50)
		orders[i].cut = cut
	}
	return orders
}

// take carries out orders at the same time, waits until the machines have settled, and checks all invariants.
func (o *operator) take(orders ...order) {
	o.step++
	o.trace.add("\nStep %d", o.step)
	s := step{before: o.seen, outcomes: make([]outcome, len(orders))}
	o.ledger.beginStep()
	var running sync.WaitGroup
	for i, next := range orders {
		running.Go(func() {
			time.Sleep(next.delay)
			s.outcomes[i] = o.execute(next)
			o.checkAtExit(s.outcomes[i])
		})
	}
	running.Wait()
	s.after = o.oracle.scan(o.step)
	o.seen = s.after
	o.results = s.outcomes
	o.trace.add("%s", o.seen)
	o.checkStep(s)
	if o.t.Failed() {
		o.t.FailNow()
	}
}

func namesOfMachines(machines []*machine) string {
	var names []string
	for _, m := range machines {
		names = append(names, m.name)
	}
	return strings.Join(names, ",")
}
