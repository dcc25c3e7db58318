package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

// Getter is the part of *clientv3.Client that Discover uses.
type Getter interface {
	Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error)
}

// The budget of a search. etcd counts all keys of a range for each request, whatever its limit is,
// so the budget bounds both the requests and how often a large range is counted.
const (
	// maxRequests is the number of requests. Each control plane that is found adds as many.
	maxRequests = 200
	// maxRecounts is how often most keys of a large range are counted. Each control plane adds one.
	maxRecounts = 12
	// crowdedRecounts is what a page with crowdedNames names of one directory adds to the recounts,
	// because the end of such a directory is probably out of reach.
	crowdedRecounts, crowdedNames = 4, 10
	// maxCrowdedPages is how many such pages in a row the complete search reads. The linear read has larger ones.
	maxCrowdedPages = 2
	// maxPlanes is the number of control planes that add to the budget.
	maxPlanes = 20
	// largeRange is the number of keys that etcd counts in a few milliseconds.
	largeRange = 10_000
	// namesPerPage is small, because etcd before 3.7 loads the values even if it returns only the keys.
	namesPerPage = 100
	// maxSamples is the number of values that are read for one resource of a possible prefix.
	maxSamples = 3
	// maxAtOnce is the number of requests that run side by side.
	maxAtOnce = 32
	// rangesAtOnce is the number of ranges that are read side by side. Each needs the memory of a page.
	rangesAtOnce = 8
)

// errNoProgress ends a loop over pages, which would otherwise repeat one request forever.
var errNoProgress = errors.New("the server answers with keys outside the requested range, as an old kine does")

// Discover detects the prefixes of Kubernetes in a live cluster, with a fixed budget of requests.
// It is for callers that can miss one, such as completion; a listing needs [DiscoverAll].
// It looks at the likely and the usual prefixes first. A cluster without Kubernetes returns no
// prefix and no error. incomplete says why prefixes may be missing, for example because the budget
// has run out. If ctx has a deadline and a prefix is found, most of the time is left to the caller.
func Discover(ctx context.Context, kv Getter, likely ...string) (prefixes []string, incomplete string, err error) {
	s := newSearch(kv, likely)
	if err := s.run(ctx); err != nil {
		return nil, "", err
	}
	return s.finder.Prefixes(), cmp.Or(s.finder.Incomplete(), s.unfinished()), nil
}

// DiscoverAll is [Discover] without a budget: it reads the ranges that the search has left open
// from their first key to their last. So it finds the same prefixes as a [Finder] with all keys,
// except for those without Secrets inside the directory of another control plane's built-in resource.
// It calls read for several ranges at the same time.
func DiscoverAll(ctx context.Context, kv Getter, read RangeReader, likely ...string) (prefixes []string, incomplete string, err error) {
	s := newSearch(kv, likely)
	s.isComplete = true
	if err := s.run(ctx); err != nil {
		return nil, "", err
	}
	open := s.openRanges()
	finders := make([]Finder, len(open))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(rangesAtOnce)
	for i, r := range open {
		finders[i].last, finders[i].isLast = s.finder.last, s.finder.isLast
		group.Go(func() error { return finders[i].AddRange(ctx, read, r.from, r.end) })
	}
	if err := group.Wait(); err != nil {
		return nil, "", fmt.Errorf("find the Kubernetes prefixes: %w", err)
	}
	for i := range finders {
		s.finder.Merge(&finders[i])
	}
	return s.finder.Prefixes(), s.finder.Incomplete(), nil
}

// PrefixesInUse returns those of some prefixes that have keys, or that the user may not read.
func PrefixesInUse(ctx context.Context, kv Getter, prefixes []string) (used []string, err error) {
	for _, prefix := range prefixes {
		resp, err := kv.Get(ctx, prefix+"/", clientv3.WithPrefix(), clientv3.WithLimit(1), clientv3.WithKeysOnly())
		if unlessDenied(err) != nil {
			return nil, err
		}
		if err != nil || len(resp.Kvs) > 0 {
			used = append(used, prefix)
		}
	}
	return used, nil
}

