package screen

import (
	"context"
	"io"
	"os"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/colorprofile"
	uv "github.com/charmbracelet/ultraviolet"
)

// Terminal is a terminal in raw mode, with an empty page.
type Terminal interface {
	io.ReadWriteCloser
	// Type returns the value of $TERM.
	Type() string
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

// viewer is what a display shows. Its methods are called by one goroutine.
type viewer interface {
	// press handles a key, and reports whether the user quits.
	press(ctx context.Context, key string) (quit bool)
	// draw returns one line for each row, or nil if nothing has changed.
	draw(ctx context.Context, columns, rows int) []string
	// tick is called once per frameTime. complete means that the terminal has got all lines.
	tick(now time.Time, complete bool)
}

const (
	frameTime = 100 * time.Millisecond // between two calls of tick
	// drawPause is the least time between two drawings. A pasted text would otherwise be drawn once for each character.
	drawPause = 20 * time.Millisecond
	// keyShare says which part of the budget updates leave for the answer to the next key: one in so many bytes.
	keyShare = 8
	// Bubble Tea ignores a larger terminal.
	mostColumns, mostRows = 2048, 512
)

// display is the model of Bubble Tea, which reads the keys and works out how to change the screen.
type display struct {
	terminal Terminal
	viewer   viewer
	events   chan func() // run by the goroutine of the viewer
	wire     *wire
	pacer    pacer

	ctx               context.Context // of run
	columns, rows     int
	erased            time.Time // Bubble Tea then draws the whole screen, a moment later
	garbled           bool      // the terminal may not show what was sent
	writing           bool      // a write to the terminal has not returned yet
	copying           bool      // the wire may contain a text for the clipboard
	pressed           bool      // since the last call of draw
	lastKey, nextDraw time.Time

	leaving     time.Time // since when the shell waits for the terminal; zero while the view is shown
	suspending  bool      // the view returns after that
	interrupted bool      // Ctrl-C was pressed meanwhile
	err         error
}

func newDisplay(t Terminal, v viewer, bandwidth int) *display {
	return &display{terminal: t, viewer: v, events: make(chan func()), wire: newWire(bandwidth)}
}

// Messages of a display.
type (
	event   func()
	written struct{ err error }
)

// run shows the viewer until the user quits or ctx ends.
func (d *display) run(ctx context.Context) error {
	d.ctx = ctx
	_ = os.Unsetenv("TEA_TRACE") // Bubble Tea would write all keys to this file, passwords included
	program := tea.NewProgram(d,
		tea.WithInput(keyboard{d.terminal}), tea.WithOutput(d.wire), tea.WithWindowSize(d.size()),
		tea.WithEnvironment([]string{"TERM=" + d.terminal.Type()}), tea.WithColorProfile(colorprofile.ANSI),
		tea.WithoutSignalHandler(), tea.WithoutCatchPanics())
	ended := make(chan struct{})
	defer close(ended)
	go d.forward(program, ended)
	if _, err := program.Run(); err != nil {
		return err
	}
	return d.err
}

// keyboard hides the errors of a terminal. One that is gone also sends a signal, which sets the exit code.
type keyboard struct{ terminal io.Reader }

func (k keyboard) Read(p []byte) (int, error) {
	n, err := k.terminal.Read(p)
	if err != nil {
		err = io.EOF
	}
	return n, err
}

// forward hands everything that happens to the program.
func (d *display) forward(program *tea.Program, ended <-chan struct{}) {
	frame := time.NewTicker(frameTime)
	defer frame.Stop()
	for {
		next := event(func() {})
		select {
		case <-ended:
			return
		case <-d.wire.filled:
		case next = <-d.events:
		case now := <-frame.C:
			next = func() { d.viewer.tick(now, d.isComplete()) }
		case <-d.terminal.Continued():
			next = func() { d.reopen(d.terminal.Reopen) }
		case <-d.terminal.Resized():
			next = func() { d.garbled = true }
		}
		program.Send(next)
	}
}

// post runs fn in the goroutine of the viewer, unless ctx ends first.
func (d *display) post(ctx context.Context, fn func()) {
	select {
	case d.events <- fn:
	case <-ctx.Done():
	}
}

// Init implements tea.Model.
func (d *display) Init() tea.Cmd { return nil }

// View implements tea.Model.
func (d *display) View() tea.View {
	return tea.View{Content: strings.Join(d.pacer.shown, "\n"), AltScreen: true}
}

// Update implements tea.Model.
func (d *display) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	now := time.Now()
	switch msg := msg.(type) {
	case event:
		msg()
	case written:
		d.writing = false
		d.fail(msg.err)
	case tea.WindowSizeMsg: // Bubble Tea has erased the screen
		d.columns, d.rows, d.pressed, d.erased = msg.Width, msg.Height, true, now
		d.wire.link.wake(now)
	case uv.UnknownCsiEvent:
		if msg == statusAnswer {
			d.wire.link.answered(now)
		}
	case tea.KeyPressMsg:
		for _, key := range keysOf(msg.Key()) {
			d.press(key, now)
		}
	}
	if d.ctx.Err() != nil && (d.leaving.IsZero() || d.suspending) {
		d.fail(context.Cause(d.ctx))
	}
	d.copying = d.copying && !d.wire.isEmpty()
	if !d.leaving.IsZero() {
		return d, d.leave(now)
	}
	return d, tea.Batch(d.draw(now), d.send(now))
}

