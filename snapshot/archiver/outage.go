package archiver

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
)

// outage is the time from a failure until archiving works again.
type outage struct {
	mu       sync.Mutex
	since    time.Time // zero while archiving works
	reported []string  // texts of its failures
	unstored bool      // a segment was refused, so only a stored one ends the outage
}

// reportFailure reports a failure and what the run does next, but each failure only once in an outage.
func (a *archiver) reportFailure(err error, next string) {
	o := &a.outage
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.since.IsZero() {
		o.since = time.Now()
	}
	o.unstored = errors.Is(err, errStore)
	text := withoutSegmentNames(err.Error())
	if refusal, ok := errors.AsType[*freespace.ReserveError](err); ok { // its figures change with each attempt
		text = refusal.Dir
	}
	if !slices.Contains(o.reported, text) {
		a.warnOf(err, "%s; %s", oneLine(err), next)
		o.reported = append(o.reported, text)
	}
}

// withoutSegmentNames makes the texts of a repeated failure equal, although each attempt gives its segments new names.
func withoutSegmentNames(text string) string {
	return regexp.MustCompile(`\d+-\d+(-[0-9a-f]{8}){2}`).ReplaceAllString(text, "")
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// reportRecovery ends an outage, if there is one. It is called after each segment, and after each read of a watched member.
func (a *archiver) reportRecovery(storedSegment bool) {
	o := &a.outage
	o.mu.Lock()
	defer o.mu.Unlock()
	o.unstored = o.unstored && !storedSegment
	if o.since.IsZero() || o.unstored || a.out.stopped.Load() { // changes in the spool are not archived yet
		return
	}
	a.note("archiving works again after %s, with %s", output.Duration(max(time.Second, time.Since(o.since).Round(time.Second))), a.state().watched.endpoint)
	o.since, o.reported = time.Time{}, nil
}

// slowUpload is the time after which an upload is reported, unless the interval is longer.
const slowUpload = 10 * time.Second

// reportIfSlow warns unless done is called soon, because a store can retry for minutes before it fails. Of several slow
// uploads in a row, it reports only the first.
func (o *outbox) reportIfSlow(m *changelog.Manifest) (done func()) {
	limit := max(o.Interval, slowUpload)
	timer := time.AfterFunc(limit, func() {
		if !o.slow.Swap(true) {
			o.warn("the repository has not accepted %s within %s; still waiting", changelog.Revisions(m.First, m.Last), output.Duration(limit))
		}
	})
	return func() {
		if timer.Stop() {
			o.slow.Store(false)
		}
	}
}

// reportIfStuck warns unless ended is called soon after the end of ctx. A call to a filesystem that hangs cannot be cancelled.
func (a *archiver) reportIfStuck(ctx context.Context) (ended func()) {
	waiting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	wg.Go(func() {
		select {
		case <-ctx.Done():
		case <-waiting.Done():
		}
		if sleep.For(waiting, slowUpload) == nil {
			a.observe(plan.LockEnded{})
			a.warn("new changes are not archived: %v, and the last write has not ended yet; if this continues, check the repository and the spool", context.Cause(ctx))
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}
