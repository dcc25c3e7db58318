package mvccdb

import (
	"context"
	"runtime"

	"golang.org/x/sync/errgroup"
)

// Names of etcd's buckets.
const (
	KeyBucket     = "key"
	MetaBucket    = "meta"
	LeaseBucket   = "lease"
	AlarmBucket   = "alarm"
	ClusterBucket = "cluster"
	MembersBucket = "members"
	AuthBucket    = "auth"
	UsersBucket   = "authUsers"
	RolesBucket   = "authRoles"
)

// Element is a key and its value, as stored in a bucket.
type Element struct {
	RawKey, RawValue []byte
	Page             uint64 // number of the page that contains the element
	Offset           int64  // offset of the element's header in the file
}

// Batch is a part of a bucket, in the order of its keys. It is valid only
// during the call that receives it.
type Batch struct {
	Bucket   string
	First    bool      // first batch of its bucket; an empty bucket has one empty batch
	Elements []Element // all elements
	Records  []Record  // decoded elements of the key bucket, except damaged ones
	Pages    int       // number of leaf pages, including overflow pages
	// Read contains these pages, and some of the pages above them. Each page of a tree is in one batch, and the scan
	// does not need it afterwards.
	Read []Run

	undecoded []place // positions of damaged records whose revision is known
}

// Options are the options of a scan. The zero value scans every bucket with all
// cores, and ends at the first damage.
type Options struct {
	Buckets []string // names of the buckets to scan; nil selects all
	Workers int      // number of goroutines; 0 selects one per core
	// Revisions limits the scan of the key bucket to pages that may have these revisions,
	// in ascending order; nil selects all.
	Revisions []RevisionRange
	// Raw leaves Batch.Records empty. The scan is then faster, and does not find damage inside a record.
	Raw bool

	// Damage is called with each fault, in file order. If it returns nil, the
	// scan continues with the undamaged rest. If it returns an error, or if
	// Damage is not set, the scan ends.
	Damage func(*Damage) error
	// Warning, if set, is called like Damage with each fault that is only a warning.
	Warning func(*Damage)
	// Reached, if set, receives the numbers of all pages that were read. If the
	// scan includes all buckets, these are all pages in use.
	Reached *PageSet
	// Progress, if set, is called with the number of bytes read and the total.
	Progress func(done, total int64)
}

// Limits of a batch.
const (
	batchPages = 64 // maximum number of pages that are read at once
	smallBatch = 32 // a batch with fewer pages also gets the next ones, because those of an old cluster are scattered
	gapPages   = 8  // a larger distance between two pages is skipped, not read
)

// Scan reads buckets. Several goroutines call each with batches at the same
// time. Then inOrder is called with the results, one after the other, in the
// order of bucket names and keys. An error of either function ends the scan.
func Scan[T any](ctx context.Context, db *DB, opts Options, each func(*Batch) (T, error), inOrder func(T) error) error {
	return db.scan(ctx, opts, func(b *Batch) (any, error) { return each(b) }, func(result any) error {
		value, _ := result.(T) // fails only for a nil interface
		return inOrder(value)
	})
}

// scan is not generic, because the program would contain the whole pipeline once for each type.
func (db *DB) scan(ctx context.Context, opts Options, each func(*Batch) (any, error), inOrder func(any) error) error {
	if opts.Reached == nil {
		opts.Reached = new(PageSet)
	}
	if opts.Workers == 0 {
		opts.Workers = runtime.GOMAXPROCS(0)
	}
	opts.Reached.reset(db.present() + 1)
	s := &scan{db: db, opts: opts, each: each, inOrder: inOrder}
	s.queue = make(chan *task, 2*opts.Workers)
	s.order = make(chan *task, 4*opts.Workers)
	return s.visitAll(ctx)
}

// scan is a pipeline: plan reads the branch pages and creates tasks, workers
// process them, and collect passes on the results in the order of the tasks.
type scan struct {
	db      *DB
	opts    Options
	each    func(*Batch) (any, error)
	inOrder func(any) error
	queue   chan *task // to the workers
	order   chan *task // to collect
}

// task is a part of a bucket: an inline page, or consecutive pages below one
// branch page. A task can also contain damage that plan has found.
type task struct {
	bucket string
	first  bool
	inline *page
	pages  []child
	depth  int
	above  []Run // pages that plan has read since the previous task

	done    chan struct{} // closed when results is complete
	results []result
	err     error // ends the scan
}

// addWarnings moves the warnings of r to the results.
func (t *task) addWarnings(r *reader) {
	for _, d := range r.takeWarnings() {
		t.results = append(t.results, result{damage: d})
	}
}

// result is the result of a batch, or damage.
type result struct {
	value  any
	damage *Damage
	pages  int
}

func (s *scan) visitAll(ctx context.Context) error {
	for _, d := range s.db.damage {
		if err := s.report(d); err != nil {
			return err
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer close(s.order)
		defer close(s.queue)
		return s.plan(ctx)
	})
	for range s.opts.Workers {
		g.Go(func() error { return s.work(ctx) })
	}
	g.Go(func() error { return s.collect(ctx) })
	return g.Wait()
}

func (s *scan) report(d *Damage) error {
	switch {
	case d.Warning && s.opts.Warning != nil:
		s.opts.Warning(d)
	case d.Warning:
	case s.opts.Damage == nil:
		return d
	default:
		return s.opts.Damage(d)
	}
	return nil
}

// collect passes on the results in order.
func (s *scan) collect(ctx context.Context) error {
	var pages int64
	total := int64(s.db.present())
	for t := range s.order {
		select {
		case <-t.done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if err := s.passOn(t.results); err != nil {
			return err
		}
		if t.err != nil {
			return t.err
		}
		for _, r := range t.results {
			pages += int64(r.pages)
		}
		if s.opts.Progress != nil {
			size := int64(s.db.meta.pageSize)
			s.opts.Progress(min(pages, total)*size, total*size)
		}
	}
	return nil
}

func (s *scan) passOn(results []result) error {
	for _, r := range results {
		var err error
		if r.damage != nil {
			err = s.report(r.damage)
		} else {
			err = s.inOrder(r.value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
