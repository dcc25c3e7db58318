package etcd_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// etcd counts all keys of the requested range, so pages without an end would take quadratic time.
func TestAPagerCountsEachKeyAFewTimes(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]func(i int) string{
		"one flat directory": func(i int) string { return fmt.Sprintf("/flat/%07d", i) },
		"hashes":             func(i int) string { return fmt.Sprintf("/blobs/%x", sha256.Sum256(fmt.Append(nil, i))) },
		"many directories":   func(i int) string { return fmt.Sprintf("/app/users/%d/sessions/%d", i/2, i%2) },
		"namespaces":         func(i int) string { return fmt.Sprintf("/registry/kind-%d/ns-%d/web-%d", i%7, i%97, i) },
	} {
		for _, n := range []int{10_000, 100_000} {
			for _, limit := range []int{100, 2000} {
				keys := make([]string, n)
				for i := range keys {
					keys[i] = key(i)
				}
				slices.Sort(keys)
				read, requests, counted := readPages(t, keys, limit)
				if !slices.Equal(read, keys) || requests > 4*n/limit+50 || counted > 16*n {
					t.Errorf("%s: read %d of %d keys by %d with %d requests, and counted %d", name, len(read), n, limit, requests, counted)
				}
			}
		}
	}
}

func readPages(t *testing.T, keys []string, limit int) (read []string, requests, counted int) {
	get := func(from, end string) (*clientv3.GetResponse, error) {
		first, _ := slices.BinarySearch(keys, from)
		inside := keys[first:]
		if end != "\x00" {
			last, _ := slices.BinarySearch(inside, end)
			inside = inside[:last]
		}
		requests, counted = requests+1, counted+len(inside)
		page := &clientv3.GetResponse{Count: int64(len(inside)), More: len(inside) > limit}
		for _, key := range inside[:min(limit, len(inside))] {
			page.Kvs = append(page.Kvs, &mvccpb.KeyValue{Key: []byte(key)})
		}
		return page, nil
	}
	var pager etcd.Pager
	for {
		page, err := pager.Next(int64(limit), get)
		if err != nil {
			t.Fatal(err)
		}
		if len(page.Kvs) == 0 {
			return read, requests, counted
		}
		for _, kv := range page.Kvs {
			read = append(read, string(kv.Key))
		}
	}
}
