package freespace

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

const (
	// ReserveBytes stay free for a running etcd: its next WAL file, and as much for the growth of its database.
	ReserveBytes = 128_000_000
	// step is the most that a Meter permits between two looks at the disk. Less than this in all is not worth a refusal.
	step = 1 << 20
)

// Reserve keeps ReserveBytes free on the disks of running etcds. It travels in the context of a command, so that each
// writer finds it.
type Reserve struct {
	// EtcdOn returns the user of the running etcd that uses the filesystem of a directory. It is called only if space is short.
	EtcdOn func(dir string) User
	// Warn, if set, replaces all refusals, and is called for the first one.
	Warn func(*ReserveError)

	warned sync.Once
}

type reserveKey struct{}

// WithReserve returns a context whose writers keep a reserve. With nil, they keep none.
func WithReserve(ctx context.Context, r *Reserve) context.Context {
	return context.WithValue(ctx, reserveKey{}, r)
}

// ReserveError means that a write would take the space that a running etcd needs, or a backup that of root. It is an
// ErrTooLittle.
type ReserveError struct {
	Dir        string
	Free, Need int64 // bytes, as they are without the unfinished files
	IsPartial  bool  // Need is only the part that has been seen
	IsForRoot  bool  // the write would take root's blocks, which are no part of Free
}

// Spare returns the bytes that the write may take. They are negative if the reserve is not complete.
func (e *ReserveError) Spare() int64 {
	if e.IsForRoot {
		return e.Free
	}
	return e.Free - ReserveBytes
}

func (e *ReserveError) Error() string {
	need := output.Bytes(e.Need)
	if e.IsPartial {
		need = "at least " + need
	}
	kept := fmt.Sprintf("%s (%d MB) must stay free for the etcd that runs on this disk", output.Bytes(ReserveBytes), ReserveBytes/1_000_000)
	if e.IsForRoot {
		kept = "the blocks that are reserved for root must stay free for a recovery"
	}
	return fmt.Sprintf("%v: %s has %s free, the command needs %s, and %s", ErrTooLittle, e.Dir, output.Bytes(e.Free), need, kept)
}

func (e *ReserveError) Unwrap() error { return ErrTooLittle }

// Keep returns a *ReserveError if writing this many bytes to a directory would take the reserve.
func Keep(ctx context.Context, dir string, need int64) error {
	if need < step {
		return nil
	}
	return NewMeter(ctx, dir).Expect(need)
}

// Meter keeps the reserve while something of unknown size is written to a directory, in one file or in many. It is for one goroutine.
type Meter struct {
	reserve  *Reserve // nil if there is none
	isBackup bool
	dir      string
	written  int64
	allowed  int64 // the next look at the disk comes when written exceeds this
}

// NewMeter returns a meter that always permits the first MiB, unless Expect is called.
func NewMeter(ctx context.Context, dir string) *Meter {
	r, _ := ctx.Value(reserveKey{}).(*Reserve)
	return &Meter{reserve: r, isBackup: ctx.Value(backupKey{}) != nil, dir: dir, allowed: step}
}

// Expect looks at the disk now, and returns a *ReserveError unless this many bytes fit. 0 stands for an unknown size.
func (m *Meter) Expect(size int64) error {
	m.allowed = m.written
	if size == 0 {
		return nil // the first write looks
	}
	spare, err := m.look(size, false)
	m.allowed += min(step, size+spare)
	return err
}

// Add counts bytes that are about to be written. It returns a *ReserveError if they must not be.
func (m *Meter) Add(n int) error {
	next := m.written + int64(n)
	if next > m.allowed {
		spare, err := m.look(int64(n), true)
		if err != nil {
			return err
		}
		m.allowed = next + min(step, spare)
	}
	m.written = next
	return nil
}

// look returns how many bytes may follow these.
func (m *Meter) look(size int64, isPartial bool) (spare int64, _ error) {
	if m.reserve == nil {
		return step, nil
	}
	space, err := measure(m.dir)
	if err != nil {
		return step, nil //nolint:nilerr // the write reports an unusable directory
	}
	if spare := space.Free - size - ReserveBytes; spare >= 0 {
		return spare, nil
	}
	var refusal *ReserveError // of the limit that is reached first
	if etcd := m.reserve.EtcdOn(m.dir); etcd != Nobody {
		refusal = &ReserveError{Free: space.For(etcd)}
	}
	if m.isBackup && space.OnlyRoot > 0 && (refusal == nil || space.Free < refusal.Spare()) {
		refusal = &ReserveError{Free: space.Free, IsForRoot: true}
	}
	if refusal == nil {
		return step, nil
	}
	if spare := refusal.Spare() - size; spare >= 0 {
		return spare, nil
	}
	refusal.Dir, refusal.Free, refusal.Need, refusal.IsPartial = shown(m.dir), refusal.Free+m.written, m.written+size, isPartial
	if m.reserve.Warn == nil {
		return 0, hint.With(refusal, "free space on that disk, or write to another disk")
	}
	m.reserve.warned.Do(func() { m.reserve.Warn(refusal) })
	return step, nil
}

// Writer returns a writer that calls Add before each write to w.
func (m *Meter) Writer(w io.Writer) io.Writer { return meteredWriter{m, w} }

type meteredWriter struct {
	meter *Meter
	to    io.Writer
}

func (w meteredWriter) Write(p []byte) (int, error) {
	if err := w.meter.Add(len(p)); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}

// shown returns the name of a directory that is reached through an open handle. Other names stay as they are.
func shown(dir string) string {
	if resolved, err := filepath.EvalSymlinks(dir); err == nil && strings.HasPrefix(dir, "/proc/") {
		return resolved
	}
	return dir
}
