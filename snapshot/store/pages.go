package store

import (
	"context"
	"fmt"
	"net/http"
)

// maxEmptyPages is how many pages without an object may follow each other in a
// listing. Versions that were deleted make some.
const maxEmptyPages = 1000

// pages follows the pages of one listing, so that a store that repeats itself does
// not keep a run for ever.
type pages struct {
	turned map[string]bool
	empty  int // pages since the last object
}

type pagesKey struct{}

// followPages returns a context whose requests are the pages of one listing. The S3
// client asks for them by itself, so the transport looks at them.
func followPages(ctx context.Context) (context.Context, *pages) {
	p := &pages{turned: map[string]bool{}}
	return context.WithValue(ctx, pagesKey{}, p), p
}

// turn fails where the page that a token leads to was there before.
func (p *pages) turn(token string) error {
	if p.turned[token] {
		return fmt.Errorf("%w: the listing repeats itself", ErrForeign)
	}
	p.turned[token] = true
	p.empty++
	if p.empty > maxEmptyPages {
		return fmt.Errorf("%w: the listing has %d empty pages in a row", ErrForeign, maxEmptyPages)
	}
	return nil
}

// checkPage is turn for a request, if that is a page of a listing.
func checkPage(req *http.Request) error {
	p, ok := req.Context().Value(pagesKey{}).(*pages)
	if !ok || !req.URL.Query().Has("list-type") {
		return nil
	}
	return p.turn(req.URL.Query().Get("continuation-token"))
}
