// Package node carries out the recovery procedures on this machine: it stops and starts etcd
// and the API server, restores a cluster, and joins one.
//
// Each procedure has a function that checks its guards and returns a Plan, which Machine.Run runs. A Job
// records what was decided and which steps are done. A process can die between a step and its record, so
// every step can be repeated.
//
// A plan is old by the time its steps run, so the guards run again at the step that they protect:
//
//   - Whom must this node ask? ondisk.Files.KnownPeers. Package peerports asks them, and has the guards that health shares.
//   - Would there be two clusters? guardNewCluster and guardStart before the start of etcd, lookAfterStart after it.
//   - Can the cluster spare this member? guardReplacement, with the guards and under the lock of package maintain.
//     For a restart: restarting.guard, under the same lock.
//   - Can the API servers read each other's Secrets? Machine.sharesKeys. A restore or a rebuild has no other one that runs.
//   - May an unfinished job go on? Job.whyOutdated.
package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// ErrRefused is the error of every guard.
var ErrRefused = maintain.ErrRefused

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}

// Machine is the node on which this process runs.
type Machine struct {
	Root machine.Root
	distro.Node
	// Client has the credentials for the members. Its endpoints are those that the operator has named, if any.
	Client   etcd.Config
	Timeout  time.Duration // of one request
	Deadline time.Duration // of one wait
	Force    bool
	Now      func() time.Time
	// LocalLock takes the maintenance lock that covers only this machine. A rejoin or a restart needs it during an alarm.
	LocalLock func() (maintain.Lock, error)

	// Starting is called before each step, with its index.
	Starting func(index int, step Step)
	// Waiting is called with the reason while a step takes long.
	Waiting func(reason error)
	// Warn, if set, is called with each warning that comes up apart from the making of a plan.
	Warn func(text string)
}

func (m *Machine) tell(warning string) {
	if m.Warn != nil {
		m.Warn(warning)
	}
}

const (
	pollInterval = 200 * time.Millisecond
	// longWait is longer than the 30 s that the kubelet gives a pod to stop.
	longWait = 40 * time.Second
)

// await repeats try until it returns nil or ErrRefused. Any other error says what is still missing.
func (m *Machine) await(ctx context.Context, try func(context.Context) error) error {
	began := time.Now()
	for told := began; ; {
		once, cancel := context.WithTimeout(ctx, m.Timeout)
		err := try(once)
		cancel()
		switch {
		case ctx.Err() != nil: // a cancelled connection is no evidence of a stop
			return context.Cause(ctx)
		case err == nil || errors.Is(err, ErrRefused):
			return err
		case time.Since(began) > m.Deadline:
			return fmt.Errorf("not done within %s: %w", output.Duration(m.Deadline), err)
		case time.Since(told) > longWait:
			told = time.Now()
			m.Waiting(err)
		}
		if err := sleep.For(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// refuseForcedCluster refuses to start an etcd that would leave its cluster.
func (m *Machine) refuseForcedCluster(ctx context.Context, p *Plan) error {
	if !m.startFaults(ctx, p).ForcesNewCluster {
		return nil
	}
	return hint.With(refuse("etcd has the setting force-new-cluster, with which each start makes a cluster of its own"),
		"remove it from the manifest or the unit, and run the command again")
}

// canSet requires that the settings of etcd can be given these flags.
func (m *Machine) canSet(flags map[string]string) precondition {
	return func(context.Context, *Plan) error {
		_, err := m.WithFlags(m.Root, flags)
		return err
	}
}

// canStop requires that a stop of this node lasts.
func (m *Machine) canStop(_ context.Context, p *Plan) error { return m.checkPods(p) }

// owns reports whether one of the peer URLs is that of this node.
func (m *Machine) owns(peerURLs []string) bool { return sharesAddress(m.PeerURLs, peerURLs) }

func sharesAddress(a, b []string) bool { return Peer{PeerURLs: a}.IsAt(b) }

// checkHealth is the last step of each recovery.
func checkHealth() hint.Step {
	return hint.Step{Where: hint.On(hint.AnyNode), Why: "check the cluster", Command: "etcdkit health"}
}
