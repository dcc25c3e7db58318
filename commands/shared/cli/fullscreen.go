package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"time"

	"golang.org/x/term"
)

// These sequences open a second page of the terminal without a cursor, and go back to the first.
const (
	openPage  = "\x1b[?1049h\x1b[?25l" + resetModes + "\x1b[H\x1b[2J"
	closePage = resetModes + "\x1b[?25h\x1b[?1049l"
	// resetModes ends what an incomplete frame can leave behind: colours, a scrolling region, inserting, and lines that do not wrap.
	resetModes = "\x1b[m\x1b[r\x1b[4l\x1b[?7h"
)

// rawTerminal is a [Terminal] that can send every key at once.
type rawTerminal interface {
	Terminal
	// makeRaw stops the terminal from handling keys itself, until restore.
	makeRaw() (restore func() error, err error)
	// inBackground reports whether another job owns the terminal. A change of its settings would then stop this process.
	inBackground() bool
	// startRescue makes sure that the terminal is restored if the process dies before stop.
	startRescue() (stop func())
	Size() (columns, rows int)
}

// closeTime limits how long Close waits for a terminal that no longer accepts output, such as one behind a
// connection that hangs.
const closeTime = time.Second

// FullScreen is the user's terminal on the alternate screen. The caller must Close it.
type FullScreen struct {
	rawTerminal
	kind      string          // $TERM
	ending    context.Context // ends with a signal
	restore   func() error    // the settings from before the page was opened; nil while the page is closed
	endRescue func()
	continued chan os.Signal
	resized   chan os.Signal
	close     func() error
}

// OpenFullScreen opens a page on the user's terminal. The caller writes the control sequences.
func (e *Env) OpenFullScreen() (*FullScreen, error) {
	t, err := e.openTTY()
	if err != nil {
		return nil, err
	}
	raw, ok := t.(rawTerminal)
	if !ok || e.Getenv("TERM") == "dumb" || raw.inBackground() {
		return nil, errors.Join(ErrNoTerminal, t.Close())
	}
	f := &FullScreen{rawTerminal: raw, kind: e.Getenv("TERM"), ending: cmp.Or(e.ending, context.Background()), endRescue: raw.startRescue()}
	f.continued, f.resized = make(chan os.Signal, 1), make(chan os.Signal, 1)
	f.close = sync.OnceValue(func() error {
		signal.Stop(f.continued)
		signal.Stop(f.resized)
		return errors.Join(f.leave(), raw.Close())
	})
	if err := f.Reopen(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	notifyContinued(f.continued)
	notifyResized(f.resized)
	return f, nil
}

// Type returns the value of $TERM.
func (f *FullScreen) Type() string { return f.kind }

// Reopen shows an empty page. In the background, it first waits for fg, or for a signal that ends the program.
func (f *FullScreen) Reopen() error {
	if err := awaitForeground(f.ending, f.inBackground); err != nil {
		return err
	}
	restore, err := f.makeRaw()
	if err != nil {
		return fmt.Errorf("prepare the terminal: %w", err)
	}
	if f.restore == nil {
		f.restore = restore
	}
	_, err = io.WriteString(f, openPage)
	return err
}

// leave closes the page and restores the settings.
func (f *FullScreen) leave() error {
	defer f.endRescue()
	restore := f.restore
	if restore == nil {
		return nil
	}
	f.restore = nil
	written := make(chan error, 1)
	go func() {
		_, err := io.WriteString(f, closePage)
		written <- err
	}()
	var err error
	select {
	case err = <-written:
	case <-time.After(closeTime):
		err = errors.New("the terminal no longer accepts output")
	}
	if f.inBackground() { // the settings are those of the shell
		return err
	}
	return errors.Join(err, restore())
}

// Suspend stops the process, as Ctrl-Z does, with the terminal as it was. When the process continues, it
// opens an empty page.
func (f *FullScreen) Suspend() error {
	err := f.leave()
	stopProcess()
	if err := awaitForeground(f.ending, f.inBackground); err != nil { // the rescue must not save the settings of the shell
		return err
	}
	f.endRescue = f.startRescue()
	return errors.Join(err, f.Reopen())
}

// Continued receives a signal when the process continues after something else stopped it. The shell has
// changed the terminal meanwhile, so the caller must call Reopen.
func (f *FullScreen) Continued() <-chan os.Signal { return f.continued }

// Resized receives a signal when the size of the terminal has changed. The terminal may have cut the page.
func (f *FullScreen) Resized() <-chan os.Signal { return f.resized }

// Close leaves the terminal as it was. Further calls do nothing.
func (f *FullScreen) Close() error { return f.close() }

func sizeOf(f *os.File) (columns, rows int) {
	columns, rows, err := term.GetSize(int(f.Fd()))
	if err != nil || columns <= 0 || rows <= 0 {
		return 80, 24
	}
	return columns, rows
}
