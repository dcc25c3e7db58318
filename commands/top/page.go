package top

import (
	"context"
	"time"
)

// Page returns the lines of a page for a terminal of this size.
type Page func(columns, rows int) []string

// ShowPages runs feed, and shows each page that it hands to show, until the user quits, ctx ends or
// feed fails. It returns the key with which the user quit: q or ctrl+c. bandwidth is that of [Program].
func ShowPages(ctx context.Context, t Terminal, bandwidth int, feed func(ctx context.Context, show func(Page)) error) (key string, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	program, typed, pages := &Program{Terminal: t}, make(chan string), make(chan Page)
	program.start(func() { readKeys(ctx, t, typed) })
	program.start(func() {
		cancel(feed(ctx, func(p Page) {
			select {
			case pages <- p:
			case <-ctx.Done():
			}
		}))
	})
	frame := time.NewTicker(frameTime)
	defer frame.Stop()
	screen := &pageScreen{Terminal: t, painter: newPainter(impatient{ctx, t}, bandwidth)}
	for {
		select {
		case <-ctx.Done():
			return "", context.Cause(ctx)
		case screen.page = <-pages:
			screen.lines = nil
		case keys := <-typed:
			key, err = screen.press(keys)
		case <-t.Continued():
			err = t.Reopen()
			screen.painter.forget()
		case <-t.Resized():
			screen.painter.forget()
		case <-frame.C:
		}
		if key != "" || err != nil {
			return key, err
		}
		if err := screen.paint(); err != nil {
			return "", err
		}
	}
}

// pageScreen shows one page.
type pageScreen struct {
	Terminal
	painter *painter
	page    Page
	lines   []string // of the page; nil if they are outdated
	typed   string   // bytes that may be the beginning of a key
}

// press returns the key that quits.
func (s *pageScreen) press(typed string) (quit string, err error) {
	keys, rest := decodeKeys(s.typed+typed, false)
	s.typed = rest
	for _, key := range keys {
		switch key {
		case "q", "ctrl+c":
			return key, nil
		case "ctrl+l":
			s.painter.forget()
		case "ctrl+z":
			s.painter.forget()
			if err := s.Suspend(); err != nil {
				return "", err
			}
		}
	}
	return "", nil
}

func (s *pageScreen) paint() error {
	if s.page == nil {
		return nil
	}
	columns, rows := s.Size()
	if s.lines == nil || columns != s.painter.columns || rows != s.painter.rows {
		s.lines = make([]string, rows)
		copy(s.lines, s.page(columns, rows))
	}
	_, err := s.painter.paint(s.lines, columns, rows)
	return err
}
