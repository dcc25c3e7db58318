package keyspace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

const (
	// maxRestarts is how often a read continues at a newer revision without having
	// made progress.
	maxRestarts = 3
	// progressEvery is the interval between requests for a watch's progress.
	progressEvery = 100 * time.Millisecond
	// maxOldRevisions bounds a watch of all keys on an old server, which reads all later revisions again for each 1,000 that it sends.
	maxOldRevisions = 20_000
)

// errStalled means that a watch sent nothing for too long.
var errStalled = errors.New("the watch for older revisions stopped responding")

var errOldServer = errors.New("this version of etcd cannot show that the history of a key is complete")

// Cluster is the keyspace of a live cluster.
type Cluster struct {
	Client *clientv3.Client
	// Timeout bounds the wait for the next bytes of a response; 0 does not.
	Timeout time.Duration
	// Stall bounds the time for which a watch may send nothing; 0 does not.
	Stall time.Duration
	// Throttle, if set, is called with the number of bytes read, and may wait.
	Throttle func(ctx context.Context, bytes int) error
	// Serializable reads what a member has stored, which needs no quorum and may be outdated.
	Serializable bool
	// Likely are the prefixes of Kubernetes that the settings of this node name.
	Likely []string

	pin *atomic.Int64 // see Pin
}

// Each implements [Source].
func (c *Cluster) Each(ctx context.Context, r Range, fn func(*Record) error) (revision int64, err error) {
	q := query{req: request(r), isAhead: r.isAhead}
	if r.Newer {
		return c.readOn(ctx, q, fn)
	}
	if c.pin != nil && r.Revision == 0 {
		q.req.Revision, q.begun = c.pinned(), c.offer
	}
	revision, err = c.read(ctx, q, fn)
	if errors.Is(err, errNotPinned) {
		q.req.Revision = c.pinned()
		revision, err = c.read(ctx, q, fn)
	}
	return revision, c.explainCompaction(r.Revision, err)
}

// explainCompaction replaces ErrCompacted by ErrOvertaken, unless the user has asked for the revision.
func (c *Cluster) explainCompaction(asked int64, err error) error {
	if errors.Is(err, ErrCompacted) && (asked == 0 || c.isPinned(asked)) {
		return hint.With(ErrOvertaken, "the result is incomplete; run the command again, or compact less often")
	}
	return err
}

// query is a read of a range.
type query struct {
	req     *pb.RangeRequest
	isAhead func() bool                // see [etcd.Reader]
	begun   func(revision int64) error // if set, it is called before the first key
}

// readOn is read, but continues at the newest revision after a compaction.
func (c *Cluster) readOn(ctx context.Context, q query, fn func(*Record) error) (revision int64, err error) {
	for tries := 1; ; tries++ {
		var last []byte
		revision, err = c.read(ctx, q, func(rec *Record) error {
			last = rec.Key
			return fn(rec)
		})
		if last != nil {
			tries = 1 // it made progress
			q.req.Key = append(slices.Clip(last), 0)
		}
		if !errors.Is(err, ErrCompacted) || tries == maxRestarts {
			return revision, err
		}
		q.req.Revision = 0
	}
}

func request(r Range) *pb.RangeRequest {
	req := &pb.RangeRequest{Key: []byte(r.Prefix), Revision: r.Revision, KeysOnly: r.KeysOnly}
	switch {
	case r.Exact:
		req.RangeEnd = append([]byte(r.Prefix), 0)
	case r.Prefix == "":
		req.Key, req.RangeEnd = []byte{0}, []byte{0}
	default:
		req.RangeEnd = []byte(clientv3.GetPrefixRangeEnd(r.Prefix))
	}
	return req
}

func record(kv *mvccpb.KeyValue) *Record {
	return &Record{
		Key: kv.Key, Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision,
		Version: kv.Version, Lease: kv.Lease,
	}
}

// read reads a range of keys, and returns the revision at which it was read.
func (c *Cluster) read(ctx context.Context, q query, fn func(*Record) error) (revision int64, err error) {
	req := q.req
	reader := etcd.Reader{Client: c.Client, Timeout: c.Timeout, HasRevision: c.isPinned(req.Revision), IsAhead: q.isAhead}
	revision, req.Serializable = req.Revision, c.Serializable
	err = reader.Read(ctx, req, etcd.Sink{
		Head: func(resp *pb.RangeResponse) error {
			if revision == 0 {
				revision = resp.Header.GetRevision()
			}
			if q.begun != nil {
				return q.begun(revision)
			}
			return nil
		},
		Pairs: func(kvs []*mvccpb.KeyValue) error {
			size := 0
			for _, kv := range kvs {
				size += len(kv.Key) + len(kv.Value)
				if err := fn(record(kv)); err != nil {
					return err
				}
			}
			return c.throttle(ctx, size)
		},
	})
	switch {
	case errors.Is(err, rpctypes.ErrCompacted):
		err = fmt.Errorf("revision %d: %w", revision, ErrCompacted)
	case errors.Is(err, rpctypes.ErrFutureRev):
		err = fmt.Errorf("revision %d: %w", revision, ErrFuture)
	case errors.Is(err, rpctypes.ErrPermissionDenied):
		err = fmt.Errorf("read %q: %w", req.Key, err)
	}
	return revision, err
}

