package ctl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// guard confirms a delete or a write with the user if it changes the whole keyspace or
// Kubernetes objects. It is for the native dialect. If standard input is the data, it
// cannot ask, so it requires --yes.
func (t *tree) guard(ctx context.Context, client *clientv3.Client, stdinIsData bool, ops ...clientv3.Op) error {
	if t.Global.Yes {
		return nil
	}
	questions, err := t.writeCheck(client).questions(ctx, ops...)
	if err != nil {
		return err
	}
	for _, question := range questions {
		if stdinIsData {
			return app.Unconfirmed(question)
		}
		if err := t.confirmChange(question); err != nil {
			return err
		}
	}
	return nil
}

// confirmChange asks before a change that only a snapshot can undo.
func (t *tree) confirmChange(question string) error {
	if err := t.Confirm(question); err != nil {
		return hint.With(err, "save a snapshot first, then add --yes to the command:\n  etcdkit snapshot save before.db")
	}
	return nil
}

// registry is the prefix of Kubernetes in k3s and RKE2.
const registry = "/registry"

// guardsAtOnce is the number of writes that are checked side by side.
const guardsAtOnce = 128

// writeCheck finds the dangerous ones among some writes. It judges each directory once, and sends its
// requests side by side, so that its round trips do not grow with the number of writes.
type writeCheck struct {
	keys   *keyspace.Cluster
	prober kube.Prober
	known  []string // prefixes of Kubernetes that are known already

	dirs      kube.Verdicts // around the writes
	all       keyCount      // of the cluster, if a range is deleted
	bootstrap keyCount      // of distro.BootstrapPrefix, if a write is near it
}

func newWriteCheck(client *clientv3.Client, timeout time.Duration, known []string) *writeCheck {
	return &writeCheck{keys: &keyspace.Cluster{Client: client, Timeout: timeout}, prober: kube.Prober{KV: client, Timeout: timeout}, known: known}
}

func (t *tree) writeCheck(client *clientv3.Client) *writeCheck {
	return newWriteCheck(client, t.Global.CommandTimeout, t.Global.Discovered.KeyPrefixes)
}

// questions returns what to ask before those of ops that are dangerous.
func (c *writeCheck) questions(ctx context.Context, ops ...clientv3.Op) (questions []string, err error) {
	ops = slices.DeleteFunc(slices.Clone(ops), func(op clientv3.Op) bool { return !op.IsPut() && !op.IsDelete() })
	c.lookAround(ctx, ops...)
	own := sync.OnceValues(func() (*clientv3.GetResponse, error) {
		return c.keys.Get(ctx, keyspace.OwnPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly(), clientv3.WithRev(c.all.revision))
	})
	questions = make([]string, len(ops))
	var group errgroup.Group
	group.SetLimit(guardsAtOnce)
	for i, op := range ops {
		group.Go(func() (err error) {
			questions[i], err = c.question(ctx, op, own)
			return err
		})
	}
	err = group.Wait()
	return slices.DeleteFunc(questions, func(q string) bool { return q == "" }), err
}

// lookAround reads what several of ops may need.
func (c *writeCheck) lookAround(ctx context.Context, ops ...clientv3.Op) {
	var keys []string
	var group sync.WaitGroup
	for _, op := range ops {
		if c.knownAbove(op) == "" && !wholeKeyspace(op) {
			keys = append(append(keys, string(op.KeyBytes())), usualPrefixesIn(op)...)
		}
	}
	if slices.ContainsFunc(ops, isNearBootstrap) {
		keys = append(keys, registry+"/")
		group.Go(func() {
			c.bootstrap = c.count(ctx, clientv3.OpGet(distro.BootstrapPrefix+"/", clientv3.WithPrefix()), 0)
		})
	}
	if slices.ContainsFunc(ops, isBoundedDeletion) {
		group.Go(func() { c.all = c.count(ctx, clientv3.OpGet("\x00", clientv3.WithFromKey()), 0) })
	}
	c.dirs = c.prober.Judge(ctx, keys...)
	group.Wait()
}

