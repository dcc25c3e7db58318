package lookback

import (
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
)

// runState is how far a process of etcd has come, according to its messages.
type runState int

const (
	unknown      runState = iota // the process has started before the messages that were read, or does not exist
	starting                     // it has not served clients yet
	serving                      // it has begun to serve in the time that was read
	stopped                      // in order, after a long run or before it served
	stoppedEarly                 // in order, after it was serving
)

// restarts finds the unplanned starts of etcd.
//
// A start that fails is not among them. It is a problem of the present while it lasts, and systemd or the kubelet repeat
// it many times, which must not count against the member after its repair.
type restarts struct {
	crashes    []time.Time // starts after a run that has served, and has ended without a signal
	earlyStops []time.Time // starts after a run that a signal has ended soon
	reboots    []time.Time // starts after a run that has ended without a signal, because the machine went down

	booted                  time.Time // when the machine has started, if that is known
	state                   runState
	firstMessage, lastStart time.Time
}

func (r *restarts) add(e etcdlog.Event) {
	if r.firstMessage.IsZero() {
		r.firstMessage = e.Time
	}
	switch e.Kind {
	case etcdlog.Start:
		r.start(e.Time)
	case etcdlog.Ready:
		if r.state == starting || r.state == unknown {
			r.state = serving
		}
	case etcdlog.Stop:
		if r.state == serving {
			r.state = stoppedEarly
		} else {
			r.state = stopped
		}
	default:
	}
}

// addEarlier finds the state at the beginning of the window. A quiet etcd can run for hours without a message.
func (r *restarts) addEarlier(e etcdlog.Event) {
	r.add(e)
	r.crashes, r.earlyStops, r.reboots = nil, nil, nil
	if r.state == serving {
		r.state = unknown
	}
}

func (r *restarts) start(at time.Time) {
	// A process prints some messages before the one that marks its start, so only older ones prove an earlier run.
	const longestPrelude = time.Minute
	hasRunBefore := r.state == unknown && at.Sub(r.firstMessage) > longestPrelude
	hasBrokenOff := r.state == serving || hasRunBefore
	// A later start need not be the first one, whose messages may not have been read.
	const longestBoot = 10 * time.Minute
	followsBoot := r.lastStart.Before(r.booted) && at.After(r.booted) && at.Sub(r.booted) < longestBoot
	switch {
	case hasBrokenOff && followsBoot:
		r.reboots = append(r.reboots, at)
	case hasBrokenOff:
		r.crashes = append(r.crashes, at)
	case r.state == stoppedEarly && !followsBoot:
		r.earlyStops = append(r.earlyStops, at)
	}
	r.state, r.lastStart = starting, at
}
