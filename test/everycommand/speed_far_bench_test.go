//go:build bench && linux

package everycommand_test

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// roundTrip is the distance to etcd and to the store in a far run.
const roundTrip = 50 * time.Millisecond

// runFar repeats the trials that need a server, at a distance. They mostly wait, so they overlap. Those of the same input
// run in turn, or each would also wait for the server's work for the others.
func (s *speedRun) runFar(trials []*trial) {
	trials = slices.DeleteFunc(slices.Clone(trials), func(t *trial) bool {
		return t.near.requests() == 0 || t.nearErr != nil || t.row.givesUp > 0
	})
	slices.SortStableFunc(trials, func(a, b *trial) int { return cmp.Compare(b.near.requests(), a.near.requests()) }) // the longest first
	inUse := map[*input]*sync.Mutex{}
	for _, t := range trials {
		inUse[t.in] = new(sync.Mutex)
	}
	for in := range inUse {
		in.resume()
		in.setDistance(roundTrip)
	}
	var cpu sync.Mutex
	var all sync.WaitGroup
	for _, t := range trials {
		all.Go(func() {
			inUse[t.in].Lock()
			defer inUse[t.in].Unlock()
			var runs []cost
			for len(runs) < s.rounds && t.farErr == nil {
				t.far, t.farErr = t.prepareFar(&cpu).finish(s.limit)
				runs = append(runs, t.far)
			}
			t.far = median(runs, func(c cost) time.Duration { return c.wall })
		})
	}
	all.Wait()
	for in := range inUse {
		in.setDistance(0)
		in.pause()
	}
}

// prepareFar waits for the CPU, and reserves it for as long as the near run has needed it. So the far runs that overlap
// hardly compete for it.
func (t *trial) prepareFar(cpu *sync.Mutex) *run {
	cpu.Lock()
	var busy time.Duration
	defer func() { time.AfterFunc(busy, cpu.Unlock) }()
	r := t.in.prepare(t.program, t.row, t.in.distant)
	busy = max(t.near.wall, t.near.cpu+t.near.etcdCPU+t.near.storeCPU)
	return r
}
