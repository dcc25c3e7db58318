package mvccdb

import (
	"context"
	"slices"
)

// plan creates the tasks of all buckets.
func (s *scan) plan(ctx context.Context) error {
	r := &reader{db: s.db, reached: s.opts.Reached}
	if err := s.markFreelist(ctx, r); err != nil {
		return err
	}
	roots, err := r.roots(func(err error) error { return s.planDamage(ctx, err) })
	if err != nil {
		return err
	}
	for _, b := range roots {
		if s.opts.Buckets != nil && !slices.Contains(s.opts.Buckets, b.name) {
			continue
		}
		if err := s.planBucket(ctx, r, b); err != nil {
			return err
		}
	}
	return nil
}

func (s *scan) planBucket(ctx context.Context, r *reader, b root) error {
	p := &planner{s: s, db: r.db, reached: r.reached, bucket: b.name, loaded: r.loaded, warnings: r.takeWarnings(), first: true}
	r.loaded = nil
	if b.page == 0 {
		inline, err := p.inlinePage(b)
		if err != nil {
			return s.planDamage(ctx, err)
		}
		return p.send(ctx, &task{inline: inline})
	}
	return p.descend(ctx, []child{{id: b.page, from: b.offset}}, 0)
}

// planDamage adds damage to the sequence of tasks, so it is reported in order.
// It returns any other error.
func (s *scan) planDamage(ctx context.Context, err error) error {
	d, ok := err.(*Damage) //nolint:errorlint // created in this package, never wrapped
	if !ok {
		return err
	}
	t := &task{done: make(chan struct{}), results: []result{{damage: d}}}
	close(t.done)
	select {
	case s.order <- t:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// markFreelist adds the pages of a stored freelist to the reached ones. Files
// of etcd have no freelist, but those of other programs do.
func (s *scan) markFreelist(ctx context.Context, r *reader) error {
	id := s.db.meta.freelist
	if id == noFreelist {
		return nil
	}
	bad := func(what string) error {
		return s.planDamage(ctx, &Damage{Page: id, Offset: int64(id) * int64(s.db.meta.pageSize), What: what})
	}
	if id < 2 || id >= s.db.present() {
		return bad("the meta page points to a freelist outside the file")
	}
	buf := make([]byte, pageHeaderSize)
	if err := s.db.readAt(buf, int64(id)*int64(s.db.meta.pageSize)); err != nil {
		return r.readError(id, err)
	}
	h := parseHeader(buf)
	if h.id != id || h.flags != flagFreelist || uint64(h.overflow) >= s.db.present()-id {
		return bad("the meta page points to a page that is not a freelist")
	}
	for i := uint64(0); i <= uint64(h.overflow); i++ {
		r.reached.add(id + i)
	}
	r.addLoaded(&page{header: h})
	return nil
}

// planner creates the tasks of one bucket.
type planner struct {
	reader
	s     *scan
	first bool
}

// descend follows the branch pages down to the leaf pages, and creates tasks
// for these. It assumes that all pages of a list are on the same level. If they
// are not, the worker reads the pages below them.
func (p *planner) descend(ctx context.Context, list []child, depth int) error {
	for i, c := range list {
		leaf, err := p.isLeaf(c)
		if err != nil {
			return err
		}
		if leaf {
			return p.cut(ctx, list[i:], depth)
		}
		pg, err := p.enterPage(c, depth)
		if err != nil {
			if err := p.s.planDamage(ctx, err); err != nil {
				return err
			}
			continue
		}
		if err := p.descend(ctx, p.needed(p.children(pg, c)), depth+1); err != nil {
			return err
		}
	}
	return nil
}

// needed returns the pages that may have the revisions of Options.Revisions.
func (p *planner) needed(list []child) []child {
	ranges := p.s.opts.Revisions
	if ranges == nil || p.bucket != KeyBucket {
		return list
	}
	return slices.DeleteFunc(list, func(c child) bool { return !overlap(ranges, c.lower, c.upper) })
}

// isLeaf reports whether the header of a page has the type of a leaf. It does
// not check the page.
func (p *planner) isLeaf(c child) (bool, error) {
	if c.id < 2 || c.id >= p.db.present() {
		return false, nil
	}
	buf := make([]byte, pageHeaderSize)
	if err := p.db.readAt(buf, int64(c.id)*int64(p.db.meta.pageSize)); err != nil {
		return false, p.readError(c.id, err)
	}
	return parseHeader(buf).flags == flagLeaf, nil
}

// cut creates tasks for a list of leaf pages.
func (p *planner) cut(ctx context.Context, list []child, depth int) error {
	for part := range slices.Chunk(list, batchPages) {
		if err := p.send(ctx, &task{pages: part, depth: depth}); err != nil {
			return err
		}
	}
	return nil
}

func (p *planner) send(ctx context.Context, t *task) error {
	t.bucket, t.first, t.done = p.bucket, p.first, make(chan struct{})
	t.above, p.loaded, p.first = p.loaded, nil, false
	t.addWarnings(&p.reader)
	for _, to := range []chan *task{p.s.order, p.s.queue} {
		select {
		case to <- t:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
