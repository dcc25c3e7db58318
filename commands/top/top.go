// Package top is the live view of a cluster on a terminal. [Draw] turns what was measured into lines, and
// [Program] shows them and handles the keys. The package does not measure anything itself.
package top

import (
	"context"
	"io"
	"os"
	"time"

	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/objects"
)

// Terminal is a terminal in raw mode.
type Terminal interface {
	io.ReadWriteCloser
	Size() (columns, rows int)
	// Suspend stops the process, as Ctrl-Z does. When it continues, the page is empty.
	Suspend() error
	// Continued receives a signal when the process continues after something else stopped it.
	Continued() <-chan os.Signal
	// Resized receives a signal when the size has changed, even if it has changed back since.
	Resized() <-chan os.Signal
	// Reopen shows an empty page.
	Reopen() error
}

// Feed measures something until ctx ends or it fails. It hands each result to send.
type Feed func(ctx context.Context, send func(change func(*Data))) error

// Source measures one cluster.
type Source struct {
	Endpoints string
	Context   string                                       // of the configuration file, "" without one
	Cluster   Feed                                         // its failure ends the program
	Panels    map[Panel]Feed                               // feeds that run only while their panel is shown
	List      func(Listing) Feed                           // runs while the panel Objects shows this list
	Object    func(o *objects.Written, describe bool) Feed // runs while the page of this object is open
}

// Program is a running view.
type Program struct {
	Terminal  Terminal
	Screen    Screen            // the size is that of the terminal
	Interval  time.Duration     // between two measurements of the cluster
	Bandwidth int               // the most bytes that the terminal gets within any second; 0 selects DefaultBandwidth
	Source    Source            // at the start
	Contexts  map[string]string // the endpoints of each context of the configuration file
	// ReadContexts, if set, returns Contexts as they are now, or nil if the file is unreadable. It must not use the terminal.
	ReadContexts func() map[string]string
	// Open returns the source of another context. It must not use the terminal.
	Open func(ctx context.Context, name string) (Source, error)
}

const (
	frameTime  = 100 * time.Millisecond // between two looks at the size of the terminal
	retryPause = 3 * time.Second        // before a feed that has failed starts again
	lateAfter  = 3 * time.Second        // that a measurement may take before the view calls it late
)

// session is the state of a running program. Only its own goroutine uses it.
type session struct {
	*Program
	changes chan func(*Data)
	opened  chan func() // finishes what the menu of contexts has started
	painter *painter
	layout  layout
	view    View
	fresh   Data   // the newest data
	shown   Data   // what the screen shows, which is older during a pause
	typed   string // bytes that may be the beginning of a key
	stale   bool   // the terminal does not show everything yet

	measured time.Time // when the last measurement arrived

	changed map[string]bool         // contexts that have got other endpoints since the start
	source  Source                  // that is shown
	stop    context.CancelFunc      // ends the feed of the panel
	listing Listing                 // that this feed reads
	leave   context.CancelFunc      // ends the feed of the cluster
	fail    context.CancelCauseFunc // ends the program

	followed   *objects.Rate      // the object whose feed runs
	lastObject *Object            // that a feed has read
	described  bool               // that feed describes it
	unfollow   context.CancelFunc // ends that feed
}

