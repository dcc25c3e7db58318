package mvccdb

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// work processes tasks until the queue is closed.
func (s *scan) work(ctx context.Context) error {
	w := &worker{each: s.each, raw: s.opts.Raw}
	for t := range s.queue {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		w.reader = reader{db: s.db, reached: s.opts.Reached, bucket: t.bucket, loaded: append(w.loaded[:0], t.above...)}
		w.task, w.first = t, t.first
		t.err = w.process()
		close(t.done)
	}
	return nil
}

// worker processes one task after the other, and reuses its memory.
type worker struct {
	reader
	each  func(*Batch) (any, error)
	task  *task
	raw   bool
	first bool
	buf   []byte // pages of the batch
	batch Batch
}

// process reads the pages of the task, and passes them to each in batches.
func (w *worker) process() error {
	if w.task.inline != nil {
		w.add(w.task.inline)
		return w.flush()
	}
	for rest := w.task.pages; len(rest) > 0; {
		n, err := w.group(rest)
		if err != nil {
			return cmp.Or(w.flush(), err) // the pages before the error still count
		}
		rest = rest[n:]
		if len(rest) > 0 && max(w.batch.Pages, len(w.buf)/w.db.PageSize()) < smallBatch {
			continue
		}
		err = w.flush()
		w.buf = w.buf[:0]
		if err != nil {
			return err
		}
	}
	return nil
}

// group reads the first pages of list at once if they are near each other. It
// adds them to the batch, and returns their number.
func (w *worker) group(list []child) (int, error) {
	entered, err := w.enterNear(list)
	if err != nil {
		return 1, w.fault(err)
	}
	ps := uint64(w.db.meta.pageSize)
	first, last := entered[0].id, entered[len(entered)-1].id
	used := len(w.buf)
	if err := w.appendPages(first, last-first+1); err != nil {
		return len(entered), w.fault(w.readError(first, err))
	}
	if more := uint64(parseHeader(w.buf[len(w.buf)-int(ps):]).overflow); more > 0 && more < batchPages {
		_ = w.appendPages(last+1, more) // only saves memory; after an error, load reads these pages again
	}
	for _, c := range entered {
		p, err := w.load(c, w.buf[used:][(c.id-first)*ps:])
		switch {
		case err != nil:
			err = w.fault(err)
		case p.flags == flagBranch:
			err = w.below(p, c)
		default:
			w.add(p)
		}
		if err != nil {
			return 0, err
		}
	}
	return len(entered), nil
}

// appendPages reads pages to the end of w.buf. After an error, it adds none.
func (w *worker) appendPages(first, count uint64) error {
	size := int(count) * w.db.PageSize()
	grown := slices.Grow(w.buf, size)[:len(w.buf)+size]
	if err := w.db.readAt(grown[len(w.buf):], int64(first)*int64(w.db.PageSize())); err != nil {
		return err
	}
	w.buf = grown
	return nil
}

// enterNear calls enter for the first pages of list that are near enough to be
// read at once, and returns them. It returns an error only for the first page.
// If enter fails for a later page, the next call begins with that page.
func (w *worker) enterNear(list []child) ([]child, error) {
	for i, c := range list {
		if i > 0 {
			before := list[i-1].id
			if c.id <= before || c.id-before > gapPages || c.id-list[0].id >= batchPages {
				return list[:i], nil
			}
		}
		switch err := w.enter(c); {
		case err != nil && i == 0:
			return nil, err
		case err != nil:
			return list[:i], nil
		}
	}
	return list, nil
}

// below adds the leaves below a branch page that is at the level of leaves.
func (w *worker) below(p *page, c child) error {
	for _, next := range w.children(p, c) {
		err := w.walk(next, w.task.depth+1, func(p *page, err error) error {
			if err == nil {
				w.add(p)
			}
			return w.fault(err)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// fault ends the batch and records err if it is damage. It returns any other
// error.
func (w *worker) fault(err error) error {
	if err == nil {
		return nil
	}
	d, ok := errors.AsType[*Damage](err)
	if !ok {
		return err
	}
	if err := w.flush(); err != nil {
		return err
	}
	w.task.results = append(w.task.results, result{damage: d})
	return nil
}

const nestedBucket = "a nested bucket, which etcd never creates"

// add adds the elements of a leaf page to the batch.
func (w *worker) add(p *page) {
	w.batch.Pages += int(p.overflow) + 1
	for i := range int(p.count) {
		e := p.element(i)
		el := Element{RawKey: e.key, RawValue: e.value, Page: p.id, Offset: p.offset + int64(e.at)}
		if e.bucket {
			w.note(el, nestedBucket)
			continue
		}
		w.batch.Elements = append(w.batch.Elements, el)
		if w.raw || w.bucket != KeyBucket {
			continue
		}
		rec, err := DecodeRecord(el)
		if err != nil {
			w.note(el, err.Error())
			if rec.Rev != (Revision{}) {
				w.batch.undecoded = append(w.batch.undecoded, rec.place())
			}
			continue
		}
		w.batch.Records = append(w.batch.Records, rec)
	}
}

// note records damage of an element.
func (w *worker) note(el Element, what string) {
	w.task.results = append(w.task.results, result{
		damage: &Damage{Page: el.Page, Offset: el.Offset, Bucket: w.bucket, What: what},
	})
}

// flush calls each with the batch, and begins a new one. It ignores an empty
// batch, unless it is the first one of its bucket.
func (w *worker) flush() error {
	w.task.addWarnings(&w.reader)
	if len(w.batch.Elements) == 0 && w.batch.Pages == 0 && !w.first {
		return nil
	}
	w.batch.Bucket, w.batch.First, w.batch.Read = w.bucket, w.first, w.loaded
	value, err := w.each(&w.batch)
	pages := w.batch.Pages
	// The batch is also emptied after an error, because another task may follow.
	w.batch = Batch{Elements: w.batch.Elements[:0], Records: w.batch.Records[:0], undecoded: w.batch.undecoded[:0]}
	w.loaded = w.loaded[:0]
	if err != nil {
		return err
	}
	w.task.results = append(w.task.results, result{value: value, pages: pages})
	w.first = false
	return nil
}