// keyRange has the keys in [from, end).
type keyRange struct{ from, end string }

func keysBelow(dir string) keyRange { return keyRange{dir + "/", dir + "0"} } // "0" follows the slash

// A listing is a range inside one directory whose names have not been read.
type listing struct {
	keyRange
	dir       string
	atMost    int64 // keys that the last request counted, which included these
	recounts  int   // requests in a row that counted a large range, most of which was left
	crowded   int   // pages in a row with many names of dir
	isSplit   bool  // by splitByName
	isSecrets bool  // has the Secrets of a possible control plane inside a resource of another one
}

// A clue is a key whose value may show that prefix belongs to Kubernetes.
type clue struct {
	keyRange     // the first key in it counts
	prefix, kind string
	page         keyRange // that listed the key; empty for the guess at a likely prefix
}

func (c clue) isGuess() bool { return c.page == keyRange{} }

// search reads pages of names, and the values of a few keys that look like objects. What a page
// leaves of a range is divided along the directories of its last key. So a crowded directory
// does not hide the next ones, and the objects of a known control plane can be skipped.
type search struct {
	kv       Getter
	finder   Finder
	requests int
	denied   error // the first missing permission
	// isComplete means that a linear read of the open ranges follows.
	isComplete bool

	listings []listing
	clues    []clue
	samples  map[[2]string]int // values that were read, by prefix and kind
	firstKey map[string][]byte // of the directories in which a page has ended
	skipped  map[string]bool   // directories of resources
	assumed  []keyRange        // skipped, although they may not have built-in objects
}

func newSearch(kv Getter, likely []string) *search {
	s := &search{
		kv: kv, listings: []listing{{keyRange: keysBelow("")}},
		samples: map[[2]string]int{}, firstKey: map[string][]byte{}, skipped: map[string]bool{},
	}
	for _, prefix := range slices.Concat(likely, UsualPrefixes()) {
		kinds, _ := markerKinds(prefix)
		for _, kind := range kinds {
			s.clues = append(s.clues, clue{keyRange: keysBelow(prefix + "/" + kind), prefix: prefix, kind: kind})
		}
	}
	return s
}

// run sends rounds of requests until nothing is left, or the budget is used up.
func (s *search) run(ctx context.Context) error {
	began := time.Now()
	deadline, hasDeadline := ctx.Deadline()
	for {
		found := s.finder.Prefixes()
		s.narrowListings(found)
		if hasDeadline && len(found) > 0 && time.Since(began) > deadline.Sub(began)/4 {
			return nil
		}
		planes := min(len(found), maxPlanes)
		room := min(maxAtOnce, (1+planes)*maxRequests-s.requests)
		clues := s.takeClues(room)
		listings := s.takeListings(room-len(clues), maxRecounts+planes)
		if len(clues)+len(listings) > 0 {
			if err := s.ask(ctx, clues, listings); err != nil {
				return fmt.Errorf("find the Kubernetes prefixes: %w", err)
			}
			continue
		}
		// A user who may read only the keys of Kubernetes still gets their prefix.
		if len(found) == 0 && s.denied != nil {
			return fmt.Errorf("find the Kubernetes prefixes: %w", s.denied)
		}
		return nil
	}
}

// takeClues removes and returns up to n clues, one for each prefix that is still in question.
func (s *search) takeClues(n int) (taken []clue) {
	settled := s.finder.settled()
	s.clues = slices.DeleteFunc(s.clues, func(c clue) bool {
		samePrefix := func(other clue) bool { return other.prefix == c.prefix }
		if len(taken) >= n || settled[c.prefix] || s.hasEnoughSamples(c) || slices.ContainsFunc(taken, samePrefix) {
			return false
		}
		taken = append(taken, c)
		return true
	})
	return taken
}

func (s *search) hasEnoughSamples(c clue) bool {
	return s.samples[[2]string{c.prefix, c.kind}] >= maxSamples
}

