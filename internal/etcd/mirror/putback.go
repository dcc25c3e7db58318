package mirror

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// putBackOps is the number of keys in one transaction. etcd allows 128 requests by default, including nested ones.
const putBackOps = 100

// PutBack writes the keys of a source into a cluster, without losing what the cluster has.
type PutBack struct {
	From keyspace.Side
	To   *keyspace.Cluster
	// SaveReplaced, if set, makes keys with another value be replaced. Plan passes it the present state of each.
	SaveReplaced func(*keyspace.Record) error

	// Load is what the planned writes add to the database.
	Load etcd.Load

	planned map[string]int64 // the keys to write, each with its revision in the cluster, 0 if it is missing
	finder  kube.Finder      // has the keys that Plan has read
	Outcome
}

// Outcome counts the keys of the source. After Plan, it says what would happen.
type Outcome struct {
	Created   int
	Replaced  int
	Same      int      // the cluster has the same value
	Different int      // the cluster has another value, which stays
	NoLease   []string // skipped, because their lease is gone
	Changed   []string // skipped, because somebody wrote them after the plan
}

// Plan compares the source with the cluster, and changes nothing. It needs memory for the names of the keys to write.
func (p *PutBack) Plan(ctx context.Context) error {
	p.planned = map[string]int64{}
	waiting := &leaseQueue{cluster: p.To, isAlive: map[int64]bool{0: true}, decide: p.plan}
	live := keyspace.Side{Source: p.To, Range: keyspace.Range{Prefix: p.From.Range.Prefix}}
	revisions, err := keyspace.Join(ctx, p.From, live, func(old, now *keyspace.Record) error {
		for _, r := range []*keyspace.Record{old, now} {
			if r != nil {
				p.finder.Add(r.Key, r.Value)
			}
		}
		switch {
		case old == nil:
			return nil
		case now != nil && bytes.Equal(old.Value, now.Value):
			p.Same++
			return nil
		case now != nil && p.SaveReplaced == nil:
			p.Different++
			return nil
		}
		return waiting.add(ctx, old, now)
	})
	p.From.Range.Revision = revisions[0]
	if err != nil {
		return err
	}
	return waiting.flush(ctx)
}

// Planned returns the keys that the plan creates and replaces, in their order.
func (p *PutBack) Planned() (create, replace []string) {
	for _, key := range slices.Sorted(maps.Keys(p.planned)) {
		if p.planned[key] == 0 {
			create = append(create, key)
		} else {
			replace = append(replace, key)
		}
	}
	return create, replace
}

// Kubernetes returns how many of the planned keys belong to Kubernetes, and the prefix of some of them.
// known are prefixes that were found elsewhere. It judges the keys that Plan has read and the
// directories around them, so the other keys of the cluster do not matter.
func (p *PutBack) Kubernetes(ctx context.Context, known []string) (count int, prefix string, err error) {
	prefixes := slices.Concat(known, p.finder.Prefixes())
	count, prefix = p.countBelow(prefixes)
	if count == len(p.planned) {
		return count, prefix, nil
	}
	isDenied, err := p.To.Prober().AddAround(ctx, p.From.Range.Prefix, &p.finder)
	if err != nil {
		return 0, "", err
	}
	prefixes = append(prefixes, p.finder.Prefixes()...)
	if isDenied { // this user cannot look, so the usual places count
		prefixes = append(prefixes, kube.UsualPrefixes()...)
	}
	mayBeKubernetes := len(prefixes) > 0
	if bootstrap, _ := p.countBelow([]string{distro.BootstrapPrefix}); bootstrap > 0 && !mayBeKubernetes {
		found, incomplete, err := p.To.GuessKubernetes(ctx)
		if err != nil && !etcd.Is(err, rpctypes.ErrPermissionDenied) {
			return 0, "", err
		}
		mayBeKubernetes = len(found) > 0 || incomplete != "" || err != nil
	}
	if mayBeKubernetes {
		prefixes = append(prefixes, distro.BootstrapPrefix)
	}
	count, prefix = p.countBelow(prefixes)
	return count, prefix, nil
}

// countBelow returns how many planned keys are below one of the prefixes, and the last of those with such a key.
func (p *PutBack) countBelow(prefixes []string) (count int, last string) {
	for key := range p.planned {
		if i := slices.IndexFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix+"/") }); i >= 0 {
			count, last = count+1, max(last, prefixes[i])
		}
	}
	return count, last
}

// plan records that a key will be written, unless its lease is gone.
func (p *PutBack) plan(k queuedKey, isLeaseGone bool) error {
	key, now := k.key, k.now
	if isLeaseGone {
		p.NoLease = append(p.NoLease, key)
		return nil
	}
	p.Load.Add(k.bytes)
	if now == nil {
		p.planned[key] = 0
		p.Created++
		return nil
	}
	p.planned[key] = now.ModRevision
	p.Replaced++
	return p.SaveReplaced(now)
}

// Write writes the planned keys, each only if nobody has written it since the plan. Afterwards, and also after an error,
// Outcome counts what is known to be written. Another run continues where this one has failed.
func (p *PutBack) Write(ctx context.Context) error {
	p.Created, p.Replaced = 0, 0
	writes := &batch{most: putBackOps, send: p.send}
	_, err := p.From.Source.Each(ctx, p.From.Range, func(r *keyspace.Record) error {
		key := string(r.Key)
		revision, planned := p.planned[key]
		if !planned {
			return nil
		}
		unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", revision)
		put := clientv3.OpPut(key, string(r.Value), clientv3.WithLease(clientv3.LeaseID(r.Lease)))
		return writes.add(ctx, clientv3.OpTxn([]clientv3.Cmp{unchanged}, []clientv3.Op{put}, nil))
	})
	if err != nil {
		return err
	}
	return writes.flush(ctx)
}

// send applies guarded writes.
func (p *PutBack) send(ctx context.Context, ops []clientv3.Op) error {
	sending, cancel := context.WithTimeout(ctx, p.To.Timeout)
	resp, err := p.To.Client.Txn(sending).Then(ops...).Commit()
	cancel()
	switch {
	case len(ops) == 1 && etcd.Is(err, rpctypes.ErrLeaseNotFound):
		p.NoLease = append(p.NoLease, keyOf(ops[0]))
		return nil
	case err != nil:
		return err
	case len(resp.Responses) != len(ops):
		return errors.New("etcd has not answered each write of a transaction")
	}
	for i, r := range resp.Responses {
		switch key := keyOf(ops[i]); {
		case !r.GetResponseTxn().GetSucceeded():
			p.Changed = append(p.Changed, key)
		case p.planned[key] == 0:
			p.Created++
		default:
			p.Replaced++
		}
	}
	return nil
}
