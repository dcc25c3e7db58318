// Package screen is the live view of a cluster on a terminal. drawScreen turns what was measured into lines, and
// [Program] shows them and handles the keys. The package does not measure anything itself.
package screen

import (
	"context"
	"time"

	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/browse"
)

// Feed measures something until ctx ends or it fails. It hands each result to send.
type Feed func(ctx context.Context, send func(change func(*Data))) error

// Source measures one cluster.
type Source struct {
	Endpoints string
	Context   string                                       // of the configuration file, "" without one
	Cluster   Feed                                         // its failure ends the program
	Run       Run                                          // runs the commands that the user chooses
	Panels    map[Panel]Feed                               // feeds that run only while their panel is shown
	List      func(browse.Query) Feed                      // runs while the panel Objects shows this list
	Object    func(o *objects.Written, describe bool) Feed // runs while the page of this object is open
	// PreviousBackup, if set, returns where this user has saved a cluster last. It returns "" if the view must not offer that place.
	PreviousBackup func(clusterID string) string
}

// Program is a running view.
type Program struct {
	Terminal    Terminal
	Screen      Screen            // the size is that of the terminal
	Interval    time.Duration     // between two measurements of the cluster
	Bandwidth   int               // the most bytes that the terminal gets within any second; 0 selects DefaultBandwidth, and bursts on a fast link
	Multiplexed bool              // the terminal is a program such as tmux, so only a few pages are sent at once
	ReadOnly    bool              // no command may change the cluster or a repository
	Home        string            // the folder that ~ stands for; "" if it is unknown
	Source      Source            // at the start
	Contexts    map[string]string // the endpoints of each context of the configuration file
	// ReadContexts, if set, returns Contexts as they are now, or nil if the file is unreadable. It must not use the terminal.
	ReadContexts func() map[string]string
	// Open returns the source of another context. It must not use the terminal.
	Open func(ctx context.Context, name string) (Source, error)

	unfinished *job // that was running when the view ended
}

const (
	retryPause = 3 * time.Second // before a feed that has failed starts again
	lateAfter  = 3 * time.Second // that a measurement may take before the view calls it late
)

// session is the state of a running program. Only its own goroutine uses it.
type session struct {
	*Program
	display *display
	layout  layout
	view    viewState
	fresh   Data // the newest data
	shown   Data // what the screen shows, which is older during a pause
	stale   bool // the lines must be drawn again

	measured time.Time // when the last measurement arrived

	changed map[string]bool         // contexts that have got other endpoints since the start
	source  Source                  // that is shown
	stop    context.CancelFunc      // ends the feed of the panel
	listing browse.Query            // that this feed reads
	leave   context.CancelFunc      // ends the feed of the cluster
	fail    context.CancelCauseFunc // ends the program

	followed   *objects.Rate      // the object whose feed runs
	lastObject *Object            // that a feed has read
	described  bool               // that feed describes it
	unfollow   context.CancelFunc // ends that feed
}

// Run shows the view until the user quits, ctx ends or the cluster can no longer be measured. It returns the
// command that the user has chosen to print, if any. The caller closes the terminal, and then calls [Program.Finish].
func (p *Program) Run(ctx context.Context) (command string, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s := &session{Program: p, changed: map[string]bool{}, stop: func() {}, leave: func() {}, unfollow: func() {}, fail: cancel}
	s.display = newDisplay(p.Terminal, s, p.Bandwidth)
	if p.Bandwidth == 0 {
		s.display.wire.link = &link{multiplexed: p.Multiplexed}
	}
	defer s.end()
	s.show(ctx, p.Source)
	if err := s.display.run(ctx); err != nil {
		return "", err
	}
	return s.view.Command, nil
}

// end stops what still runs.
func (s *session) end() {
	s.stop()
	if s.view.job.isRunning() {
		s.unfinished = s.view.job
		s.unfinished.interrupt(time.Now())
	}
}

// receive applies new data. If other members serve now, the feeds start again, because they may be waiting for one that hangs.
func (s *session) receive(change func(*Data)) {
	before := s.fresh.Tick
	s.change(change, time.Now())
	if before == nil || before.Preview {
		s.display.wire.link.wake(time.Now())
	}
	if before != nil && before.Verdict != s.fresh.Tick.Verdict && s.view.job == nil {
		s.view.notice = "" // it may no longer be true
	}
	if before != nil && before.FirstServing() != s.fresh.Tick.FirstServing() {
		s.startFeed(s.display.ctx)
		s.startObjectFeed(s.display.ctx)
	}
}

