package archiver

import (
	"sync/atomic"

	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
)

// owner is the goroutine that owns the state of a run. The others send it messages, and read the copy that it publishes. It
// never waits for a cluster or a store.
type owner struct {
	messages  chan message
	quit      chan struct{}
	published atomic.Pointer[state]
	statusDue chan struct{} // has a value if a status report is due
}

// message is one change of the state.
type message struct {
	observation plan.Observation // can be nil
	facts       []fact
	reply       chan plan.Action
}

// startOwner starts the goroutine. It runs until stop is called, because a run still stores changes after its context is done.
func startOwner(opts Options) (_ *owner, stop func()) {
	o := &owner{messages: make(chan message), quit: make(chan struct{}), statusDue: make(chan struct{}, 1)}
	o.published.Store(&state{State: plan.New(plan.Settings{Once: opts.Once, MaxBacklog: opts.MaxBacklog, BaseEvery: opts.BaseEvery})})
	go func() {
		for {
			select {
			case m := <-o.messages:
				m.reply <- o.handle(m)
			case <-o.quit:
				return
			}
		}
	}()
	return o, func() { close(o.quit) }
}

func (o *owner) handle(m message) plan.Action {
	before := o.state()
	s := *before
	action := s.apply(m.observation, m.facts...)
	o.published.Store(&s)
	if s.Phase.IsActive() != before.Phase.IsActive() || s.standby != before.standby || s.end.Origin != before.end.Origin {
		o.requestStatus()
	}
	return action
}

// state returns the published copy, which nobody changes.
func (o *owner) state() *state { return o.published.Load() }

// observe sends an observation with its facts, and returns what to do. The published copy then has both.
func (o *owner) observe(observation plan.Observation, facts ...fact) plan.Action {
	reply := make(chan plan.Action, 1)
	select {
	case o.messages <- message{observation, facts, reply}:
		return <-reply
	case <-o.quit:
		return plan.Action{}
	}
}

// record sends facts that decide nothing by themselves.
func (o *owner) record(facts ...fact) { o.observe(nil, facts...) }

// needBase sends a reason for a base.
func (o *owner) needBase(why plan.Reason) { o.observe(plan.Found{Reason: why}) }

// requestStatus causes a report of the status.
func (o *owner) requestStatus() {
	select {
	case o.statusDue <- struct{}{}:
	default: // a report is already due
	}
}
