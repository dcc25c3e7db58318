package watch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
)

// Defaults of a Follower.
const (
	DefaultInterval = 30 * time.Second
	DefaultMaxBytes = 16 << 20
	markInterval    = time.Second
	storeTimeout    = time.Minute // for the received changes, after the context is done
)

// errSilent means that the member has not answered for a while, or has lost its quorum.
var errSilent = errors.New("the member does not answer")

// Follower writes the changes of a cluster to a log while they happen.
type Follower struct {
	Client Client
	Codec  codec.Codec
	Writer changelog.Writer
	// Secret, if set, encrypts the hash of the last transaction in an encrypted log. See ReadSecret.
	Secret *mvccpb.KeyValue
	// Store stores a sealed segment. Follow ends if it fails.
	Store func(ctx context.Context, m *changelog.Manifest, data []byte) error

	Interval time.Duration    // after which a segment is sealed; 0 selects DefaultInterval
	MaxBytes int64            // size at which a segment is sealed earlier; 0 selects DefaultMaxBytes
	Now      func() time.Time // required, for the marks

	// UpTo, if set, is a revision. Follow ends as soon as the log contains it.
	UpTo int64
	// MaxBacklog, if set, is a number of revisions. A watch ends with ErrBacklog if it falls further behind.
	MaxBacklog int64
	// Temp is the folder in which up to MaxTemp bytes of changes wait during an upload; "" means that of the system.
	Temp    string
	MaxTemp int64
	// Seen, if set, is called with everything that was read from the cluster.
	Seen func(Seen)
}

// Seen is what a Follower has read from a cluster at one moment.
type Seen struct {
	changelog.Mark // with the times that the log gets
	mvccdb.Auth
	Problems
	// Behind is how much the clock is behind the last time in the log, 0 if that is little.
	Behind time.Duration
	// Corrected means that the last times in the log were wrong, and that Mark has the right one again.
	Corrected bool
}

// Problems are faults of a cluster that do not end a watch.
type Problems struct {
	AuthDenied bool // the user lacks the role root, so changes of users and roles go unnoticed
	Corrupt    bool // a member has the alarm CORRUPT
}

func (f *Follower) interval() time.Duration {
	if f.Interval > 0 {
		return f.Interval
	}
	return DefaultInterval
}

// Follow continues a log at a position until ctx is done or an error occurs. It seals and
// stores what it has received, and returns the new end of the log. After a failed connection,
// the caller can call Follow again with this end. ErrCompacted and ErrHistory are final.
func (f *Follower) Follow(ctx context.Context, at Position) (Position, error) {
	w, err := f.openWatch(ctx, at, at.LastTransaction != "")
	if err != nil {
		return at, err
	}
	return f.FollowWatch(ctx, w, at)
}

// FollowWatch is Follow with a watch that Join has accepted. It closes the watch.
func (f *Follower) FollowWatch(ctx context.Context, w *Watch, at Position) (Position, error) {
	defer w.Close()
	running, stop := context.WithCancel(ctx)
	defer stop()
	context.AfterFunc(running, func() { w.cancel(context.Cause(running)) })
	changes, err := w.seek(running, f.Client, &at)
	if err != nil {
		return at, err
	}
	storing, cancel := withGrace(ctx)
	defer cancel()
	s := f.begin(at)
	s.watch = w
	s.raise(w.member.offset)
	f.startMarks(running, w)
	if err = s.add(storing, changes); err == nil {
		err = s.receive(storing, w)
	}
	w.Close()
	if errors.Is(err, errStore) {
		return s.end, err
	}
	s.auth.AuthEnabled = s.auth.AuthEnabled || errors.Is(err, errAuthEnabled)
	if ctx.Err() != nil && !errors.Is(err, ErrBacklog) {
		err = nil
	}
	err = errors.Join(err, s.seal(storing))
	return s.end, err
}

// errStore means that a segment could not be stored. Its changes must be read again.
var errStore = errors.New("store a change log segment")