// isNearBootstrap reports whether op changes only keys near distro.BootstrapPrefix.
// A range that also covers the objects of Kubernetes gets the question about those.
func isNearBootstrap(op clientv3.Op) bool {
	if len(op.RangeBytes()) == 0 {
		return bytes.HasPrefix(op.KeyBytes(), []byte(distro.BootstrapPrefix+"/"))
	}
	return slices.Equal(overlapping(op, []string{distro.BootstrapPrefix, registry}), []string{distro.BootstrapPrefix})
}

// isBoundedDeletion reports whether op deletes a range that has a limit.
func isBoundedDeletion(op clientv3.Op) bool {
	return op.IsDelete() && len(op.RangeBytes()) > 0 && !wholeKeyspace(op)
}

// question returns the question to ask before a dangerous op, or "". own lists etcdkit's own keys.
func (c *writeCheck) question(ctx context.Context, op clientv3.Op, own ownKeys) (string, error) {
	if prefix, _ := c.dirs.Around(registry + "/"); prefix != "" && isNearBootstrap(op) && c.bootstrap.keys > 0 {
		return "change " + distro.BootstrapPrefix + ", where k3s and RKE2 keep the certificates and encryption keys of the cluster?", nil
	}
	if op.IsDelete() {
		return c.deletes(ctx, op, own)
	}
	prefix, err := c.kubePrefixIn(ctx, op)
	if prefix == "" || err != nil {
		return "", unlessDenied(err)
	}
	return fmt.Sprintf("write %q to the Kubernetes objects under %s?", op.KeyBytes(), prefix), nil
}

// deletes returns the question to ask before a dangerous deletion, or "".
func (c *writeCheck) deletes(ctx context.Context, op clientv3.Op, own ownKeys) (string, error) {
	// All counts are from one revision, because a single write in between would hide the danger.
	count := sync.OnceValue(func() keyCount { return c.count(ctx, op, c.all.revision) })
	var group sync.WaitGroup
	defer group.Wait()
	if isBoundedDeletion(op) { // these are needed below, and run during the search
		group.Go(func() { count() })
		group.Go(func() { _, _ = own() })
	}
	what, err := "the whole keyspace", error(nil)
	if !wholeKeyspace(op) {
		what, err = kubeWords(c.kubePrefixIn(ctx, op))
	}
	if err == nil && isBoundedDeletion(op) {
		var isAll bool
		isAll, err = c.coversAllKeys(op, count(), own)
		if isAll {
			what = "the whole keyspace, because the cluster has no other keys"
		}
	}
	if what == "" || err != nil {
		return "", err
	}
	switch n := count(); {
	case n.err != nil:
		return "", n.err
	case n.keys < 0:
		return fmt.Sprintf("delete an unknown number of keys: %s?", what), nil
	default:
		return fmt.Sprintf("delete %s of cluster %s: %s?", output.Count(int(n.keys), "key"), output.ID(n.cluster), what), nil
	}
}

// kubePrefixIn returns a prefix of Kubernetes objects that overlaps the key or range of op, if any:
// a known prefix, or one whose keys look like Kubernetes'. lookAround must have seen op.
func (c *writeCheck) kubePrefixIn(ctx context.Context, op clientv3.Op) (string, error) {
	if prefix := c.knownAbove(op); prefix != "" {
		return prefix, nil
	}
	from, end := string(op.KeyBytes()), string(op.RangeBytes())
	prefix, err := c.dirs.Around(from)
	// A user who may not read the directories around the keys is judged by the keys themselves.
	isLeftOpen := errors.Is(err, rpctypes.ErrPermissionDenied) && (op.IsPut() || !kube.HasUsualName(from))
	if !isLeftOpen && (prefix != "" || err != nil || end == "") {
		return prefix, err
	}
	if known := overlapping(op, c.known); len(known) > 0 {
		return known[0], nil
	}
	if prefix, err := c.dirs.Around(usualPrefixesIn(op)...); prefix != "" || unlessDenied(err) != nil {
		return prefix, err
	}
	return c.prober.Within(ctx, c.keys.ReadRange, from, cmp.Or(end, from+"\x00"))
}

