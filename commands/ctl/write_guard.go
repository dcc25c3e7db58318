package ctl

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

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
	for _, op := range ops {
		touch, err := t.touches(ctx, client, op)
		if err != nil {
			return err
		}
		if touch == "" {
			continue
		}
		if stdinIsData {
			return app.Unconfirmed(touch)
		}
		if err := t.confirmChange(touch); err != nil {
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

// touches returns the question to ask before a dangerous op, or "".
func (t *tree) touches(ctx context.Context, client *clientv3.Client, op clientv3.Op) (string, error) {
	bounded, cancel := t.Timeout(ctx)
	defer cancel()
	if changesBootstrap(bounded, client, op) {
		return "change " + distro.BootstrapPrefix + ", where k3s and RKE2 keep the certificates and encryption keys of the cluster?", nil
	}
	switch {
	case op.IsPut():
		prefix, err := kubePrefixAbove(bounded, client, t.Global.Found.KeyPrefixes, op.KeyBytes())
		if prefix == "" || err != nil {
			return "", unlessDenied(err)
		}
		return fmt.Sprintf("write %q to the Kubernetes objects under %s?", op.KeyBytes(), prefix), nil
	case !op.IsDelete():
		return "", nil
	}
	return deletes(ctx, client, t.Global.CommandTimeout, t.Global.Found.KeyPrefixes, op)
}

// changesBootstrap reports whether op changes only keys near distro.BootstrapPrefix, in a cluster of
// Kubernetes. A range that also covers its objects gets the question about those.
func changesBootstrap(ctx context.Context, client *clientv3.Client, op clientv3.Op) bool {
	const registry = "/registry"
	from, end := op.KeyBytes(), op.RangeBytes()
	inside := bytes.HasPrefix(from, []byte(distro.BootstrapPrefix+"/"))
	if len(end) > 0 {
		inside = overlaps(from, end, distro.BootstrapPrefix) && !overlaps(from, end, registry)
	}
	if !inside || (!op.IsPut() && !op.IsDelete()) {
		return false
	}
	stored, err := client.Get(ctx, distro.BootstrapPrefix+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil || stored.Count == 0 {
		return false // the checks that follow report the error
	}
	is, _ := isKubePrefix(ctx, client, registry)
	return is
}

// deletes returns the question to ask before a dangerous deletion, or "". known are
// Kubernetes' prefixes that are known already.
func deletes(ctx context.Context, client *clientv3.Client, timeout time.Duration, known []string, op clientv3.Op) (string, error) {
	what := "the whole keyspace"
	if !wholeKeyspace(op) {
		var err error
		what, err = kubeWords(kubePrefixIn(ctx, client, timeout, known, op.KeyBytes(), op.RangeBytes()))
		if err != nil {
			return "", err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	count, cluster, err := countKeys(ctx, client, op)
	if err != nil {
		return "", err
	}
	if whole, err := coversAllKeys(ctx, client, op, count); err != nil {
		return "", err
	} else if whole && !wholeKeyspace(op) {
		what = "the whole keyspace, because the cluster has no other keys"
	}
	switch {
	case what == "":
		return "", nil
	case count < 0:
		return fmt.Sprintf("delete an unknown number of keys: %s?", what), nil
	}
	return fmt.Sprintf("delete %s of cluster %s: %s?", output.Count(int(count), "key"), output.ID(cluster), what), nil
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

// countKeys counts the keys in op's range. The count is negative if the user may
// delete but not read.
func countKeys(ctx context.Context, client *clientv3.Client, op clientv3.Op) (count int64, cluster uint64, err error) {
	opts := []clientv3.OpOption{clientv3.WithCountOnly()}
	if len(op.RangeBytes()) > 0 {
		opts = append(opts, clientv3.WithRange(string(op.RangeBytes())))
	}
	resp, err := client.Get(ctx, string(op.KeyBytes()), opts...)
	switch {
	case errors.Is(err, rpctypes.ErrPermissionDenied):
		return -1, 0, nil
	case err != nil:
		return 0, 0, fmt.Errorf("count the keys to delete: %w", err)
	}
	return resp.Count, resp.Header.ClusterId, nil
}

// ownPrefix is where etcdkit keeps its locks and notes.
const ownPrefix = "etcdkit/"

// coversAllKeys reports whether op's range, which has count keys, holds all keys except etcdkit's own. A user
// who may not count all keys may not delete them either.
func coversAllKeys(ctx context.Context, client *clientv3.Client, op clientv3.Op, count int64) (bool, error) {
	if wholeKeyspace(op) || len(op.RangeBytes()) == 0 || count <= 0 {
		return wholeKeyspace(op), nil
	}
	all, err := client.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithCountOnly())
	if err != nil {
		return false, unlessDenied(err)
	}
	// All counts are from one revision, because a single write in between would hide the danger.
	atRevision, from, end := clientv3.WithRev(all.Header.GetRevision()), op.KeyBytes(), op.RangeBytes()
	inRange, err := client.Get(ctx, string(from), clientv3.WithRange(string(end)), clientv3.WithCountOnly(), atRevision)
	if err != nil {
		return false, err
	}
	own, err := client.Get(ctx, ownPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly(), atRevision)
	if err != nil {
		return false, err
	}
	spared := all.Count - inRange.Count
	for _, kv := range own.Kvs {
		if bytes.Compare(kv.Key, from) < 0 || (!bytes.Equal(end, []byte{0}) && bytes.Compare(kv.Key, end) >= 0) {
			spared--
		}
	}
	return spared == 0 && all.Count > own.Count, nil
}

// wholeKeyspace reports whether op's range has no limits.
func wholeKeyspace(op clientv3.Op) bool {
	return bytes.Equal(op.RangeBytes(), []byte{0}) && bytes.Compare(op.KeyBytes(), []byte{0}) <= 0
}

const (
	maxAncestors = 4  // parts of a Kubernetes prefix that is looked for
	maxProbes    = 64 // directories of a range that are judged by one key
	namesPerPage = 100
)

// kubePrefixAbove returns the prefix of Kubernetes objects that contains key, if any:
// a known prefix, or one whose keys look like Kubernetes'.
func kubePrefixAbove(ctx context.Context, client *clientv3.Client, known []string, key []byte) (string, error) {
	for _, prefix := range known {
		if bytes.HasPrefix(key, []byte(prefix+"/")) {
			return prefix, nil
		}
	}
	var denied error
	for _, dir := range ancestors(string(key)) {
		is, err := isKubePrefix(ctx, client, dir)
		switch {
		case is:
			return dir, nil
		case unlessDenied(err) != nil:
			return "", err
		case err != nil:
			denied = err // a subdirectory may be readable
		}
	}
	return "", denied
}

func isKubePrefix(ctx context.Context, client *clientv3.Client, dir string) (bool, error) {
	var gets []clientv3.Op
	kinds, enough := kube.Telltales(dir)
	for _, resource := range kinds {
		gets = append(gets, clientv3.OpGet(dir+"/"+resource+"/", clientv3.WithPrefix(), clientv3.WithLimit(1), clientv3.WithKeysOnly()))
	}
	found, err := countFound(ctx, client, gets)
	if err != nil {
		return false, fmt.Errorf("look for Kubernetes objects under %s: %w", dir, err)
	}
	return found >= enough, nil
}

// countFound counts the keys that some reads return. It sends them in one transaction, unless the server rejects that,
// as kine 0.14 does.
func countFound(ctx context.Context, client *clientv3.Client, gets []clientv3.Op) (found int, err error) {
	resp, err := client.Txn(ctx).Then(gets...).Commit()
	if err == nil {
		for _, r := range resp.Responses {
			found += len(r.GetResponseRange().GetKvs())
		}
	}
	if status.Code(err) != codes.InvalidArgument {
		return found, err
	}
	for _, get := range gets {
		resp, err := client.Do(ctx, get)
		if err != nil {
			return 0, err
		}
		found += len(resp.Get().Kvs)
	}
	return found, nil
}

// ancestors are the directories that key is in, the outermost first.
func ancestors(key string) []string {
	var dirs []string
	for i := 1; i < len(key) && len(dirs) < maxAncestors; i++ {
		if key[i] == '/' {
			dirs = append(dirs, key[:i])
		}
	}
	return dirs
}

// kubePrefixIn returns a prefix of Kubernetes objects that overlaps the range, if any. If a
// sample of its directories shows none, it reads the names of all its keys,
// because a search that gives up would allow the deletion. That may take longer than timeout.
func kubePrefixIn(ctx context.Context, client *clientv3.Client, timeout time.Duration, known []string, from, end []byte) (string, error) {
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if prefix, err := likelyPrefixIn(bounded, client, known, from, end); prefix != "" || err != nil || len(end) == 0 {
		return prefix, err
	}
	s := &rangeSearch{client: client, next: string(from), end: string(end), looked: map[string]bool{}}
	if prefix, err := s.sample(bounded); prefix != "" || err != nil {
		return prefix, err
	}
	if s.probes > 0 && len(s.finder.Prefixes()) == 0 {
		keys := &keyspace.Cluster{Client: client, Timeout: timeout}
		if err := s.finder.AddRange(ctx, keys.ReadRange, string(from), s.end); err != nil {
			return "", fmt.Errorf("look for Kubernetes objects: %w", err)
		}
	}
	return strings.Join(s.finder.Prefixes(), ", "), nil
}

// likelyPrefixIn is kubePrefixIn for the prefixes around the range, and the known and usual ones.
func likelyPrefixIn(ctx context.Context, client *clientv3.Client, known []string, from, end []byte) (string, error) {
	if prefix, err := kubePrefixAbove(ctx, client, known, from); prefix != "" || err != nil || len(end) == 0 {
		return prefix, err
	}
	if i := slices.IndexFunc(known, func(prefix string) bool { return overlaps(from, end, prefix) }); i >= 0 {
		return known[i], nil
	}
	for _, usual := range kube.UsualPrefixes() {
		if !overlaps(from, end, usual) {
			continue
		}
		if is, err := isKubePrefix(ctx, client, usual); is || err != nil {
			return usual, err
		}
	}
	return "", nil
}

// rangeSearch looks for Kubernetes in a range of keys.
type rangeSearch struct {
	client    *clientv3.Client
	next, end string // of what is left of the range
	probes    int
	finder    kube.Finder
	looked    map[string]bool // directories that were checked by their names
}

func (s *rangeSearch) hasRest() bool { return s.end == "\x00" || s.next < s.end }

// sample judges the first key of up to maxProbes directories. It returns a prefix that their names show.
func (s *rangeSearch) sample(ctx context.Context) (prefix string, err error) {
	for s.probes < maxProbes && s.hasRest() {
		// etcd counts the rest of the range for each request, so a page serves several directories.
		page, err := s.client.Get(ctx, s.next, clientv3.WithRange(s.end), clientv3.WithLimit(namesPerPage), clientv3.WithKeysOnly())
		if err != nil {
			return "", fmt.Errorf("look for Kubernetes objects: %w", err)
		}
		before := s.probes
		for _, kv := range page.Kvs {
			if string(kv.Key) < s.next || s.probes == maxProbes {
				continue
			}
			if prefix, err := s.judge(ctx, kv.Key); prefix != "" || err != nil {
				return prefix, err
			}
			s.next = string(firstKeyAfterFolder(string(kv.Key)))
			s.probes++
		}
		if !page.More || s.probes == before {
			break
		}
	}
	return "", nil
}

// judge adds a key to the finder, and returns a prefix if the names around the key are enough to tell.
func (s *rangeSearch) judge(ctx context.Context, key []byte) (prefix string, err error) {
	if s.finder.Needs(key) {
		resp, err := s.client.Get(ctx, string(key))
		if err != nil {
			return "", fmt.Errorf("look for Kubernetes objects: %w", err)
		}
		for _, kv := range resp.Kvs {
			s.finder.Add(kv.Key, kv.Value)
		}
	}
	// The key's value may not identify it. If the names look like Kubernetes',
	// ask: an unneeded question is better than an unwanted deletion.
	for _, dir := range aboveTelltales(string(key)) {
		if s.looked[dir] {
			continue
		}
		s.looked[dir] = true
		if is, err := isKubePrefix(ctx, s.client, dir); is || err != nil {
			return dir, err
		}
	}
	return "", nil
}

// aboveTelltales returns the directories of key that contain a directory named like
// a kind of Kubernetes objects.
func aboveTelltales(key string) []string {
	var dirs []string
	for _, dir := range ancestors(key) {
		kinds, _ := kube.Telltales(dir)
		part, _, below := strings.Cut(strings.TrimPrefix(key, dir+"/"), "/")
		if below && slices.Contains(kinds, part) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// overlaps reports whether keys under dir may lie in the range.
func overlaps(from, end []byte, dir string) bool {
	toEnd := bytes.Equal(end, []byte{0})
	return bytes.Compare(from, []byte(dir+"0")) < 0 && (toEnd || bytes.Compare(end, []byte(dir+"/")) > 0)
}

// firstKeyAfterFolder returns the first key that is not in the same directory, of two parts
// at most, as key.
func firstKeyAfterFolder(key string) []byte {
	dirs := ancestors(key)
	if len(dirs) == 0 {
		return append([]byte(key), 0)
	}
	return []byte(dirs[min(len(dirs), 3)-1] + "0") // the byte after the slash
}
