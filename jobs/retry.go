package jobs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// The pause between two tries doubles from the first to the longest.
const (
	firstPause   = 2 * time.Second
	longestPause = time.Minute
)

// Retries are the attempts of a run that could not reach etcd or its store. Any other run has none.
type Retries struct {
	Tries      int    `json:"tries,omitempty"`      // how many attempts the run has made; missing unless it was retried
	RetryCause string `json:"retryCause,omitempty"` // the last failure that was a reason to try again
}

// Explain adds the tries to the error of a run, if it has one.
func (r Retries) Explain(failure string) string {
	switch {
	case failure == "" || r.Tries == 0:
		return failure
	case failure == r.RetryCause:
		return fmt.Sprintf("%s (try %d)", failure, r.Tries)
	}
	return fmt.Sprintf("%s (try %d; before that: %s)", failure, r.Tries, r.RetryCause)
}

// executeWithRetries runs the command of a scheduled job, and repeats it while etcd or the store is away. All tries share the
// time limit. A person at a terminal sees the first failure, and decides.
func (r runner) executeWithRetries(ctx context.Context, s jobSettings, run *record) error {
	state := r.stateOf(s.name)
	limit := time.Now().Add(s.timeLimit)
	lastTry := time.Now().Add(s.retryWindow())
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		try := r.try(ctx, r.commandLine(s, state.metricsFlag(s.kind)...), limit)
		isFinal := ctx.Err() != nil || !try.foundAway() || time.Now().Add(pause).After(lastTry)
		if r.IsOnTerminal || isFinal {
			if s.kind == scheduler.Health {
				return r.concludeHealth(s, try, run)
			}
			return r.conclude(s, try)
		}
		run.Retries = Retries{Tries: max(run.Tries, 1), RetryCause: try.Message}
		_ = state.write(*run) // for job list, also after a kill; the end of the run reports a record that cannot be written
		r.Log.Note("trying again in %s, for up to %s in all: %s", output.Duration(pause), output.Duration(s.retryWindow()), try.Message)
		if err := sleep.For(ctx, pause); err != nil {
			return err
		}
		run.Tries++
	}
}

// retryWindow returns how long after its start a run may begin another try. Half of the shortest gap leaves room for that try,
// and for the random delay of a timer, before the next run.
func (s jobSettings) retryWindow() time.Duration {
	window := min(s.retryFor, s.timeLimit/2)
	if gap := s.schedule.ShortestGap(); gap > 0 {
		window = min(window, gap/2)
	}
	return window
}

// foundAway reports whether a try has failed only because etcd or the store did not answer. A try with a result is final:
// it may have stored a backup, and a second one would displace an older one.
func (t attempt) foundAway() bool {
	if t.Err == nil || t.Result != nil || t.isOverdue || etcd.IsTLSError(t.Err) {
		return false
	}
	_, isUnreachable := errors.AsType[*etcd.UnreachableError](t.Err)
	wasInterrupted := errors.Is(t.Err, snapshot.ErrCut) || errors.Is(t.Err, snapshot.ErrStalled)
	return isUnreachable || wasInterrupted || etcd.IsSilent(t.Err) || errors.Is(t.Err, rpctypes.ErrNoLeader) || store.IsTransient(t.Err)
}
