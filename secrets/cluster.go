package secrets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/time/rate"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// ClusterOptions are the options for scanning a live cluster.
type ClusterOptions struct {
	Options
	Timeout        time.Duration // for each request
	StallTimeout   time.Duration // maximum time for which a watch may send nothing
	BytesPerSecond int64         // maximum rate of reading; 0 means no limit
	// Compacted, if set, is called if a compaction has moved the scan from its first revision to a later one.
	Compacted func(first, last int64)
}

// burst is the minimum number of bytes that may arrive at once under a rate
// limit.
const burst = 4 << 20

// ScanCluster scans the current keys of a live cluster, and its older revisions
// if History is one of the places. It reads only the objects that it checks.
func ScanCluster(ctx context.Context, client *clientv3.Client, opts ClusterOptions) (*Report, error) {
	s := &clusterScan{client: client, opts: opts}
	if opts.BytesPerSecond > 0 {
		s.limit = rate.NewLimiter(rate.Limit(opts.BytesPerSecond), int(max(opts.BytesPerSecond, burst)))
	}
	prefixes, err := s.choosePrefixes(ctx)
	if err != nil {
		return nil, err
	}
	for try := 1; ; try++ {
		s.begin(prefixes)
		err := s.scanPlaces(ctx)
		if errors.Is(err, keyspace.ErrCompacted) && try < maxTries {
			continue // start again, because the history was compacted during the scan
		}
		if err != nil {
			return nil, fmt.Errorf("scan cluster: %w", err)
		}
		s.finish()
		return s.report, nil
	}
}

// clusterScan is a scan of a live cluster.
type clusterScan struct {
	client *clientv3.Client
	opts   ClusterOptions
	limit  *rate.Limiter

	incomplete string // why prefixes may have been missed, or ""

	judge  *judge
	tally  *tally
	report *Report
	live   *mvccdb.Keys // low half of the revision of each key's current version
}

func (s *clusterScan) begin(prefixes []string) {
	scope := newScope(prefixes, s.opts.Options)
	s.judge = newJudge(s.opts.Options, scope)
	s.tally = newTally(scope, s.opts.Options)
	s.report = s.tally.report
	s.live = mvccdb.NewKeys()
}

// findPrefixes detects Kubernetes' prefixes. It also returns the known ones that
// have keys, or that the user may not read.
func (s *clusterScan) findPrefixes(ctx context.Context, kv kube.Getter) ([]string, error) {
	found, incomplete, err := kube.DiscoverAll(ctx, kv, s.keys().ReadRange)
	s.incomplete = incomplete
	denied := errors.Is(err, rpctypes.ErrPermissionDenied) && len(s.opts.Known) > 0
	if err != nil && !denied {
		return nil, err
	}
	known, err := kube.PrefixesInUse(ctx, kv, s.opts.Known)
	if err != nil {
		return nil, err
	}
	return append(found, slices.DeleteFunc(known, func(prefix string) bool { return slices.Contains(found, prefix) })...), nil
}

// choosePrefixes returns the requested prefixes if they have objects, or detects
// them if none was requested.
func (s *clusterScan) choosePrefixes(ctx context.Context) ([]string, error) {
	if s.opts.Prefixes == nil {
		found, err := s.findPrefixes(ctx, s.keys())
		if err == nil && len(found) == 0 {
			err = ErrNotKubernetes
		}
		if err != nil {
			return nil, fmt.Errorf("scan cluster: %w", err)
		}
		return found, nil
	}
	for _, prefix := range s.opts.Prefixes {
		holds, err := kube.Prober{KV: s.client, Timeout: s.opts.Timeout}.HasObjects(ctx, prefix)
		switch {
		case err != nil:
			return nil, fmt.Errorf("scan cluster: %w", err)
		case !holds:
			return nil, fmt.Errorf("scan cluster: %w under %s", ErrNotKubernetes, prefix)
		}
	}
	return s.opts.Prefixes, nil
}

func (s *clusterScan) wantsHistory() bool { return slices.Contains(s.opts.Places, History) }

func (s *clusterScan) scanPlaces(ctx context.Context) error {
	first := string(s.judge.scope.dirs[0])
	resp, err := s.keys().Get(ctx, first, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return err
	}
	s.report.Revision = resp.Header.Revision
	if err := s.readLive(ctx); err != nil || !s.wantsHistory() {
		return err
	}
	for _, dir := range s.judge.scope.dirs {
		if err := s.readHistory(ctx, string(dir)); err != nil {
			return err
		}
	}
	return nil
}

// keys returns the keyspace of the cluster.
func (s *clusterScan) keys() *keyspace.Cluster {
	return &keyspace.Cluster{Client: s.client, Timeout: s.opts.Timeout, Stall: s.opts.StallTimeout, Throttle: s.throttle}
}

// readLive reads the current versions in the scope. If its revision is compacted
// meanwhile, it continues at a newer one, unless the history is scanned as well.
func (s *clusterScan) readLive(ctx context.Context) error {
	var ranges []keyspace.Range
	for _, dir := range s.judge.scope.dirs {
		ranges = append(ranges, keyspace.Range{Prefix: string(dir), Revision: s.report.Revision, Newer: !s.wantsHistory(), KeysOnly: !s.opts.wants(Live)})
	}
	revision, err := keyspace.EachOf(ctx, s.keys(), ranges, func(_ int, rec *keyspace.Record) error {
		if s.wantsHistory() {
			s.live.Set(s.live.ID(rec.Key), uint32(rec.ModRevision))
		}
		if s.opts.wants(Live) {
			s.add(ctx, Live, rec)
		}
		return nil
	})
	if err == nil && revision != s.report.Revision && s.opts.Compacted != nil {
		s.opts.Compacted(s.report.Revision, revision)
	}
	s.report.Revision = revision
	return err
}

// readHistory reads every stored version below dir that is not current.
func (s *clusterScan) readHistory(ctx context.Context, dir string) error {
	r := keyspace.Range{Prefix: dir, Revision: s.report.Revision}
	_, err := s.keys().History(ctx, r, func(rec *keyspace.Record) error {
		if mod, known := s.live.Get(s.live.ID(rec.Key)); !rec.Deleted && (!known || mod != uint32(rec.ModRevision)) {
			s.add(ctx, History, rec)
		}
		return nil
	})
	return err
}

// throttle waits as long as the rate limit requires after reading some bytes.
func (s *clusterScan) throttle(ctx context.Context, bytes int) error {
	if s.limit == nil {
		return nil
	}
	return s.limit.WaitN(ctx, min(bytes, s.limit.Burst()))
}

// add judges and counts a stored version.
func (s *clusterScan) add(ctx context.Context, place Place, r *keyspace.Record) {
	if k, ok := s.judge.scope.match(r.Key); ok {
		at := stamp{create: r.CreateRevision, mod: r.ModRevision}
		if v, ok := s.judge.value(ctx, k, stored{etcdKey: r.Key, value: r.Value, complete: true, opened: true, served: place == Live, stamp: at}); ok {
			s.tally.add(place, v)
		}
	}
}

// finish completes the report.
func (s *clusterScan) finish() {
	if s.opts.wants(Live) {
		s.tally.addPlace(Live, s.incomplete == "", 0, s.incomplete)
	}
	if s.wantsHistory() {
		s.tally.addPlace(History, s.incomplete == "", 0, s.incomplete)
	}
	s.tally.finish(s.opts.Options)
}