// segments cuts the changes of a cluster into segments.
type segments struct {
	*Follower
	end        Position                 // of the stored segments
	open       *changelog.SegmentWriter // nil if there was no change since the last segment
	markBefore *changelog.Mark          // end.LastMark before the open segment
	data       bytes.Buffer
	times      markTimes
	timing     changelog.Timing // including the open segment
	pending    []changelog.Mark // marks of revisions that were not received yet, and two before the next change
	leases     knownLeases
	members    []uint64        // their IDs; empty until they have been read
	stored     map[int64]int64 // the leases of the snapshot from which the changes come, else nil
	watch      *Watch          // nil if the changes come from a snapshot
	ttls       map[int64]grant // of the leases that were read for the open segment
	silent     bool            // the cluster did not answer the last lease request
	offset     *int64          // highest raft log offset, nil if unknown
	auth       mvccdb.Auth
}

// begin returns an empty log that continues at a position.
func (f *Follower) begin(at Position) *segments {
	s := &segments{Follower: f, end: at, leases: newKnownLeases(), ttls: make(map[int64]grant), offset: at.RaftOffset, auth: at.Auth}
	if at.unreadLeases == nil {
		s.end.unreadLeases = make(map[int64]bool)
	}
	s.timing.After = at.First - 1
	if at.Timing != nil {
		s.timing = *at.Timing
	}
	s.times = at.times
	if s.times.readAt.IsZero() && at.LastMark != nil {
		s.times = markTimes{from: at.LastMark.From, to: at.LastMark.To, behind: at.BehindSince}
	}
	return s
}

// complete reports whether the log contains UpTo, with a mark that is not older.
func (s *segments) complete() bool {
	switch {
	case s.UpTo == 0:
		return false
	case s.open == nil:
		return s.end.First > s.UpTo
	}
	return s.end.LastMark != nil && s.end.LastMark.Revision >= s.UpTo
}

// raise sets the offset of raft's log if it is higher than the known one.
func (s *segments) raise(offset int64) {
	if s.offset == nil || offset > *s.offset {
		s.offset = &offset
	}
}

// receive adds changes and marks until the log is complete or an error occurs. The error of the watch follows its last change.
func (s *segments) receive(ctx context.Context, w *Watch) (err error) {
	tick := time.NewTicker(s.interval())
	defer tick.Stop()
	for ticks := 0; err == nil && !s.complete(); {
		select {
		case <-w.queue.ready:
			err = s.addNext(ctx, w)
		case m := <-w.marks:
			err = s.addReading(ctx, m)
		case <-tick.C:
			ticks++
		}
		// After a slow upload, the next segment is already due. It first gets the changes that have waited.
		if err == nil && (ticks > 1 || (ticks == 1 && len(w.queue.ready) == 0)) {
			err, ticks = s.awaitLastMark(ctx, w), 0
			if err == nil {
				err = s.seal(ctx)
			}
		}
	}
	return err
}

// addNext adds the next response of a watch. Waiting marks are added first, or they could miss their segment.
func (s *segments) addNext(ctx context.Context, w *Watch) error {
	for range len(w.marks) {
		if err := s.addReading(ctx, <-w.marks); err != nil {
			return err
		}
	}
	changes, err := w.next()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(changes, s.hasNewLease) {
		return s.addWithWaiting(ctx, w, changes)
	}
	return s.add(ctx, changes)
}

// addReading adds what was read from the cluster at one moment.
func (s *segments) addReading(ctx context.Context, m reading) error {
	if m.readAt.Before(s.times.readAt) { // the snapshot that has filled the log is newer
		return nil
	}
	s.silent = false
	s.raise(m.offset)
	if m.auth.AuthRevision != 0 {
		s.auth = m.auth
	}
	s.auth.AuthEnabled = s.auth.AuthEnabled || m.AuthDenied
	mark, behind, corrected := s.times.add(m.Mark, m.readAt)
	s.end.BehindSince, s.end.times = s.times.behind, s.times
	if s.Seen != nil {
		s.Seen(Seen{Mark: mark, Auth: s.auth, Problems: m.Problems, Behind: behind, Corrected: corrected})
	}
	if corrected { // the times in one segment never decrease
		if err := s.seal(ctx); err != nil {
			return err
		}
		s.end.LastMark, s.pending = nil, nil
	}
	s.pending = append(s.pending, mark)
	return s.writeMarks()
}

