package screen

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"
)

// hangingTerminal takes no text, like one behind a connection that hangs.
type hangingTerminal struct {
	written chan struct{} // receives a value when a write begins
	end     chan struct{}
}

func (t hangingTerminal) Read([]byte) (int, error) { <-t.end; return 0, os.ErrClosed }

func (t hangingTerminal) Write([]byte) (int, error) {
	t.written <- struct{}{}
	<-t.end
	return 0, os.ErrClosed
}

func (hangingTerminal) Type() string                { return "xterm" }
func (hangingTerminal) Close() error                { return nil }
func (hangingTerminal) Size() (columns, rows int)   { return 80, 24 }
func (hangingTerminal) Suspend() error              { return nil }
func (hangingTerminal) Reopen() error               { return nil }
func (hangingTerminal) Resized() <-chan os.Signal   { return nil }
func (hangingTerminal) Continued() <-chan os.Signal { return nil }

// A terminal behind a hanging connection accepts no output, so the last writes have a time limit.
func TestASignalEndsTheViewOnATerminalThatHangs(t *testing.T) {
	t.Parallel()
	terminal := hangingTerminal{make(chan struct{}, 1), make(chan struct{})}
	t.Cleanup(func() { close(terminal.end) })
	ctx, cancel := context.WithCancelCause(t.Context())
	ended := make(chan error, 1)
	go func() {
		idle := func(ctx context.Context, _ func(func(*Data))) error { <-ctx.Done(); return context.Cause(ctx) }
		_, err := (&Program{Terminal: terminal, Source: Source{Cluster: idle}}).Run(ctx)
		ended <- err
	}()
	<-terminal.written
	signal := errors.New("a signal")
	cancel(signal)
	select {
	case err := <-ended:
		if !errors.Is(err, signal) {
			t.Errorf("got %v, want %v", err, signal)
		}
	case <-time.After(time.Minute):
		t.Error("the view has not ended")
	}
}

// Members that hang delay the next measurement, and the view would show a state that has passed.
func TestALateMeasurementIsReported(t *testing.T) {
	t.Parallel()
	s, start := &session{Program: &Program{Interval: 2 * time.Second}}, time.Unix(0, 0)
	measure := func(d *Data) { d.Tick = threeMembers().Tick }
	s.change(measure, start)
	for _, step := range []struct {
		after time.Duration
		want  bool
	}{{4 * time.Second, false}, {12 * time.Second, true}} {
		s.noteSilence(start.Add(step.after))
		lines, _ := drawScreen(s.fresh, viewState{}, Screen{Columns: 80, Rows: 24})
		if got := strings.Contains(strings.Join(lines, "\n"), "no update for 12 s"); got != step.want {
			t.Errorf("after %s: %s", step.after, lines[0])
		}
	}
	s.change(measure, start.Add(13*time.Second))
	if s.fresh.Silence != 0 {
		t.Errorf("still silent for %s after a measurement", s.fresh.Silence)
	}
	s.change(func(d *Data) { d.Tick = silent().Tick }, start.Add(15*time.Second))
	if !s.fresh.silent() {
		t.Error("the last values are gone in an outage")
	}
}
