package completions

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/kube"
)

const (
	// maxCandidates is the maximum number of candidates, and of requests for them.
	maxCandidates = 200
	// namesPerPage is small, because etcd before 3.7 loads the values even if it returns only the keys.
	namesPerPage = 50
	// noEnd is the end of a range that has all further keys, and also the first key.
	noEnd = "\x00"
)

// Keys completes typed up to the next slash, like a shell completes paths. It reads pages of
// names, and skips the rest of the directory in which a page ends. Each page takes a round trip,
// so it divides a range that needs several, and reads the parts side by side. After an error, it
// also returns the candidates that it has found.
func Keys(ctx context.Context, c Cluster, typed string) (all []string, err error) {
	var words []string
	open := []nameRange{{from: cmp.Or(typed, noEnd), end: clientv3.GetPrefixRangeEnd(typed)}}
	for left := maxCandidates; len(open) > 0 && left > 0 && len(words) < maxCandidates && err == nil; {
		round := open[:min(len(open), left)]
		open, left = nil, left-len(round)
		pages, errs := make([]*clientv3.GetResponse, len(round)), make([]error, len(round))
		var group sync.WaitGroup
		for i, r := range round {
			group.Go(func() {
				pages[i], errs[i] = c.Get(ctx, r.from, clientv3.WithRange(r.end), clientv3.WithLimit(namesPerPage), clientv3.WithKeysOnly(), clientv3.WithSerializable())
			})
		}
		group.Wait()
		err = cmp.Or(errs...)
		for i, page := range pages {
			if errs[i] == nil {
				found, rest := round[i].after(page, len(typed))
				words, open = append(words, found...), append(open, rest...)
			}
		}
	}
	slices.Sort(words)
	words = slices.Compact(words)
	for _, word := range words[:min(len(words), maxCandidates)] {
		all = append(all, Key(word, typed)...)
	}
	return slices.Compact(all), err
}

// nameRange has the keys in [from, end).
type nameRange struct {
	from, end string
	previous  string // the last word of the page before, if the range was not divided since
}

// after returns the words on the first page of r, and the ranges that are left. n is the number of typed bytes.
func (r nameRange) after(page *clientv3.GetResponse, n int) (words []string, rest []nameRange) {
	for _, kv := range page.Kvs {
		words = append(words, upToSlash(string(kv.Key), n))
	}
	words = slices.Compact(words)
	if !page.More || len(words) == 0 {
		return words, nil
	}
	last := words[len(words)-1]
	from := last + "\x00"
	if len(last) > n && strings.HasSuffix(last, "/") {
		from = clientv3.GetPrefixRangeEnd(last)
	}
	isBeforeEnd := func(key string) bool { return r.end == noEnd || key < r.end }
	if !isBeforeEnd(from) {
		return words, nil
	}
	isCrowded := len(words) > namesPerPage/4 // a few more pages give enough candidates
	if r.previous == "" || isCrowded {
		return words, []nameRange{{from, r.end, last}}
	}
	// The next words probably differ where these two do, one byte earlier, or in their first new byte.
	same := n
	for same < min(len(last), len(r.previous)) && last[same] == r.previous[same] {
		same++
	}
	for _, at := range slices.Compact([]int{same, max(same-1, n), n}) {
		alphabet := "abcdefghijklmnopqrstuvwxyz"
		if at < len(last) && last[at] <= '9' {
			alphabet = "0123456789:"
		}
		for _, letter := range alphabet {
			if bound := last[:at] + string(letter); from < bound && isBeforeEnd(bound) {
				rest, from = append(rest, nameRange{from: from, end: bound}), bound
			}
		}
	}
	return words, append(rest, nameRange{from: from, end: r.end})
}

// Key returns the candidate for a key that begins with typed. It does not offer a token.
func Key(key, typed string) []string {
	return Offer(kube.ShownKey([]byte(upToSlash(key, len(typed)))), "")
}

// upToSlash returns key up to and including the first slash after its first n
// bytes.
func upToSlash(key string, n int) string {
	if i := strings.IndexByte(key[n:], '/'); i >= 0 {
		return key[:n+i+1]
	}
	return key
}