// usualPrefixesIn returns the first possible key of each usual prefix that overlaps the range of op.
func usualPrefixesIn(op clientv3.Op) (keys []string) {
	for _, prefix := range overlapping(op, kube.UsualPrefixes()) {
		keys = append(keys, prefix+"/")
	}
	return keys
}

// knownAbove returns the known prefix that contains the first key of op, if any.
func (c *writeCheck) knownAbove(op clientv3.Op) string {
	for _, prefix := range c.known {
		if bytes.HasPrefix(op.KeyBytes(), []byte(prefix+"/")) {
			return prefix
		}
	}
	return ""
}

// kubeWords describes the result of kubePrefixIn, or returns "" if it found nothing.
func kubeWords(prefix string, err error) (string, error) {
	switch {
	case errors.Is(err, rpctypes.ErrPermissionDenied):
		return "possibly Kubernetes objects (this user has no permission to check)", nil
	case err != nil || prefix == "":
		return "", err
	}
	return "Kubernetes objects under " + prefix, nil
}

func unlessDenied(err error) error {
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		return nil
	}
	return err
}

// keyCount is the number of keys in a range.
type keyCount struct {
	keys     int64 // negative if the user may not read them
	revision int64
	cluster  uint64
	err      error
}

// count counts the keys in op's range at a revision, 0 for the newest.
func (c *writeCheck) count(ctx context.Context, op clientv3.Op, revision int64) keyCount {
	resp, err := c.keys.Get(ctx, string(op.KeyBytes()), clientv3.WithRange(string(op.RangeBytes())), clientv3.WithCountOnly(), clientv3.WithRev(revision))
	switch {
	case errors.Is(err, rpctypes.ErrPermissionDenied):
		return keyCount{keys: -1}
	case err != nil:
		return keyCount{err: fmt.Errorf("count the keys to delete: %w", err)}
	}
	return keyCount{keys: resp.Count, revision: resp.Header.GetRevision(), cluster: resp.Header.GetClusterId()}
}

// ownKeys returns the names of the keys below keyspace.OwnPrefix.
type ownKeys func() (*clientv3.GetResponse, error)

// coversAllKeys reports whether op's range holds all keys except etcdkit's own. A user
// who may not count all keys may not delete them either.
func (c *writeCheck) coversAllKeys(op clientv3.Op, inRange keyCount, list ownKeys) (bool, error) {
	if inRange.keys <= 0 {
		return false, inRange.err
	}
	if c.all.keys <= 0 {
		return false, c.all.err
	}
	own, err := list()
	if err != nil {
		return false, err
	}
	from, end := op.KeyBytes(), op.RangeBytes()
	spared := c.all.keys - inRange.keys
	for _, kv := range own.Kvs {
		if bytes.Compare(kv.Key, from) < 0 || (!bytes.Equal(end, []byte{0}) && bytes.Compare(kv.Key, end) >= 0) {
			spared--
		}
	}
	return spared == 0 && c.all.keys > own.Count, nil
}

// wholeKeyspace reports whether op's range has no limits.
func wholeKeyspace(op clientv3.Op) bool {
	return bytes.Equal(op.RangeBytes(), []byte{0}) && bytes.Compare(op.KeyBytes(), []byte{0}) <= 0
}

// overlapping returns those of dirs whose keys may lie in the range of op, if it has one.
func overlapping(op clientv3.Op, dirs []string) []string {
	from, end := string(op.KeyBytes()), string(op.RangeBytes())
	return slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool {
		endsBefore := end != "\x00" && end <= dir+"/"
		return endsBefore || from >= dir+"0"
	})
}
