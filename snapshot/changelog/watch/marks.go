package watch

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
)

const (
	markTimeout = 5 * time.Second
	// silence is the time without an answer after which another member should be followed.
	silence = 10 * time.Second
	// waitingMarks is the number of marks that can wait for an upload.
	waitingMarks = time.Hour / markInterval
)

// errAuthEnabled ends a watch that was started without a user.
var errAuthEnabled = errors.New("authentication was turned on; restart this run with --user or a client certificate")

// reading is what was read from the cluster at one moment.
type reading struct {
	changelog.Mark
	readAt time.Time   // To by the monotonic clock
	offset int64       // see Manifest.RaftOffset
	auth   mvccdb.Auth // zero if it was not read
	Problems
}

// startMarks sends a mark to w.marks for each linearizable read that succeeds. A member that
// is cut off from the cluster fails these reads, which ends the watch after a while. There are no marks after
// the end of the watch, because the cluster may then have a different history from the queued changes.
func (f *Follower) startMarks(ctx context.Context, w *Watch) {
	if w.marks != nil {
		return
	}
	users := &authReader{client: f.Client}
	w.marks, w.wantMark = make(chan reading, waitingMarks), make(chan struct{}, 1)
	go func() {
		tick := time.NewTicker(markInterval)
		defer tick.Stop()
		answered, askedAuth := time.Now(), time.Time{}
		for {
			withAuth := time.Since(askedAuth) >= f.interval()
			m, err := f.read(ctx, users, withAuth)
			if withAuth && err == nil {
				askedAuth = time.Now()
			}
			switch silent := time.Since(answered); {
			case w.queue.cause() != nil:
				return
			case etcd.Is(err, rpctypes.ErrUserEmpty): // the watch would go on
				w.cancel(errAuthEnabled)
			case err != nil && silent > silence:
				w.cancel(fmt.Errorf("%w: no read has succeeded for %s: %w", errSilent, output.Duration(silent.Round(time.Second)), err))
			case err == nil:
				select {
				case w.marks <- m:
				case <-w.ended:
				}
				answered = time.Now()
			}
			select {
			case <-tick.C:
			case <-w.wantMark:
			case <-w.ended:
				return
			}
		}
	}()
}

// awaitLastMark waits briefly for a mark of the last change in the open segment, or of a later one. The cluster may then be quiet for
// hours, and without this mark, only the memory of this run would say that the change came before all that time.
func (s *segments) awaitLastMark(ctx context.Context, w *Watch) error {
	for timeout := time.After(markInterval); s.lacksLastMark(); {
		select {
		case w.wantMark <- struct{}{}:
		default: // it is already wanted
		}
		select {
		case m := <-w.marks:
			if err := s.addReading(ctx, m); err != nil {
				return err
			}
		case <-timeout:
			return nil
		}
	}
	return nil
}

func (s *segments) lacksLastMark() bool {
	return s.open != nil && len(s.pending) == 0 && (s.end.LastMark == nil || s.end.LastMark.Revision < s.open.LastRevision())
}

// read reads the revision, and if requested that of users and roles.
func (f *Follower) read(ctx context.Context, users *authReader, withAuth bool) (m reading, err error) {
	ctx, cancel := context.WithTimeout(ctx, markTimeout)
	defer cancel()
	m.From = f.Now()
	status, err := readStatus(ctx, f.Client) // read before the revision, so the offset is not too high
	if err != nil {
		return m, err
	}
	r, err := f.Client.Get(ctx, readKey, clientv3.WithCountOnly())
	if err != nil {
		return m, err
	}
	m.Revision, m.To, m.readAt = r.Header.GetRevision(), f.Now(), time.Now()
	m.offset = int64(status.GetRaftAppliedIndex()) - m.Revision
	m.Corrupt = len(etcd.CorruptMembers(status.GetErrors())) > 0
	if withAuth {
		m.auth, err = users.read(ctx, status.GetVersion()) // it may also be refused because of an alarm
		m.AuthDenied = etcd.Is(err, rpctypes.ErrPermissionDenied)
	}
	return m, nil
}
