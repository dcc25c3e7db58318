package kube

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

const (
	// maxTxnReads is the number of requests that etcd allows in a transaction by default.
	maxTxnReads = 128
	// probesAtOnce is the number of probes that run side by side.
	probesAtOnce = 128
)

// Prober judges single directories of a live cluster by the first keys of their resources.
// Unlike those of [Discover], its requests do not grow with the other keys of the cluster.
type Prober struct {
	KV           clientv3.KV
	Timeout      time.Duration // for each request; 0 means no limit
	Serializable bool          // reads what a member has stored, which needs no quorum
}

// AddAround adds to finder what shows whether a directory around key is a prefix of Kubernetes: the first
// key of each resource. It needs one request for each directory. isDenied means that the user may not read one.
func (p Prober) AddAround(ctx context.Context, key string, finder *Finder) (isDenied bool, err error) {
	const moreSecrets = 100 // other programs have secrets too, and may have written the first ones
	for _, dir := range possiblePrefixes(key) {
		found, err := p.read(ctx, dir, p.firstOf(resourceDirs(dir), clientv3.WithLimit(1)))
		finder.addAll(found)
		if hasKeyIn(found, dir+secretsDir) && !slices.Contains(finder.Prefixes(), dir) {
			found, err = p.read(ctx, dir, p.firstOf([]string{dir + secretsDir}, clientv3.WithLimit(moreSecrets)))
			finder.addAll(found)
		}
		if unlessDenied(err) != nil {
			return false, err
		}
		isDenied = isDenied || err != nil
	}
	return isDenied, nil
}

// HasObjects reports whether a prefix that the user has named has the key of a built-in object, whatever its
// value is. If the user may not read some keys, HasObjects assumes that they are objects.
func (p Prober) HasObjects(ctx context.Context, prefix string) (bool, error) {
	const few = 8 // keys to read for each resource, in case the first ones are not objects
	markers, enough := markerDirs(prefix)
	isObject := func(kv *mvccpb.KeyValue) bool { return enough == 1 || IsBuiltInObject(prefix, kv.Key) }
	for _, dirs := range [][]string{{prefix + secretsDir}, markers, resourceDirs(prefix)} { // the cheapest first
		found, err := p.read(ctx, prefix, p.firstOf(dirs, clientv3.WithLimit(few), clientv3.WithKeysOnly()))
		if err != nil || slices.ContainsFunc(found, isObject) {
			return unlessDenied(err) == nil, unlessDenied(err)
		}
	}
	return false, nil
}

// firstOf returns the reads of the first keys in some directories.
func (p Prober) firstOf(dirs []string, opts ...clientv3.OpOption) (reads []clientv3.Op) {
	for _, dir := range dirs {
		reads = append(reads, p.get(dir, append(opts, clientv3.WithPrefix())...))
	}
	return reads
}

func (p Prober) get(key string, opts ...clientv3.OpOption) clientv3.Op {
	if p.Serializable {
		opts = append(opts, clientv3.WithSerializable())
	}
	return clientv3.OpGet(key, opts...)
}

// A probe is some reads in a directory. They succeed or fail together.
type probe struct {
	dir   string
	reads []clientv3.Op

	found []*mvccpb.KeyValue
	err   error
}

// read runs one probe.
func (p Prober) read(ctx context.Context, dir string, reads []clientv3.Op) ([]*mvccpb.KeyValue, error) {
	one := &probe{dir: dir, reads: reads}
	p.runTogether(ctx, one)
	return one.found, one.err
}

// run answers probes in one round trip, or in two if the user may not read all of them.
func (p Prober) run(ctx context.Context, probes []*probe) {
	var txns [][]*probe
	room := 0
	for _, one := range probes {
		if len(one.reads) > room {
			txns, room = append(txns, nil), maxTxnReads
		}
		txns[len(txns)-1], room = append(txns[len(txns)-1], one), room-len(one.reads)
	}
	sideBySide(len(txns), func(i int) { p.runTogether(ctx, txns[i]...) })
}

// runTogether answers probes with one transaction, unless the server refuses that, as kine does, and
// etcd with a low --max-txn-ops.
func (p Prober) runTogether(ctx context.Context, probes ...*probe) {
	var reads []clientv3.Op
	for _, one := range probes {
		reads = append(reads, one.reads...)
	}
	if len(reads) == 1 {
		p.runInParts(ctx, probes[0])
		return
	}
	resp, err := p.do(ctx, clientv3.OpTxn(nil, reads, nil))
	isLate := ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded)
	switch {
	case err == nil && len(resp.Txn().Responses) == len(reads):
		answers := resp.Txn().Responses
		for _, one := range probes {
			for _, answer := range answers[:len(one.reads)] {
				one.found = append(one.found, answer.GetResponseRange().GetKvs()...)
			}
			answers = answers[len(one.reads):]
		}
	case err != nil && (isLate || (len(probes) == 1 && unlessDenied(err) == nil)):
		for _, one := range probes {
			one.fail(err)
		}
	case len(probes) > 1:
		sideBySide(len(probes), func(i int) { p.runTogether(ctx, probes[i]) })
	default:
		p.runInParts(ctx, probes[0])
	}
}

// runInParts answers a probe with a request for each of its reads.
func (p Prober) runInParts(ctx context.Context, one *probe) {
	answers, errs := make([]clientv3.OpResponse, len(one.reads)), make([]error, len(one.reads))
	sideBySide(len(one.reads), func(i int) { answers[i], errs[i] = p.do(ctx, one.reads[i]) })
	for i, answer := range answers {
		if errs[i] != nil {
			one.fail(errs[i])
			return
		}
		one.found = append(one.found, answer.Get().Kvs...)
	}
}

func (one *probe) fail(err error) {
	one.found, one.err = nil, fmt.Errorf("look for Kubernetes objects under %s: %w", shownPrefix(one.dir), err)
}

func (p Prober) do(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error) {
	if p.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.Timeout)
		defer cancel()
	}
	return p.KV.Do(ctx, op)
}

// sideBySide calls fn for the numbers below n at the same time.
func sideBySide(n int, fn func(i int)) {
	var group errgroup.Group
	group.SetLimit(probesAtOnce)
	for i := range n {
		group.Go(func() error { fn(i); return nil })
	}
	_ = group.Wait() // fn returns no error
}

func (f *Finder) addAll(kvs []*mvccpb.KeyValue) {
	for _, kv := range kvs {
		f.Add(kv.Key, kv.Value)
	}
}

// hasKeyIn reports whether one of some keys is in a directory that ends with its slash.
func hasKeyIn(kvs []*mvccpb.KeyValue, dir string) bool {
	return slices.ContainsFunc(kvs, func(kv *mvccpb.KeyValue) bool { return hasDir(kv.Key, dir[:len(dir)-1]) })
}

func unlessDenied(err error) error {
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		return nil
	}
	return err
}
