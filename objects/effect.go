package objects

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// Effect counts what changes if one keyspace replaces another. It has no names: even that of a directory can be a secret.
type Effect struct {
	Back     Counts `json:"back"`     // only the replacement has them
	Lost     Counts `json:"lost"`     // only the present data has them
	Reverted Counts `json:"reverted"` // both have them, with different content
	Unknown  Counts `json:"unknown"`  // their stored bytes differ, but cannot be decoded, as if they are encrypted
}

// Counts has the largest count first.
type Counts []Count

// Count is a number of objects, or of other keys.
type Count struct {
	Resource string `json:"resource"` // "" for keys that are not objects of Kubernetes
	Count    int    `json:"count"`
}

// Total returns the sum of all counts.
func (all Counts) Total() (n int) {
	for _, c := range all {
		n += c.Count
	}
	return n
}

// HasObjects reports whether the effect counts any object of Kubernetes.
func (e *Effect) HasObjects() bool {
	return slices.ContainsFunc(slices.Concat(e.Back, e.Lost, e.Reverted, e.Unknown), func(c Count) bool { return c.Resource != "" })
}

// EffectOf compares all keys of two keyspaces. It omits what comes and goes by itself: keys with a lease, objects that a
// controller manages, and what [Diff] ignores. prefixes are those of Kubernetes, if any.
func EffectOf(ctx context.Context, present, replacement keyspace.Side, prefixes []string) (*Effect, error) {
	r, d := &Reader{Prefixes: prefixes}, &differ{decoder: NewDecoder()}
	back, lost, reverted, unknown := map[string]int{}, map[string]int{}, map[string]int{}, map[string]int{}
	_, err := keyspace.Diff(ctx, present, replacement, func(now, then *keyspace.Record) error {
		if isPassing(now) && isPassing(then) {
			return nil
		}
		found, resource := &Difference{Before: r.item(ctx, now), After: r.item(ctx, then)}, ""
		if item := found.Item(); item != nil && !d.selects(item) {
			return nil
		}
		if isObject(found.Before) || isObject(found.After) {
			if isManaged(found.Before) || isManaged(found.After) || !d.differs(found) {
				return nil
			}
			resource = found.Item().GroupResource()
		}
		switch {
		case now == nil:
			back[resource]++
		case then == nil:
			lost[resource]++
		case found.Err != nil:
			unknown[resource]++
		default:
			reverted[resource]++
		}
		return nil
	})
	return &Effect{countsOf(back), countsOf(lost), countsOf(reverted), countsOf(unknown)}, err
}

// isPassing reports whether a key is absent, has a lease, or only serves a tool.
func isPassing(rec *keyspace.Record) bool {
	return rec == nil || rec.Lease != 0 || bytes.HasPrefix(rec.Key, []byte(keyspace.OwnPrefix)) || kube.Purpose(string(rec.Key)) != ""
}

// isObject reports whether an API server has written a value. Another program may use its prefix, too. i can be nil.
func isObject(i *Item) bool {
	return i != nil && slices.Contains([]kube.Format{kube.Protobuf, kube.JSON, kube.CBOR, kube.Encrypted}, kube.Classify(i.Value).Format)
}

// isManaged reports whether a controller creates an object again by itself. i can be nil.
func isManaged(i *Item) bool {
	if i == nil {
		return false
	}
	isOfAPIServers := strings.HasPrefix(i.Resource, "endpoint") && i.Namespace == "default" && i.Name == "kubernetes"
	if isOfAPIServers { // each stop of one changes it
		return true
	}
	m, err := i.Meta()
	return err == nil && (m.Labels["endpoints.kubernetes.io/managed-by"] != "" || slices.ContainsFunc(m.Owners, func(o Owner) bool { return o.Controller }))
}

func countsOf(byResource map[string]int) Counts {
	all := Counts{}
	for resource, n := range byResource {
		all = append(all, Count{resource, n})
	}
	slices.SortFunc(all, func(a, b Count) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Resource, b.Resource))
	})
	return all
}