// start runs fn in a goroutine. If fn panics, the terminal is restored before the program ends.
func (p *Program) start(fn func()) {
	go func() {
		returned := false
		defer func() {
			if !returned {
				_ = p.Terminal.Close()
			}
		}()
		fn()
		returned = true
	}()
}

// sender returns a function that hands changes to the session.
func (s *session) sender(ctx context.Context) func(func(*Data)) {
	return func(change func(*Data)) {
		s.display.post(ctx, func() {
			if ctx.Err() == nil { // otherwise another panel or cluster is shown by now
				s.receive(change)
			}
		})
	}
}

// change applies new data.
func (s *session) change(change func(*Data), now time.Time) {
	before := s.fresh.Tick
	change(&s.fresh)
	if s.fresh.Tick != before {
		s.measured, s.fresh.Silence = now, 0
		if s.fresh.Tick.Answered() {
			s.fresh.Last = s.fresh.Tick
		}
	}
	s.stale = true
}

// noteSilence notes how long the cluster has not been measured, if the next measurement is late. A slow read can
// take up the whole timeout, and the screen would look as if nothing had happened.
func (s *session) noteSilence(now time.Time) {
	silence := now.Sub(s.measured).Truncate(time.Second)
	if s.fresh.Tick != nil && silence >= s.Interval+lateAfter && silence != s.fresh.Silence {
		s.fresh.Silence, s.stale = silence, true
	}
}

func (s *session) press(ctx context.Context, key string) (quit bool) {
	s.stale = true
	return (s.view.job == nil || !s.pressInJob(ctx, key)) && s.pressInView(ctx, key)
}

// pressInView handles a key that does not belong to the page of a command.
func (s *session) pressInView(ctx context.Context, key string) (quit bool) {
	panel := s.view.Panel
	s.view, key = s.view.resolve(key)
	if !s.pressInMenu(ctx, key) {
		s.view, quit = s.view.pressKey(key)
		if quit {
			return true
		}
	}
	// The next key applies to what this one has opened or selected.
	if v := s.view; (v.opened || v.acting || v.jumping || v.shortcut != "") && s.Screen.Columns > 0 {
		_, s.view = drawScreen(s.shown, v, s.Screen)
	}
	if key == "y" && s.view.menu == nil && s.view.acting && s.view.offer.copied {
		s.display.copy(s.view.offer.command)
	}
	if command := s.view.wanted; command != "" {
		s.view.wanted = ""
		s.offerJob(ctx, command)
	}
	if s.view.Panel != panel {
		s.fresh.Writers, s.fresh.Leases = nil, nil
		s.startFeed(ctx)
	}
	return false
}

// startFeed starts the feed of the chosen panel, and stops the feed of the previous panel.
func (s *session) startFeed(ctx context.Context) {
	s.stop()
	s.fresh.Failed = [panels]error{}
	feed, panel := s.source.Panels[s.view.Panel], s.view.Panel
	s.listing = s.view.listing()
	if panel == Objects {
		feed = s.source.List(s.listing)
	}
	if feed == nil {
		s.stop = func() {}
		return
	}
	ctx, s.stop = context.WithCancel(ctx)
	s.keepFeeding(ctx, feed, func(d *Data, err error) { d.Failed[panel] = err })
}

// keepFeeding runs a feed until ctx ends, and restarts it after a failure. report receives the failure, or nil with new data.
func (s *session) keepFeeding(ctx context.Context, feed Feed, report func(*Data, error)) {
	send := s.sender(ctx)
	s.start(func() {
		for ctx.Err() == nil {
			err := feed(ctx, func(change func(*Data)) {
				send(func(d *Data) { change(d); report(d, nil) })
			})
			send(func(d *Data) { report(d, err) })
			_ = sleep.For(ctx, retryPause) // the loop sees the end of ctx
		}
	})
}

func (s *session) draw(ctx context.Context, columns, rows int) (lines []string) {
	if !s.view.Paused || s.shown.Tick == nil {
		s.shown = s.fresh
	}
	s.shown.layout = &s.layout
	if s.stale || columns != s.Screen.Columns || rows != s.Screen.Rows {
		s.Screen.Columns, s.Screen.Rows, s.stale = columns, rows, false
		lines, s.view = drawScreen(s.shown, s.view, s.Screen)
	}
	s.followListing(ctx)
	s.followObject(ctx)
	return lines
}

func (s *session) tick(now time.Time, complete bool) {
	if j := s.view.job; complete && !s.stale && j != nil && j.visible && j.drawn.IsZero() {
		j.drawn = now
	}
	s.noteSilence(now)
	s.watchJob(now)
}
