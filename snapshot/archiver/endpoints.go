package archiver

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

// forgetAfter is how long the URL of a former member must be silent before it is no longer asked.
const forgetAfter = 24 * time.Hour

// errOtherCluster means that an endpoint belongs to a cluster that has existed beside the archived one.
var errOtherCluster = errors.New("this endpoint belongs to another cluster; to archive that one, restart this run")

// answer is what a member with quorum has said at an endpoint.
type answer struct {
	endpoint string
	identity
	revision int64
	members  []*pb.Member
}

// identity names a member of a cluster.
type identity struct{ cluster, member uint64 }

func (a answer) lists(member uint64) bool {
	return slices.ContainsFunc(a.members, func(m *pb.Member) bool { return m.GetID() == member })
}

// side is the answers of one cluster. Its ID is not enough: the first member gets the same one again if it starts with an empty disk.
type side []answer

func sidesOf(answers []answer) (all []side) {
	for _, a := range answers {
		i := slices.IndexFunc(all, func(s side) bool { return s[0].cluster == a.cluster && s[0].lists(a.member) && a.lists(s[0].member) })
		if i < 0 {
			i, all = len(all), append(all, nil)
		}
		all[i] = append(all[i], a)
	}
	return all
}

// size returns the number of members that have answered.
func (s side) size() int {
	members := map[uint64]bool{}
	for _, a := range s {
		members[a.member] = true
	}
	return len(members)
}

// standing is what the last answer at an endpoint has shown.
type standing int

const (
	unanswered standing = iota
	own
	foreign
)

// endpoint is an address at which a member may answer.
type endpoint struct {
	url string
	standing
	silent bool      // in the last probe
	seen   time.Time // when it last answered or was advertised; zero if the user has given it, so that it stays
}

// endpoints is what a run knows about its endpoints. It is shared by the goroutines of an archiver.
type endpoints struct {
	mu        sync.Mutex
	all       []*endpoint
	cluster   uint64            // ID of the archived cluster; 0 until a probe has found one
	archived  []uint64          // IDs of all clusters that were selected
	strangers map[identity]bool // members that have answered beside the archived cluster
	refused   bool              // only strangers have answered in the last probe
}

func newEndpoints(given []string) *endpoints {
	e := &endpoints{strangers: map[identity]bool{}}
	for _, url := range given {
		if e.find(url) == nil {
			e.all = append(e.all, &endpoint{url: url})
		}
	}
	return e
}

func (e *endpoints) find(url string) *endpoint {
	if i := slices.IndexFunc(e.all, func(p *endpoint) bool { return etcd.HostPort(p.url) == etcd.HostPort(url) }); i >= 0 {
		return e.all[i]
	}
	return nil
}

// matching returns the endpoints that satisfy the first condition that any endpoint satisfies.
func (e *endpoints) matching(conditions ...func(*endpoint) bool) (urls []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := 0; i < len(conditions) && urls == nil; i++ {
		for _, p := range e.all {
			if conditions[i](p) {
				urls = append(urls, p.url)
			}
		}
	}
	return urls
}

func isOwn(p *endpoint) bool     { return p.standing == own }
func isServing(p *endpoint) bool { return p.standing == own && !p.silent }
func isUsable(p *endpoint) bool  { return p.standing != foreign }

// list returns all endpoints.
func (e *endpoints) list() []string { return e.matching(func(*endpoint) bool { return true }) }

// own returns the endpoints at which the archived cluster has answered last, or else those that have not answered yet.
func (e *endpoints) own() []string { return e.matching(isOwn, isUsable) }

// serving is own without the silent endpoints, unless all of them are silent.
func (e *endpoints) serving() []string { return e.matching(isServing, isUsable) }

// forLock is own without the silent endpoints, at which a member without quorum would let requests time out.
func (e *endpoints) forLock() []string { return e.matching(isServing, isOwn, isUsable) }

