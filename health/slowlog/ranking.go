package slowlog

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// allKeys is the name of a range that begins at the first key.
const allKeys = "(all keys)"

// prefixOf returns the group to which the key of a request belongs: its first two folders, such as /registry/pods/.
// If the second one is an API group of Kubernetes, the resource follows it. The result is safe to show.
func prefixOf(r etcdlog.Request) string {
	const maxBytes = 100
	if r.IsRange && r.Key == "\x00" {
		return allKeys
	}
	end := 0
	for folders := 0; folders < 3 && end+1 < len(r.Key); folders++ {
		length := strings.IndexByte(r.Key[end+1:], '/')
		if length < 0 {
			if r.IsRange || (folders == 1 && kube.IsBelowUsualPrefix(r.Key)) { // a prefix without its last slash, or /registry/health
				end = len(r.Key)
			}
			break
		}
		folder := r.Key[end : end+1+length]
		end += length + 2
		if folders == 1 && !strings.Contains(folder, ".") {
			break
		}
	}
	prefix := cmp.Or(r.Key[:end], r.Key)
	if !strings.HasSuffix(prefix, "/") { // it ends with a name
		prefix = kube.ShownKey([]byte(prefix))
	}
	if len(prefix) > maxBytes {
		return strings.ToValidUTF8(prefix[:maxBytes], "") + "..."
	}
	return prefix
}

// resourceOf returns the resource of Kubernetes that is stored below a prefix, or "".
func resourceOf(prefix string) string {
	key, _ := kube.Locate(kube.UsualPrefixes(), []byte(strings.TrimSuffix(prefix, "/")+"/name")) // it is empty for other keys
	return key.Resource
}

// suspects finds the heaviest of any number of names with a few counters, by the algorithm of Misra and Gries.
// A name with more than a quarter of the weight is always among them, and no weight is too high.
type suspects []suspect

type suspect struct {
	name   string
	weight int64
}

func (s *suspects) add(name string, weight int64) {
	const counters = 3
	if name == "" {
		return
	}
	if i := slices.IndexFunc(*s, func(known suspect) bool { return known.name == name }); i >= 0 {
		(*s)[i].weight += weight
		return
	}
	if len(*s) == counters {
		least := min(weight, slices.MinFunc(*s, byWeight).weight)
		for i := range *s {
			(*s)[i].weight -= least
		}
		*s = slices.DeleteFunc(*s, func(known suspect) bool { return known.weight == 0 })
		weight -= least
	}
	if weight > 0 {
		*s = append(*s, suspect{strings.Clone(name), weight})
	}
}

func (s *suspects) addAll(other suspects) {
	for _, o := range other {
		s.add(o.name, o.weight)
	}
}

// heaviest returns the name that has at least a quarter of the total weight, or "" if the load is spread.
func (s *suspects) heaviest(total int64) string {
	if len(*s) == 0 {
		return ""
	}
	if first := slices.MaxFunc(*s, byWeight); first.weight >= total/4 {
		return first.name
	}
	return ""
}

func byWeight(a, b suspect) int { return cmp.Compare(a.weight, b.weight) }

// maxRanked limits the entries of a ranking.
const maxRanked = 4096

// ranking adds up the slow requests of each range or client in the whole log.
type ranking struct {
	entries   map[subject]*ranked
	spare     []*ranked // dropped entries, for reuse
	isPartial bool      // entries were dropped
}

type subject struct {
	name    string
	call    string
	isWrite bool
}

type ranked struct {
	subject
	applies, calls measure
	isKubernetes   bool
}

func (r *ranked) total() time.Duration { return max(r.calls.total, r.applies.total) }

// sum returns the measure that has seen more of the requests.
func (r *ranked) sum() measure {
	if r.calls.total > r.applies.total {
		return r.calls
	}
	return r.applies
}

func (r *ranking) entry(s subject) *ranked {
	if found := r.entries[s]; found != nil {
		return found
	}
	if len(r.entries) >= maxRanked {
		r.dropLight()
	}
	s.name, s.call = strings.Clone(s.name), strings.Clone(s.call)
	if len(r.spare) == 0 {
		r.spare = append(r.spare, &ranked{})
	}
	added := r.spare[len(r.spare)-1]
	r.spare = r.spare[:len(r.spare)-1]
	*added = ranked{subject: s}
	r.entries[s] = added
	return added
}

// dropLight keeps at most the quarter of the entries with the most time.
func (r *ranking) dropLight() {
	r.isPartial = true
	totals := make([]time.Duration, 0, len(r.entries))
	for _, entry := range r.entries {
		totals = append(totals, entry.total())
	}
	slices.Sort(totals)
	limit := totals[len(totals)*3/4]
	all := slices.AppendSeq(make([]*ranked, 0, len(r.entries)), maps.Values(r.entries))
	clear(r.entries) // it is faster than deleting most of them
	for _, entry := range all {
		if entry.total() > limit {
			r.entries[entry.subject] = entry
		} else {
			r.spare = append(r.spare, entry)
		}
	}
}

// sorted returns the entries, the one with the most time first.
func (r *ranking) sorted() []*ranked {
	return slices.SortedFunc(maps.Values(r.entries), func(a, b *ranked) int {
		order := cmp.Compare(b.total(), a.total())
		switch {
		case order != 0:
			return order
		case a.name != b.name:
			return strings.Compare(a.name, b.name)
		case a.call != b.call:
			return strings.Compare(a.call, b.call)
		case a.isWrite:
			return 1
		}
		return -1
	})
}