func (c *Cluster) throttle(ctx context.Context, bytes int) error {
	if c.Throttle == nil {
		return nil
	}
	return c.Throttle(ctx, bytes)
}

// History implements [Source]. It reads the revisions at the last compaction, and
// then watches every change since.
func (c *Cluster) History(ctx context.Context, r Range, fn func(*Record) error) (compacted int64, err error) {
	defer func(asked int64) { err = c.explainCompaction(asked, err) }(r.Revision)
	compacted, newest, err := c.Bounds(ctx, r)
	if err != nil {
		return 0, err
	}
	r.Revision = cmp.Or(r.Revision, newest)
	if r.Revision < compacted {
		return compacted, fmt.Errorf("revision %d: %w", r.Revision, ErrCompacted)
	}
	if compacted > 0 {
		req := request(r)
		req.Revision = compacted
		if _, err := c.read(ctx, query{req: req}, fn); err != nil {
			return compacted, err
		}
	}
	return compacted, c.changes(ctx, r, compacted+1, newest, fn)
}

// newest returns the newest revision of the cluster.
func (c *Cluster) newest(ctx context.Context, r Range) (int64, error) {
	resp, err := c.Get(ctx, string(request(r).Key), clientv3.WithCountOnly())
	if err != nil {
		return 0, err
	}
	return resp.Header.GetRevision(), nil
}

// Get sends one request, with the timeout of the Cluster.
func (c *Cluster) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	ctx, cancel := c.timeout(ctx)
	defer cancel()
	return c.Client.Get(ctx, key, c.withConsistency(opts...)...)
}

// withConsistency returns the options of a read with the consistency of the Cluster.
func (c *Cluster) withConsistency(opts ...clientv3.OpOption) []clientv3.OpOption {
	if c.Serializable {
		return append(slices.Clip(opts), clientv3.WithSerializable())
	}
	return opts
}

// timeout returns a context for one request.
func (c *Cluster) timeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.Timeout > 0 {
		return context.WithTimeout(ctx, c.Timeout)
	}
	return context.WithCancel(ctx)
}

// Bounds returns the newest revision of the cluster, and that of the last compaction, 0 if
// there was none. It needs one small request for each bit of the newest revision. A watch from
// the first revision fails with the revision of the compaction, but makes a member read its
// complete history if there was none.
func (c *Cluster) Bounds(ctx context.Context, r Range) (compacted, newest int64, err error) {
	newest, err = c.newest(ctx, r)
	if err != nil {
		return 0, 0, err
	}
	first, last := int64(1), newest // the oldest readable revision is between them
	for first < last {
		middle := first + (last-first)/2
		_, err := c.Get(ctx, string(request(r).Key), clientv3.WithRev(middle), clientv3.WithCountOnly())
		switch {
		case errors.Is(err, rpctypes.ErrCompacted):
			first = middle + 1
		case err != nil:
			return 0, 0, err
		default:
			last = middle
		}
	}
	if first == 1 { // which has no keys
		return 0, newest, nil
	}
	return first, newest, nil
}

// Versions returns the versions that some keys had at a revision, 0 for a key that did not
// exist. It accepts up to MaxVersions keys.
func (c *Cluster) Versions(ctx context.Context, keys []string, revision int64) ([]int64, error) {
	gets := make([]clientv3.Op, len(keys))
	for i, key := range keys {
		gets[i] = clientv3.OpGet(key, c.withConsistency(clientv3.WithRev(revision), clientv3.WithKeysOnly())...)
	}
	ctx, cancel := c.timeout(ctx)
	defer cancel()
	resp, err := c.Client.Txn(ctx).Then(gets...).Commit()
	if errors.Is(err, rpctypes.ErrCompacted) {
		return nil, fmt.Errorf("revision %d: %w", revision, ErrCompacted)
	}
	if err != nil {
		return nil, err
	}
	versions := make([]int64, len(keys))
	for i, r := range resp.Responses {
		for _, kv := range r.GetResponseRange().GetKvs() {
			versions[i] = kv.GetVersion()
		}
	}
	return versions, nil
}

// MaxVersions is the number of requests that etcd allows in a transaction by default.
const MaxVersions = 128