// accepts reports whether a cluster is the archived one, as far as that is known.
func (e *endpoints) accepts(cluster uint64) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.cluster == 0 || e.cluster == cluster
}

// choose returns the side to archive, or nil. A cluster that was archived comes first, then the one with more answers, with more
// members, and with more revisions. An unknown cluster is selected if it alone answers, because a restore looks like that. A side
// that consists of strangers is never selected.
func (e *endpoints) choose(answers []answer) side {
	sides := slices.DeleteFunc(sidesOf(answers), func(s side) bool {
		return !slices.ContainsFunc(s, func(a answer) bool { return !e.strangers[a.identity] })
	})
	if len(sides) == 0 {
		return nil
	}
	known := func(s side) int { return min(0, slices.Index(e.archived, s[0].cluster)) }
	return slices.MaxFunc(sides, func(a, b side) int {
		return cmp.Or(cmp.Compare(known(a), known(b)), cmp.Compare(a.size(), b.size()), cmp.Compare(len(a[0].members), len(b[0].members)),
			cmp.Compare(a[0].revision, b[0].revision))
	})
}

// update takes the answers of a probe. It returns the side to archive, whether that is another cluster than before, and what to report.
func (e *endpoints) update(answers []answer) (chosen side, replaced bool, events []Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	chosen = e.choose(answers)
	if chosen != nil && chosen[0].cluster != e.cluster {
		replaced, e.cluster, e.archived = e.cluster != 0, chosen[0].cluster, append(e.archived, chosen[0].cluster)
	}
	for _, p := range e.all {
		i := slices.IndexFunc(answers, func(a answer) bool { return a.endpoint == p.url })
		p.silent = i < 0
		switch {
		case p.silent && replaced:
			p.standing = unanswered
		case p.silent:
		case slices.ContainsFunc(chosen, func(a answer) bool { return a.endpoint == p.url }):
			if p.standing == unanswered && !p.seen.IsZero() {
				events = append(events, Event{Text: "also using the member at " + p.url})
			}
			p.standing = own
			delete(e.strangers, answers[i].identity)
		default:
			if p.standing != foreign {
				events = append(events, Event{Text: e.describeStranger(answers[i]), Warning: true})
			}
			// A cluster that was archived before the present one is selected again if it alone remains.
			p.standing, e.strangers[answers[i].identity] = foreign, answers[i].cluster == e.cluster || !slices.Contains(e.archived, answers[i].cluster)
		}
	}
	refused := chosen == nil && len(answers) > 0
	if refused && !e.refused {
		events = append(events, Event{Text: "only " + answers[0].endpoint + " answers, but " + errOtherCluster.Error(), Warning: true})
	}
	e.refused = refused
	return chosen, replaced, events
}

func (e *endpoints) describeStranger(a answer) string {
	if a.cluster == e.cluster {
		return fmt.Sprintf("skipping %s: it has the ID of the cluster, but other members, so it was probably started with an empty disk", a.endpoint)
	}
	return fmt.Sprintf("skipping %s: it belongs to cluster %s, not to %s", a.endpoint, output.ID(a.cluster), output.ID(e.cluster))
}

// addMembers adds the URLs of the members of a side that have not answered at any endpoint. A URL is only used after the next
// probe has shown who answers there. It is only removed after a long silence, so that one wrong list of members does no harm.
func (e *endpoints) addMembers(s side, now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, m := range s[0].members {
		answered := slices.ContainsFunc(s, func(a answer) bool { return a.member == m.GetID() })
		for _, url := range m.GetClientURLs() {
			switch p := e.find(url); {
			case p == nil && !answered && !m.GetIsLearner():
				e.all = append(e.all, &endpoint{url: url, seen: now})
			case p != nil && !p.seen.IsZero():
				p.seen = now
			}
		}
	}
	e.all = slices.DeleteFunc(e.all, func(p *endpoint) bool { return !isServing(p) && !p.seen.IsZero() && now.Sub(p.seen) > forgetAfter })
}
