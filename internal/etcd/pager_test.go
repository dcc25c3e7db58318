package etcd_test

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// namings returns the usual ways to name keys.
func namings() map[string]func(i int) string {
	return map[string]func(i int) string{
		"one flat directory": func(i int) string { return fmt.Sprintf("/flat/%07d", i) },
		"hashes":             func(i int) string { return fmt.Sprintf("/blobs/%x", sha256.Sum256(fmt.Append(nil, i))) },
		"many directories":   func(i int) string { return fmt.Sprintf("/app/users/%d/sessions/%d", i/2, i%2) },
		"namespaces":         func(i int) string { return fmt.Sprintf("/registry/kind-%d/ns-%d/web-%d", i%7, i%97, i) },
	}
}

func sortedKeys(n int, key func(i int) string) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = key(i)
	}
	slices.Sort(keys)
	return keys
}

// longName is one of 1,000 keys in a directory with a long path.
func longName(i int) string {
	return fmt.Sprintf("/app/tenant-%02d/services/checkout-frontend/production/europe-west/instances/%04d", i/1000, i%1000)
}

func TestSmallKeysNeedFewRequestsWithAnyNames(t *testing.T) {
	t.Parallel()
	all := namings()
	all["long beginnings"] = longName
	for name, key := range all {
		keys := sortedKeys(100_000, key)
		for _, size := range []int{0, 100, 1 << 10} { // 0 reads only the names
			got := readSized(t, etcd.Pager{}, keys, func(string) int { return size })
			if !slices.Equal(got.keys, keys) || got.requests > 25 {
				t.Errorf("%s, values of %d bytes: read %d keys with %d requests", name, size, len(got.keys), got.requests)
			}
		}
	}
}

// etcd counts all keys of the requested range, so pages without an end would take quadratic time.
func TestAPagerCountsEachKeyAFewTimes(t *testing.T) {
	t.Parallel()
	for name, key := range namings() {
		for _, n := range []int{10_000, 100_000} {
			for _, limit := range []int{0, 100, 2000} { // 0 lets the Pager choose
				keys := sortedKeys(n, key)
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
	keys              []string
	requests, counted int
	mostKeys          int // of one page
	bytes, built      int // of the keys that were read, and of all pages
}

// maxPage is the largest page that a client accepts.
const maxPage = 16 << 20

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
			bytes += len(key) + sizeOf(key) + 20
		}
		r.requests, r.counted = r.requests+1, r.counted+len(inside)
		r.built, r.mostKeys = r.built+bytes, max(r.mostKeys, len(page.Kvs))
		if bytes > maxPage && limit > 16 {
			return nil, status.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", bytes, maxPage)
		}
		r.bytes += bytes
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

// run is a number of values of one size.
type run struct{ count, size int }

func readRuns(t *testing.T, runs ...run) pagedRead {
	t.Helper()
	sizes := map[string]int{}
	for _, r := range runs {
		for range r.count {
			sizes[fmt.Sprintf("/k/%07d", len(sizes))] = r.size
		}
	}
	keys := slices.Sorted(maps.Keys(sizes))
	got := readSized(t, etcd.Pager{}, keys, func(key string) int { return sizes[key] })
	if !slices.Equal(got.keys, keys) {
		t.Errorf("%v: read %d of %d keys", runs, len(got.keys), len(keys))
	}
	return got
}

func TestPagesAreFewInAnyOrderOfSizes(t *testing.T) {
	t.Parallel()
	const small, large = 2000, 100_000
	for name, tc := range map[string]struct {
		runs     []run
		requests int     // at the most
		built    float64 // times the range, at the most
	}{
		"tiny":              {[]run{{200_000, 10}}, 30, 1},
		"many of 1 KiB":     {[]run{{100_000, 1 << 10}}, 25, 1},
		"large":             {[]run{{300, 1 << 20}}, 50, 1},
		"huge":              {[]run{{40, 10 << 20}}, 25, 1},
		"small, then large": {[]run{{50_000, small}, {3000, large}}, 110, 2.5},
		"large, then small": {[]run{{3000, large}, {50_000, small}}, 100, 1},
		"few small ones":    {[]run{{2000, small}, {3000, large}}, 70, 2.5},
		"alternating":       {slices.Repeat([]run{{1000, 100}, {1000, large}}, 5), 170, 2.5},
		"a few large ones":  {slices.Repeat([]run{{999, 100}, {1, 1 << 20}}, 50), 20, 1},
	} {
		got := readRuns(t, tc.runs...)
		if got.requests > tc.requests || float64(got.built) > tc.built*float64(got.bytes) || got.counted > max(16*len(got.keys), 4096*got.requests) {
			t.Errorf("%s: %d requests have built %d of %d MiB, and counted %d of %d keys", name, got.requests, got.built>>20, got.bytes>>20, got.counted, len(got.keys))
		}
	}
}

func TestRefusedPagesCostLittleInAnyOrderOfSizes(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 43))
	for range 150 {
		var runs []run
		for range 1 + random.IntN(3) {
			size := []int{30_000, 100_000, 300_000, 1 << 20}[random.IntN(4)]
			runs = append(runs, run{random.IntN(1 << random.IntN(14)), 10}, run{1 + random.IntN(100<<20/size), size})
		}
		runs = append(runs, run{random.IntN(5000), 10})
		got := readRuns(t, runs...)
		if 2*got.built > 5*got.bytes {
			t.Errorf("%v: built %d MiB for %d MiB", runs, got.built>>20, got.bytes>>20)
		}
	}
}

// etcd before 3.7 loads the values of such a page, too.
func TestPagesOfNamesAreShort(t *testing.T) {
	t.Parallel()
	for n, want := range map[int]int{5000: 1000, 50_000: 6250, 200_000: 10_000} {
		if got := readSized(t, etcd.Pager{}, sortedKeys(n, namings()["one flat directory"]), func(string) int { return 0 }); got.mostKeys != want {
			t.Errorf("the longest page of %d names has %d, want %d", n, got.mostKeys, want)
		}
	}
}
