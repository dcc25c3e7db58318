package etcd_test

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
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
			for _, limit := range []int{0, 100, 2000} { // 0 lets the Pager choose
				keys := make([]string, n)
				for i := range keys {
					keys[i] = key(i)
				}
				slices.Sort(keys)
				read, requests, counted := readPages(t, keys, limit)
				if !slices.Equal(read, keys) || requests > 4*n/cmp.Or(limit, 2000)+50 || counted > 16*n {
					t.Errorf("%s: read %d of %d keys by %d with %d requests, and counted %d", name, len(read), n, limit, requests, counted)
				}
			}
		}
	}
}

func readPages(t *testing.T, keys []string, limit int) (read []string, requests, counted int) {
	r := readSized(t, etcd.Pager{Limit: int64(limit)}, keys, func(string) int { return 0 })
	return r.keys, r.requests, r.counted
}

// pagedRead is the result and the cost of a read in pages.
type pagedRead struct {
	keys                []string
	requests, counted   int
	mostBytes, mostKeys int // of one page
}

func readSized(t *testing.T, pager etcd.Pager, keys []string, sizeOf func(key string) int) (r pagedRead) {
	value := make([]byte, 10<<20)
	get := func(from, end string, limit int64) (*clientv3.GetResponse, error) {
		first, _ := slices.BinarySearch(keys, from)
		inside := keys[first:]
		if end != "\x00" {
			last, _ := slices.BinarySearch(inside, end)
			inside = inside[:last]
		}
		page, bytes := &clientv3.GetResponse{Count: int64(len(inside)), More: len(inside) > int(limit)}, 0
		for _, key := range inside[:min(int(limit), len(inside))] {
			page.Kvs = append(page.Kvs, &mvccpb.KeyValue{Key: []byte(key), Value: value[:sizeOf(key)]})
			bytes += sizeOf(key)
		}
		r.requests, r.counted = r.requests+1, r.counted+len(inside)
		r.mostBytes, r.mostKeys = max(r.mostBytes, bytes), max(r.mostKeys, len(page.Kvs))
		return page, nil
	}
	for {
		page, err := pager.Next(get)
		if err != nil {
			t.Fatal(err)
		}
		if len(page.Kvs) == 0 {
			return r
		}
		for _, kv := range page.Kvs {
			r.keys = append(r.keys, string(kv.Key))
		}
	}
}

func TestPagesAreFewAndSmallInAnyOrderOfSizes(t *testing.T) {
	t.Parallel()
	type run struct {
		format      string
		count, size int
	}
	const small, large = 2000, 100_000
	for name, tc := range map[string]struct {
		runs                []run
		requests, megabytes int // at the most, and of the largest page
	}{
		"tiny":              {[]run{{"/k/%07d", 200_000, 10}}, 60, 1},
		"many of 1 KiB":     {[]run{{"/k/%07d", 100_000, 1 << 10}}, 60, 4},
		"huge":              {[]run{{"/k/%07d", 40, 10 << 20}}, 25, 160},
		"small, then large": {[]run{{"/registry/pods/%07d", 50_000, small}, {"/registry/secrets/%07d", 3000, large}}, 110, 25},
		"large, then small": {[]run{{"/registry/configmaps/%07d", 3000, large}, {"/registry/pods/%07d", 50_000, small}}, 140, 4},
		"in one directory":  {[]run{{"/k/%07d", 2000, small}, {"/k/%07d", 3000, large}}, 90, 20},
		"alternating":       {slices.Repeat([]run{{"/k/%07d", 1000, 100}, {"/k/%07d", 1000, large}}, 5), 140, 8}, // 4 MiB hold 41 large values, so these alone need 122 pages
		"a few large ones":  {slices.Repeat([]run{{"/k/%07d", 999, 100}, {"/k/%07d", 1, 1 << 20}}, 50), 70, 5},
	} {
		sizes := map[string]int{}
		for _, r := range tc.runs {
			for range r.count {
				sizes[fmt.Sprintf(r.format, len(sizes))] = r.size
			}
		}
		keys := slices.Sorted(maps.Keys(sizes))
		got := readSized(t, etcd.Pager{}, keys, func(key string) int { return sizes[key] })
		if !slices.Equal(got.keys, keys) || got.requests > tc.requests || got.mostBytes > tc.megabytes<<20 || got.counted > max(16*len(keys), 4096*got.requests) {
			t.Errorf("%s: read %d of %d keys with %d requests, and counted %d; the largest page has %d MiB",
				name, len(got.keys), len(keys), got.requests, got.counted, got.mostBytes>>20)
		}
	}
}

// etcd before 3.7 loads the values of such a page, too.
func TestPagesOfNamesAreShort(t *testing.T) {
	t.Parallel()
	keys := make([]string, 50_000)
	for i := range keys {
		keys[i] = fmt.Sprintf("/k/%07d", i)
	}
	if got := readSized(t, etcd.Pager{KeysOnly: true}, keys, func(string) int { return 0 }); got.mostKeys != 2000 {
		t.Errorf("the longest page has %d keys", got.mostKeys)
	}
}