// changes reads every change from a revision until that of r. newest is the revision of the cluster.
func (c *Cluster) changes(ctx context.Context, r Range, from, newest int64, fn func(*Record) error) error {
	if from > r.Revision {
		return nil
	}
	probe, cancel := c.timeout(ctx)
	defer cancel()
	isOld, err := etcd.ProgressCanOvertake(probe, c.Client, request(r).Key)
	if err != nil {
		return fmt.Errorf("start a watch: %w", err)
	}
	if !isOld {
		return c.replay(ctx, r, from, true, fn)
	}
	// Such a server does not say when a watch has caught up. But each revision changes some key, so a watch of all keys shows it.
	if count := newest - from + 1; count > maxOldRevisions {
		return adviseSnapshot(fmt.Errorf("%w, and has too many revisions to read them all (%s)", errOldServer, humanize.Comma(count)))
	}
	err = c.replay(ctx, Range{Revision: r.Revision}, from, false, func(rec *Record) error {
		if key := string(rec.Key); key == r.Prefix || (!r.Exact && strings.HasPrefix(key, r.Prefix)) {
			return fn(rec)
		}
		return nil
	})
	if err != nil && strings.Contains(err.Error(), rpctypes.ErrPermissionDenied.Error()) { // a watch has only the text
		return adviseSnapshot(fmt.Errorf("%w, and this user may not read all keys", errOldServer))
	}
	return err
}

func adviseSnapshot(err error) error {
	return hint.With(err, "save a snapshot, and read that file in place of the live cluster:%s", hint.Command("etcdkit", "snapshot", "save", "snapshot.db"))
}

// replay watches the keys of r from a revision until that of r.
func (c *Cluster) replay(ctx context.Context, r Range, from int64, trustsProgress bool, fn func(*Record) error) error {
	return c.watch(ctx, r, from, func(resp clientv3.WatchResponse) (bool, error) {
		if resp.CompactRevision > 0 {
			return true, fmt.Errorf("revision %d: %w", from, ErrCompacted)
		}
		if err := resp.Err(); err != nil {
			return true, err
		}
		size, isComplete := 0, trustsProgress && resp.IsProgressNotify() && resp.Header.GetRevision() >= r.Revision
		for _, e := range resp.Events {
			if e.Kv.ModRevision > r.Revision {
				return true, nil
			}
			isComplete = e.Kv.ModRevision == r.Revision // one response has all events of a revision
			size += len(e.Kv.Key) + len(e.Kv.Value)
			if err := fn(change(e)); err != nil {
				return true, err
			}
		}
		return isComplete, c.throttle(ctx, size)
	})
}

func change(e *clientv3.Event) *Record {
	r := record(e.Kv)
	r.Deleted = e.Type == mvccpb.Event_DELETE
	return r
}

// Follow calls fn for every change of the keys of r from now on. It ends with an error:
// that of ctx, of fn or of the watch.
func (c *Cluster) Follow(ctx context.Context, r Range, fn func(*Record) error) error {
	return c.watch(ctx, r, 0, func(resp clientv3.WatchResponse) (bool, error) {
		for _, e := range resp.Events {
			if err := fn(change(e)); err != nil {
				return true, err
			}
		}
		return false, resp.Err()
	})
}

// watch watches the keys of r from a revision on, until visit returns done. It
// requests the watch's progress regularly, and fails if the watch sends nothing for
// the time in Stall. The watch has a stream of its own, because etcd's client passes the
// progress of a stream to all its watches, also to one that has not sent older changes yet.
func (c *Cluster) watch(ctx context.Context, r Range, from int64, visit func(clientv3.WatchResponse) (done bool, err error), opts ...clientv3.OpOption) error {
	if !c.Serializable {
		ctx = clientv3.WithRequireLeader(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	watcher := clientv3.NewWatcher(c.Client)
	defer func() {
		cancel()
		_ = watcher.Close() // it returns the error of ctx
	}()
	req := request(r)
	opts = append(opts, clientv3.WithRange(string(req.RangeEnd)), clientv3.WithRev(from), clientv3.WithProgressNotify(), clientv3.WithFragment())
	responses := watcher.Watch(ctx, string(req.Key), opts...)
	ask := time.NewTicker(progressEvery)
	defer ask.Stop()
	heard := time.Now()
	for {
		select {
		case resp, ok := <-responses:
			if !ok {
				return errors.Join(context.Cause(ctx), errStalled)
			}
			heard = time.Now()
			if done, err := visit(resp); done || err != nil {
				return err
			}
		case <-ask.C:
			if c.Stall > 0 && time.Since(heard) > c.Stall {
				return fmt.Errorf("%w: no answer for %s", errStalled, output.Duration(c.Stall))
			}
			if err := watcher.RequestProgress(ctx); err != nil {
				return fmt.Errorf("request the progress of the watch: %w", err)
			}
		}
	}
}