func (d *display) press(key string, now time.Time) {
	switch {
	case !d.leaving.IsZero():
		d.interrupted = d.interrupted || key == "ctrl+c"
	case key == "ctrl+l":
		d.garbled = true
	case key == "ctrl+z":
		d.leaving, d.suspending = now, true
	case d.viewer.press(d.ctx, key):
		d.leaving = now
	default:
		d.pressed, d.lastKey = true, now
		d.wire.link.wake(now)
	}
}

// fail ends the display, unless err is nil.
func (d *display) fail(err error) {
	if err != nil && d.err == nil {
		d.err, d.leaving, d.suspending = err, time.Now(), false
	}
}

// copy sends a text to the clipboard of the terminal.
func (d *display) copy(text string) {
	_, _ = io.WriteString(d.wire, clipboard(text))
	d.copying = true
}

func (d *display) size() (columns, rows int) {
	columns, rows = d.terminal.Size()
	return min(columns, mostColumns), min(rows, mostRows)
}

// isIdle reports whether everything that Bubble Tea has written was sent.
func (d *display) isIdle() bool { return !d.writing && d.wire.isEmpty() }

// isComplete reports whether the terminal has got all lines. While keys arrive, the rest of a pasted text may still be waiting.
func (d *display) isComplete() bool {
	settled := time.Since(d.erased) >= frameTime && time.Since(d.lastKey) >= frameTime/2
	return settled && d.isIdle() && d.pacer.isDone() && !d.garbled && d.columns > 0 && d.leaving.IsZero()
}

// draw updates the lines that View returns. They stay as they are until the last frame is sent, so frames never pile up.
func (d *display) draw(now time.Time) tea.Cmd {
	if d.columns == 0 || now.Before(d.nextDraw) {
		return nil
	}
	if lines := d.viewer.draw(d.ctx, d.columns, d.rows); lines != nil {
		d.pacer.want(lines, d.pressed)
		d.nextDraw = time.Now().Add(drawPause)
		time.AfterFunc(drawPause, d.wire.signal)
	}
	d.pressed = false
	if !d.isIdle() {
		return nil
	}
	if columns, rows := d.size(); d.garbled || columns != d.columns || rows != d.rows {
		d.garbled, d.columns = false, 0
		return func() tea.Msg { return tea.WindowSizeMsg{Width: columns, Height: rows} }
	}
	limit := d.wire.budget.limit
	d.pacer.advance(d.wire.room(now)-limit/keyShare, limit/2)
	return nil
}

// send returns the next write to the terminal, or nil. A connection that hangs blocks only this command.
func (d *display) send(now time.Time) tea.Cmd {
	if d.writing {
		return nil
	}
	text := d.wire.take(now)
	d.writing = text != ""
	if !d.writing {
		return nil
	}
	return func() tea.Msg {
		_, err := io.WriteString(d.terminal, text)
		return written{err}
	}
}

// leave gives the terminal to the shell, as soon as nothing more is on its way. The answer to a question would otherwise
// appear at the prompt. A signal shortens the wait, and Ctrl-C ends it.
func (d *display) leave(now time.Time) tea.Cmd {
	patience := answerTime
	if d.err != nil || d.ctx.Err() != nil {
		patience = firstAnswerTime
	}
	if !d.interrupted && now.Sub(d.leaving) < patience {
		if d.copying {
			return d.send(now)
		}
		if d.writing || d.wire.link.expects(now) {
			return nil
		}
	}
	if !d.suspending {
		return tea.Quit
	}
	d.leaving, d.suspending, d.interrupted = time.Time{}, false, false
	d.reopen(d.terminal.Suspend)
	return nil
}

// reopen calls a function after which the page is empty.
func (d *display) reopen(open func() error) {
	d.fail(open())
	d.wire.discard()
	d.garbled = true
}
