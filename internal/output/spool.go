package output

import (
	"context"
	"io"
	"sync"
	"time"
)

const (
	// pieceBytes is the size up to which a Spool joins small writes.
	pieceBytes = 64 << 10
	// pieceOverhead is the memory of a piece without its bytes.
	pieceOverhead = 64
	// spoolGrace is how long a Spool still writes after its context has ended, so that a fast reader gets whole lines.
	spoolGrace = time.Second
)

// A Spool keeps a slow reader from holding up a command. At first, each write waits until its bytes are written. Once the
// writes have waited for some time in all, the Spool holds their bytes in memory. It keeps the order of its two streams.
type Spool struct {
	Out, Err io.Writer

	out, err spooled
	mayHold  func(bytes int) bool
	leave    func() bool // stops waiting for the context

	mu       sync.Mutex
	changed  sync.Cond
	patience time.Duration // what is left of it
	queue    []piece       // the first one is being written
	bytes    int           // the memory of the queue
	spare    []byte        // the buffer of a written piece
	givenUp  error         // why the queue is not written any more
	isClosed bool
}

// spooled is one stream of a Spool.
type spooled struct {
	spool  *Spool
	w      io.Writer
	failed error // later writes would leave a gap
}

type piece struct {
	to    *spooled
	bytes []byte
}

// NewSpool returns a Spool in front of standard output and standard error. After patience, it holds as many bytes
// as mayHold allows. It gives up soon after ctx has ended. The caller must close it.
func NewSpool(ctx context.Context, out, err io.Writer, patience time.Duration, mayHold func(bytes int) bool) *Spool {
	s := &Spool{patience: patience, mayHold: mayHold}
	s.changed.L = &s.mu
	s.Out, s.Err = s.connect(&s.out, out), s.connect(&s.err, err)
	s.leave = context.AfterFunc(ctx, func() {
		time.AfterFunc(spoolGrace, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.givenUp = context.Cause(ctx)
			s.changed.Broadcast()
		})
	})
	return s
}

// connect puts a stream behind the [Guard] of w, so that [Raw] does not overtake the queue.
func (s *Spool) connect(stream *spooled, w io.Writer) io.Writer {
	if g, ok := w.(*guard); ok {
		return Guard(s.connect(stream, g.w))
	}
	*stream = spooled{spool: s, w: w}
	return stream
}

// Write implements io.Writer.
func (to *spooled) Write(p []byte) (int, error) {
	s := to.spool
	s.mu.Lock()
	if s.isClosed {
		s.mu.Unlock()
		return to.w.Write(p)
	}
	defer s.mu.Unlock()
	if to.result() == nil {
		s.add(to, p)
		s.waitForRoom()
	}
	if err := to.result(); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (to *spooled) result() error {
	if to.failed != nil {
		return to.failed
	}
	return to.spool.givenUp
}

// add puts a copy of p into the queue.
func (s *Spool) add(to *spooled, p []byte) {
	if n := len(s.queue); n < 2 || s.queue[n-1].to != to || len(s.queue[n-1].bytes)+len(p) > pieceBytes {
		s.queue = append(s.queue, piece{to, s.spare[:0]})
		s.bytes, s.spare = s.bytes+cap(s.spare)+pieceOverhead, nil
		if n == 0 {
			go s.drain()
		}
	}
	last := &s.queue[len(s.queue)-1]
	s.bytes -= cap(last.bytes)
	last.bytes = append(last.bytes, p...)
	s.bytes += cap(last.bytes)
}

// waitForRoom waits until the queue is written, or may be held.
func (s *Spool) waitForRoom() {
	began := time.Now()
	if s.patience > 0 {
		defer time.AfterFunc(s.patience, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.changed.Broadcast()
		}).Stop()
	}
	for len(s.queue) > 0 && s.givenUp == nil && (time.Since(began) < s.patience || !s.mayHold(s.bytes)) {
		s.changed.Wait()
	}
	s.patience -= time.Since(began)
}

// drain writes the queue until it is empty.
func (s *Spool) drain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.queue) > 0 && s.givenUp == nil {
		next := s.queue[0]
		if next.to.failed == nil {
			s.mu.Unlock()
			_, err := next.to.w.Write(next.bytes)
			s.mu.Lock()
			next.to.failed = err
		}
		s.queue[0] = piece{}
		s.queue = s.queue[1:]
		s.bytes -= cap(next.bytes) + pieceOverhead
		if cap(next.bytes) <= 2*pieceBytes {
			s.spare = next.bytes
		}
		s.changed.Broadcast()
	}
}

// Close waits until everything is written, and returns the first error of Out. Later writes pass directly.
func (s *Spool) Close() error {
	defer s.leave()
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.queue) > 0 && s.givenUp == nil {
		s.changed.Wait()
	}
	s.isClosed = true
	return s.out.result()
}