// add adds the changes of a response, which contains only complete transactions. After an
// error, it drops the open segment, which may contain a part of a transaction.
func (s *segments) add(ctx context.Context, changes []*mvccdb.Record) (err error) {
	defer func() {
		if err != nil {
			s.dropOpen()
		}
	}()
	limit := s.MaxBytes
	if limit <= 0 {
		limit = DefaultMaxBytes
	}
	s.readLeases(ctx, changes)
	for _, r := range changes {
		if r.Rev.Sub == 0 && s.open != nil && s.open.ContentBytes() >= limit {
			if err := s.seal(ctx); err != nil {
				return err
			}
		}
		if err := s.addChange(r); err != nil {
			return err
		}
	}
	return s.writeMarks()
}

// dropOpen discards the open segment with its marks.
func (s *segments) dropOpen() { s.open, s.end.LastMark = nil, s.markBefore }

func (s *segments) addChange(r *mvccdb.Record) (err error) {
	if s.open == nil {
		s.data.Reset()
		s.markBefore = s.end.LastMark
		s.open, err = changelog.NewSegment(&s.data, s.end.Origin, s.Writer, s.Codec)
		if err != nil {
			return err
		}
		if err := s.writeMarks(); err != nil { // the last moment without this change
			return err
		}
	}
	if err := s.addLease(r); err != nil {
		return err
	}
	s.leases.note(r.Key, r.Lease)
	return s.open.Event(r)
}

// writeMarks writes the marks of all revisions that were received. Without a change, it keeps
// only the first and the last one.
func (s *segments) writeMarks() error {
	last := s.end.First - 1
	if s.open != nil {
		last = s.open.LastRevision()
	}
	n := 0
	for ; n < len(s.pending) && s.pending[n].Revision <= last; n++ {
		m := s.pending[n]
		if s.open == nil || m.Revision < s.end.First-1 { // it came too late for its segment
			continue
		}
		if err := s.open.Mark(m); err != nil {
			return err
		}
		s.end.LastMark, s.timing = &m, s.timing.With(m)
	}
	if s.open != nil {
		s.pending = slices.Delete(s.pending, 0, n)
		return nil
	}
	late := 0 // marks that came too late for their segment
	for late < n && s.pending[late].Revision < last {
		late++
	}
	s.pending = slices.Delete(s.pending, 0, late)
	n -= late
	if n > 2 {
		s.pending = slices.Delete(s.pending, 1, n-1)
	}
	return nil
}

// withGrace returns a context that ends storeTimeout after ctx. Received changes are still stored when a run
// ends, because etcd may be lost, or compact them before they can be read again.
func withGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	late, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(storeTimeout, cancel) })
	return late, func() {
		stop()
		cancel()
	}
}

// seal completes the open segment and stores it. ctx must come from withGrace.
func (s *segments) seal(ctx context.Context) error {
	if s.open == nil || s.open.IsEmpty() {
		return nil
	}
	if err := s.retryLeases(ctx); err != nil {
		return err
	}
	m, err := s.open.Seal()
	if err != nil {
		return err
	}
	content := s.open.ContentHash()
	m.ContentProof = s.ProofOf(content)
	s.open, m.RaftOffset, m.Auth, m.ClockBehindSince = nil, s.offset, s.auth, s.times.behind
	m.Timing = new(s.timing)
	if err := s.Store(ctx, m, s.data.Bytes()); err != nil {
		s.dropOpen()
		if ctx.Err() != nil { // its error would look like a normal end of the run
			err = hint.With(fmt.Errorf("timed out after %s; the revisions from %d are not archived", output.Duration(storeTimeout), m.First),
				"check the repository, and archive the cluster again before etcd compacts these revisions")
		}
		return fmt.Errorf("%w: %w", errStore, err)
	}
	before := s.end
	s.end = AfterSegment(m)
	s.end.LastMark, s.end.LastContent, s.end.unreadLeases = before.LastMark, content, before.unreadLeases
	s.end.times = s.times
	return nil
}