// takeListings removes and returns up to n listings, those of the outer directories first.
func (s *search) takeListings(n, recounts int) (taken []listing) {
	slices.SortStableFunc(s.listings, func(a, b listing) int { return strings.Count(a.dir, "/") - strings.Count(b.dir, "/") })
	s.listings = slices.DeleteFunc(s.listings, func(l listing) bool {
		isLeftOpen := s.isComplete && !l.isSplit && l.crowded >= maxCrowdedPages
		if len(taken) >= n || l.recounts >= recounts || isLeftOpen {
			return false
		}
		taken = append(taken, l)
		return true
	})
	return taken
}

// ask sends the requests of one round side by side, and takes the answers in their order.
func (s *search) ask(ctx context.Context, clues []clue, listings []listing) error {
	answers := make([]*clientv3.GetResponse, len(clues)+len(listings))
	errs := make([]error, len(answers))
	var group sync.WaitGroup
	get := func(i int, r keyRange, opts ...clientv3.OpOption) {
		group.Go(func() { answers[i], errs[i] = s.kv.Get(ctx, r.from, append(opts, clientv3.WithRange(r.end))...) })
	}
	for i, c := range clues {
		get(i, c.keyRange, clientv3.WithLimit(1))
	}
	for i, l := range listings {
		get(len(clues)+i, l.keyRange, clientv3.WithLimit(namesPerPage), clientv3.WithKeysOnly())
	}
	group.Wait()
	s.requests += len(answers)
	for i, answer := range answers {
		switch err := errs[i]; {
		case errors.Is(err, rpctypes.ErrPermissionDenied):
			s.denied = cmp.Or(s.denied, err)
			if i < len(clues) {
				s.clues = slices.DeleteFunc(s.clues, func(c clue) bool { return c.isGuess() && c.prefix == clues[i].prefix })
			}
		case err != nil:
			return err
		case i < len(clues):
			s.addSample(clues[i], answer.Kvs)
		default:
			if err := s.addPage(listings[i-len(clues)], answer); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *search) addSample(c clue, kvs []*mvccpb.KeyValue) {
	if !c.isGuess() {
		s.samples[[2]string{c.prefix, c.kind}]++
	}
	s.finder.addAll(kvs)
}

// addPage notes the clues on the first page of a listing, and what is left of the listing.
func (s *search) addPage(l listing, page *clientv3.GetResponse) error {
	if l.keyRange == keysBelow("") && !page.More { // these are all keys
		s.clues = slices.DeleteFunc(s.clues, clue.isGuess)
	}
	if len(page.Kvs) == 0 {
		return nil
	}
	first, last := string(page.Kvs[0].Key), string(page.Kvs[len(page.Kvs)-1].Key)
	if first < l.from || last >= l.end {
		return errNoProgress
	}
	for _, kv := range page.Kvs {
		if prefix, kind, ok := s.finder.question(kv.Key); ok {
			key := string(kv.Key)
			s.clues = append(s.clues, clue{keyRange{key, key + "\x00"}, prefix, kind, keyRange{first, last + "\x00"}})
		}
	}
	if !page.More {
		return nil
	}
	l.recounts++
	if namesIn(l.dir, page.Kvs) >= crowdedNames {
		l.recounts += crowdedRecounts - 1
		l.crowded++
	} else {
		l.crowded = 0
	}
	if page.Count <= largeRange || page.Count <= l.atMost/2 {
		l.recounts = 0
	}
	l.atMost = page.Count
	for strings.Count(l.dir, "/") <= maxParts {
		part, deeper := firstPart([]byte(last[len(l.dir)+1:]))
		if !deeper {
			break
		}
		dir := l.dir + "/" + part
		at := slices.IndexFunc(page.Kvs, func(kv *mvccpb.KeyValue) bool { return hasDir(kv.Key, dir) })
		s.firstKey[dir] = page.Kvs[at].Key
		l.from = keysBelow(dir).end
		s.addListing(l)
		l.dir, l.end, l.isSplit, l.crowded = dir, l.from, false, 0
	}
	l.from = last + "\x00"
	s.addListing(l)
	return nil
}

// namesIn returns the number of keys and directories directly in dir that sorted keys have.
func namesIn(dir string, kvs []*mvccpb.KeyValue) int {
	names := make([]string, len(kvs))
	for i, kv := range kvs {
		names[i], _ = firstPart(kv.Key[len(dir)+1:])
	}
	return len(slices.Compact(names))
}

func (s *search) addListing(l listing) {
	if l.from < l.end {
		s.listings = append(s.listings, l)
	}
}

// narrowListings skips the objects of the control planes that were found, and divides the rest of
// their directories. It keeps looking for Secrets, because "/k8s/pods" may be a prefix below "/k8s".
func (s *search) narrowListings(found []string) {
	all, settled := s.listings, s.finder.settled()
	s.listings = nil
	for _, l := range all {
		resource, isBuiltIn := s.resourceAround(l.dir, found)
		switch {
		case resource != "" && !l.isSecrets:
			if !isBuiltIn || !settled[resource[:strings.LastIndexByte(resource, '/')]] {
				s.assumed = append(s.assumed, l.keyRange)
			}
			if secrets := resource + "/secrets"; !s.skipped[resource] {
				s.addListing(listing{keyRange: keysBelow(secrets), dir: secrets, isSecrets: true})
			}
			s.skipped[resource] = true
		case !l.isSplit && slices.Contains(found, l.dir):
			s.splitByName(l)
		default:
			s.addListing(l)
		}
	}
}

// resourceAround returns the directory of a control plane that contains dir, if it begins with an object.
func (s *search) resourceAround(dir string, found []string) (resource string, isBuiltIn bool) {
	for _, prefix := range slices.Backward(found) { // the longest one counts
		if dir == prefix {
			break
		}
		if !hasDir([]byte(dir), prefix) {
			continue
		}
		part, _ := firstPart([]byte(dir[len(prefix)+1:]))
		first := s.firstKey[prefix+"/"+part]
		isBuiltIn = IsBuiltInObject(prefix, first)
		if _, isObject := ParseKey(prefix, first); isObject || isBuiltIn {
			return prefix + "/" + part, isBuiltIn
		}
		break
	}
	return "", false
}

// splitByName adds the listing of a control plane in parts that can be read side by side. The
// resources of Kubernetes are spread evenly over them.
func (s *search) splitByName(l listing) {
	end := l.end
	l.isSplit = true
	for _, name := range []string{"cl", "co", "d", "e", "f", "l", "n", "p", "po", "r", "ro", "se", "st", "v"} {
		l.end = min(end, l.dir+"/"+name)
		s.addListing(l)
		l.from = max(l.from, l.end)
	}
	l.end = end
	s.addListing(l)
}

// unfinished says where the budget has run out, or returns "".
func (s *search) unfinished() string {
	const format = "there are too many keys below %s/ to search them all"
	if len(s.listings) > 0 {
		return fmt.Sprintf(format, s.listings[0].dir)
	}
	settled := s.finder.settled()
	for _, c := range s.clues {
		if !c.isGuess() && !settled[c.prefix] && !s.hasEnoughSamples(c) {
			return fmt.Sprintf(format, c.page.from[:strings.IndexByte(c.page.from[1:], '/')+1])
		}
	}
	return ""
}

// openRanges returns the ranges that may have evidence for further prefixes, sorted and without overlaps.
func (s *search) openRanges() (merged []keyRange) {
	all, settled := slices.Clone(s.assumed), s.finder.settled()
	for _, l := range s.listings {
		all = append(all, l.keyRange)
	}
	for _, c := range s.clues {
		if !c.isGuess() && !settled[c.prefix] {
			all = append(all, c.page)
		}
	}
	slices.SortFunc(all, func(a, b keyRange) int { return strings.Compare(a.from, b.from) })
	for _, r := range all {
		if last := len(merged) - 1; last >= 0 && r.from <= merged[last].end {
			merged[last].end = max(merged[last].end, r.end)
		} else {
			merged = append(merged, r)
		}
	}
	return merged
}
