package ctl

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

const (
	maxAncestors = 4   // parts of a Kubernetes prefix that is looked for
	guardsAtOnce = 128 // questions of a guard that run side by side
)

// dirVerdict says whether the names in a directory are those of Kubernetes.
type dirVerdict struct {
	isKube bool
	err    error
}

// dirVerdicts are the verdicts by directory.
type dirVerdicts map[string]dirVerdict

// judgeDirs judges directories in one round trip, or in two if the user may not read all of them.
func judgeDirs(ctx context.Context, client *clientv3.Client, dirs []string) dirVerdicts {
	dirs = slices.Compact(slices.Sorted(slices.Values(dirs)))
	kinds, _ := kube.Markers("")
	return judgeInGroups(ctx, client, dirs, keyspace.MaxVersions/len(kinds))
}

func judgeInGroups(ctx context.Context, client *clientv3.Client, dirs []string, size int) dirVerdicts {
	all := dirVerdicts{}
	groups := slices.Collect(slices.Chunk(dirs, size))
	judged, _ := sideBySide(groups, func(group []string) (dirVerdicts, error) { return judgeGroup(ctx, client, group), nil }) // the verdicts have the errors
	for _, some := range judged {
		maps.Copy(all, some)
	}
	return all
}

// judgeGroup judges directories with one transaction, unless the server refuses that.
func judgeGroup(ctx context.Context, client *clientv3.Client, dirs []string) dirVerdicts {
	var gets []clientv3.Op
	for _, dir := range dirs {
		gets = append(gets, markerGets(dir)...)
	}
	resp, err := client.Txn(ctx).Then(gets...).Commit()
	isUnsupported := status.Code(err) == codes.InvalidArgument || errors.Is(err, rpctypes.ErrTooManyOps) // kine 0.14, or a low --max-txn-ops
	isRefused := isUnsupported || errors.Is(err, rpctypes.ErrPermissionDenied) || isTooLarge(err)
	var found []string
	switch {
	case err == nil:
		for _, r := range resp.Responses {
			for _, kv := range r.GetResponseRange().GetKvs() {
				found = append(found, string(kv.Key))
			}
		}
	case isRefused && len(dirs) > 1:
		return judgeInGroups(ctx, client, dirs, 1)
	case isUnsupported:
		found, err = getEach(ctx, client, gets)
	}
	verdicts := dirVerdicts{}
	for _, dir := range dirs {
		verdicts[dir] = verdictOf(dir, found, err)
	}
	return verdicts
}

// isTooLarge reports whether a request exceeds the limit of the client or of the server.
func isTooLarge(err error) bool { return status.Code(err) == codes.ResourceExhausted }

// markerGets returns the requests for the first key of each kind that identifies a prefix.
func markerGets(dir string) (gets []clientv3.Op) {
	kinds, _ := kube.Markers(dir)
	for _, kind := range kinds {
		gets = append(gets, clientv3.OpGet(dir+"/"+kind+"/", clientv3.WithPrefix(), clientv3.WithLimit(1), clientv3.WithKeysOnly()))
	}
	return gets
}

func verdictOf(dir string, found []string, err error) dirVerdict {
	if err != nil {
		return dirVerdict{err: fmt.Errorf("look for Kubernetes objects under %s: %w", dir, err)}
	}
	kinds, missing := kube.Markers(dir)
	for _, kind := range kinds {
		below := dir + "/" + kind + "/"
		if slices.ContainsFunc(found, func(key string) bool { return strings.HasPrefix(key, below) }) {
			missing--
		}
	}
	return dirVerdict{isKube: missing <= 0}
}

// getEach returns the keys that some reads find, with a request for each.
func getEach(ctx context.Context, client *clientv3.Client, gets []clientv3.Op) (found []string, err error) {
	answers, err := sideBySide(gets, func(get clientv3.Op) (clientv3.OpResponse, error) { return client.Do(ctx, get) })
	if err != nil {
		return nil, err
	}
	for _, answer := range answers {
		for _, kv := range answer.Get().Kvs {
			found = append(found, string(kv.Key))
		}
	}
	return found, nil
}

// first returns the first of dirs that is a prefix of Kubernetes, if any.
func (v dirVerdicts) first(dirs []string) (string, error) {
	var denied error
	for _, dir := range dirs {
		switch verdict := v[dir]; {
		case verdict.isKube:
			return dir, nil
		case unlessDenied(verdict.err) != nil:
			return "", verdict.err
		case verdict.err != nil:
			denied = verdict.err // another one may be readable
		}
	}
	return "", denied
}

// sideBySide calls fn for all items at the same time, and returns the results in their order.
func sideBySide[T, R any](items []T, fn func(T) (R, error)) ([]R, error) {
	results := make([]R, len(items))
	var group errgroup.Group
	group.SetLimit(guardsAtOnce)
	for i, item := range items {
		group.Go(func() (err error) {
			results[i], err = fn(item)
			return err
		})
	}
	return results, group.Wait()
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
