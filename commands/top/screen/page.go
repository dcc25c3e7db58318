package screen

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
	pages := &pageViewer{}
	d := newDisplay(t, pages, bandwidth)
	(&Program{Terminal: t}).start(func() {
		cancel(feed(ctx, func(p Page) { d.post(ctx, func() { pages.page, pages.columns = p, 0 }) }))
	})
	err = d.run(ctx)
	return pages.quit, err
}

// pageViewer shows one page.
type pageViewer struct {
	page          Page
	columns, rows int    // at which the page was drawn
	quit          string // the key
}

func (v *pageViewer) press(_ context.Context, key string) (quit bool) {
	if key == "q" || key == "ctrl+c" {
		v.quit = key
	}
	return v.quit != ""
}

func (v *pageViewer) draw(_ context.Context, columns, rows int) []string {
	if v.page == nil || (columns == v.columns && rows == v.rows) {
		return nil
	}
	v.columns, v.rows = columns, rows
	lines := make([]string, rows)
	copy(lines, v.page(columns, rows))
	return lines
}

func (*pageViewer) tick(time.Time, bool) {}