// Run shows the view until the user quits, ctx ends or the cluster can no longer be measured. It returns the
// command that the user has chosen to print, if any.
func (p *Program) Run(ctx context.Context) (command string, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s := &session{
		Program: p, changes: make(chan func(*Data)), opened: make(chan func()), changed: map[string]bool{},
		painter: newPainter(impatient{ctx, p.Terminal}, p.Bandwidth), stop: func() {}, leave: func() {}, unfollow: func() {}, fail: cancel,
	}
	defer func() { s.stop() }()
	typed := make(chan string)
	p.start(func() { readKeys(ctx, p.Terminal, typed) })
	frame := time.NewTicker(frameTime)
	defer frame.Stop()
	s.show(ctx, p.Source)
	for {
		quit, err := false, error(nil)
		select {
		case <-ctx.Done():
			return "", context.Cause(ctx)
		case change := <-s.changes:
			before := s.fresh.Tick
			s.change(change, time.Now())
			if before != nil && before.FirstServing() != s.fresh.Tick.FirstServing() {
				s.startFeed(ctx) // the feed may be waiting for a member that hangs
			}
		case finish := <-s.opened:
			finish()
		case keys := <-typed:
			quit, err = s.press(ctx, keys, false)
		case <-p.Terminal.Continued():
			err = p.Terminal.Reopen()
			s.painter.forget()
		case <-p.Terminal.Resized():
			s.painter.forget()
		case now := <-frame.C:
			s.noteSilence(now)
			if s.typed != "" { // the Esc key alone
				quit, err = s.press(ctx, "", true)
			}
		}
		if quit {
			err = s.painter.sendCopy(ctx)
		}
		if quit || err != nil {
			return s.view.Command, err
		}
		s.followListing(ctx)
		s.followObject(ctx)
		if err := s.paint(); err != nil {
			return "", err
		}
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

func readKeys(ctx context.Context, r io.Reader, typed chan<- string) {
	buffer := make([]byte, 256)
	for {
		n, err := r.Read(buffer)
		if err != nil {
			return // a terminal that is gone also sends a signal
		}
		select {
		case typed <- string(buffer[:n]):
		case <-ctx.Done():
			return
		}
	}
}

// sender returns a function that hands changes to the session.
func (s *session) sender(ctx context.Context) func(func(*Data)) {
	return func(change func(*Data)) {
		current := func(d *Data) {
			if ctx.Err() == nil { // otherwise another panel or cluster is shown by now
				change(d)
			}
		}
		select {
		case s.changes <- current:
		case <-ctx.Done():
		}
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

// press handles typed bytes.
func (s *session) press(ctx context.Context, typed string, final bool) (quit bool, err error) {
	keys, rest := decodeKeys(s.typed+typed, final)
	s.typed = rest
	for _, key := range keys {
		if key == "ctrl+l" {
			s.painter.forget()
			continue
		}
		if key == "ctrl+z" {
			s.painter.forget()
			if err := s.Terminal.Suspend(); err != nil {
				return false, err
			}
			continue
		}
		s.stale, s.painter.turned = true, true
		panel := s.view.Panel
		if s.view, key = s.view.resolve(key); !s.pressInMenu(ctx, key) {
			if s.view, quit = s.view.Press(key); quit {
				return true, nil
			}
		}
		if (s.view.opened || s.view.acting || s.view.jumping) && s.Screen.Columns > 0 { // the next key applies to what this one has opened or selected
			_, s.view = Draw(s.shown, s.view, s.Screen)
		}
		if key == "y" && s.view.menu == nil && s.view.acting && s.view.offer.copied {
			s.painter.copied = s.view.offer.command
		}
		if s.view.Panel != panel {
			s.fresh.Writers, s.fresh.Leases = nil, nil
			s.startFeed(ctx)
		}
	}
	return false, nil
}

// startFeed starts the feed of the chosen panel, and stops the feed of the previous panel.
func (s *session) startFeed(ctx context.Context) {
	s.stop()
	s.fresh.Failed = [panels]error{}
	feed, panel := s.source.Panels[s.view.Panel], s.view.Panel
	if s.listing = s.view.listing(); panel == Objects {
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

// paint draws the view if something has changed.
func (s *session) paint() error {
	if !s.view.Paused {
		s.shown = s.fresh
	}
	s.shown.layout = &s.layout
	s.Screen.Columns, s.Screen.Rows = s.Terminal.Size()
	if !s.stale && s.Screen.Columns == s.painter.columns && s.Screen.Rows == s.painter.rows {
		return nil
	}
	lines, view := Draw(s.shown, s.view, s.Screen)
	s.view = view
	done, err := s.painter.paint(lines, s.Screen.Columns, s.Screen.Rows)
	s.stale = !done
	return err
}
