// Package content reads the live keys of a cluster: it finds the keys that differ between members,
// and the prefixes that use the most space.
//
// Other programs can rely on what the example of [CheckConsistency] uses.
// All else may change in any release.
package content

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// ErrDiffers means that members hold different data.
var ErrDiffers = errors.New("the members' data differs")

// ErrNotCompared means that not all members could be compared.
var ErrNotCompared = errors.New("not all members could be compared")

// Consistency is the comparison of all members' data at one revision.
type Consistency struct {
	cluster.Hashes
	Gaps []problem.Gap `json:"gaps"`
	// Differences are the live keys that differ, if the hashes differ. If it is empty,
	// the difference is in old revisions or deleted keys.
	Differences []Difference `json:"differences"`
	Truncated   bool         `json:"truncated"` // more keys differ than Differences contains
	ComparedAt  int64        `json:"comparedAtRevision,omitempty"`
	Keys        int64        `json:"keysCompared"`
	// Suspects are the members that disagree with a majority, sorted by the number of keys.
	Suspects []Suspect `json:"suspects"`

	members []cluster.Member
	cluster uint64
}

// member returns the member with this label, or the zero value.
func (c *Consistency) member(label string) cluster.Member {
	for _, m := range c.members {
		if m.Label() == label {
			return m
		}
	}
	return cluster.Member{}
}

// Difference is a live key that is not the same on all members.
type Difference struct {
	Key     string    `json:"key"`
	Members []Version `json:"members"`
}

// Version is the data of one key on one member, with a hash instead of the value.
type Version struct {
	Member         string `json:"member"`
	Present        bool   `json:"present"`
	ModRevision    int64  `json:"modRevision"`
	Version        int64  `json:"version"`
	CreateRevision int64  `json:"createRevision"`
	Lease          int64  `json:"lease"` // 0 without a lease
	ValueBytes     int    `json:"valueBytes"`
	ValueSHA256    string `json:"valueSHA256"` // the first 16 digits
}

// Suspect counts the keys for which a member disagrees with the majority.
type Suspect struct {
	Member string `json:"member"`
	Keys   int64  `json:"keys"`
	Next   string `json:"next"` // the command that replaces the member
}

// ConsistencyOptions configures a comparison.
type ConsistencyOptions struct {
	cluster.Options
	MaxDifferences int // maximum length of Consistency.Differences; 0 means 100
}

// DefaultMaxDifferences is the number of differing keys that are listed.
const DefaultMaxDifferences = 100

// Compare compares the hashes of all voters' data at one revision. It returns ErrDiffers,
// ErrNotCompared or the error that ended the gathering.
func Compare(ctx context.Context, access ask.Access, endpoints []string, opts cluster.Options) (Consistency, error) {
	opts.Hash = true
	access.Scrape, access.Handshake = nil, nil
	facts, err := ask.Gather(ctx, access, endpoints, opts)
	if err != nil {
		return Consistency{Gaps: []problem.Gap{}, Differences: []Difference{}, Suspects: []Suspect{}}, err
	}
	c := consistencyOf(facts)
	return c, c.err(facts)
}

// consistencyOf returns the hashes in facts, and the gaps that concern them: voters that did not
// answer, and hashes that could not be read.
func consistencyOf(facts cluster.Facts) Consistency {
	c := Consistency{
		Hashes: *facts.Cluster.Hash, members: facts.Members, cluster: facts.Cluster.ID,
		Gaps: []problem.Gap{}, Differences: []Difference{}, Suspects: []Suspect{},
	}
	for _, g := range facts.Gaps {
		if g.Group == problem.GroupHash || g.Group == problem.GroupMembers {
			c.Gaps = append(c.Gaps, g)
		}
	}
	for _, m := range facts.Members {
		if !m.Reachable && m.Asked() && !m.Learner {
			c.Gaps = append(c.Gaps, problem.Gap{Member: m.Label(), Group: problem.GroupReach, Reason: m.Error})
		}
	}
	return c
}

// err returns the result of the comparison as an error. A cluster with one voter passes.
func (c Consistency) err(facts cluster.Facts) error {
	switch {
	case c.Result == cluster.HashesDiffer:
		if c.Ahead != "" {
			return hint.With(fmt.Errorf("%w: %s", ErrDiffers, c.Ahead), "one member applied a change that the others did not; compare again in a minute:\n  etcdkit health --hash\nif they still differ, see \"One member is corrupt\" in:%s",
				hint.Topic("recovery"))
		}
		return fmt.Errorf("%w at revision %d", ErrDiffers, c.Revision)
	case c.Result == cluster.HashesEqual && len(c.Gaps) == 0:
		return nil
	case c.Result == cluster.HashesEqual:
		return hint.With(fmt.Errorf("%w: %s", ErrNotCompared, c.Gaps[0].Describe()),
			"the compared members agree; check the others:\n  etcdkit health")
	case c.Result == cluster.HashesSingle:
		return nil
	case !slices.ContainsFunc(facts.Members, func(m cluster.Member) bool { return m.Reachable }):
		return hint.With(fmt.Errorf("%w: no endpoint answered", ErrNotCompared), "%s", facts.Members[0].Next())
	case slices.ContainsFunc(facts.Members, func(m cluster.Member) bool { return m.LoopbackOnly }):
		var revision int64
		for _, m := range facts.Members {
			if m.Status != nil {
				revision = m.Status.Revision
			}
		}
		return hint.With(fmt.Errorf("%w: the other members advertise only loopback", ErrNotCompared),
			"run this on each node before the next compaction, and compare the hashes:%s", hint.Command("etcdkit", "endpoint", "hashkv", fmt.Sprintf("--rev=%d", revision)))
	case len(c.Gaps) > 0 && !slices.ContainsFunc(c.Members, func(m cluster.MemberHash) bool { return m.Error == "" }):
		return hint.With(fmt.Errorf("%w: %s", ErrNotCompared, c.Gaps[0].Describe()),
			"if authentication is enabled, a hash requires a user with the role root; find other causes:\n  etcdkit health")
	case c.Behind != "":
		return hint.With(fmt.Errorf("%w: %s", ErrNotCompared, c.Behind), "check that member:\n  etcdkit health")
	case c.Ahead != "":
		return hint.With(fmt.Errorf("%w: %s", ErrNotCompared, c.Ahead), "try again")
	default:
		return hint.With(fmt.Errorf("%w: no two members returned a hash for the same revision and compact revision", ErrNotCompared),
			"if a compaction ran in the meantime, try again; otherwise check which members answer:\n  etcdkit health")
	}
}

// CheckConsistency compares all voters. If their data differs, it also finds the live keys that
// differ.
func CheckConsistency(ctx context.Context, access ask.Access, endpoints []string, opts ConsistencyOptions) (Consistency, error) {
	c, err := Compare(ctx, access, endpoints, opts.Options)
	if !errors.Is(err, ErrDiffers) {
		return c, err
	}
	if narrowErr := c.narrow(ctx, access, opts); narrowErr != nil {
		return c, errors.Join(err, fmt.Errorf("find the keys that differ: %w", narrowErr))
	}
	return c, err
}

// narrow compares the live keys of all members at the hashed revision. If the newest revisions
// differ although the members have applied the same entries, it compares each member's newest
// revision instead. The reads are serializable, so each member returns its own data.
func (c *Consistency) narrow(ctx context.Context, access ask.Access, opts ConsistencyOptions) error {
	if opts.MaxDifferences <= 0 {
		opts.MaxDifferences = DefaultMaxDifferences
	}
	var walkers []*walker
	for _, m := range c.Members {
		at := c.Revision
		if c.Ahead != "" {
			at = m.NewestRevision
		}
		if (m.Error != "" && c.Ahead == "") || at == 0 {
			continue
		}
		client, err := ask.DialMember(ctx, access, c.member(m.Member), c.cluster)
		if err != nil {
			return fmt.Errorf("%s: %w", m.Member, err)
		}
		defer func() { _ = client.Close() }()
		walkers = append(walkers, &walker{name: m.Member, client: client, revision: at})
	}
	if c.Ahead == "" {
		c.ComparedAt = c.Revision
	}
	suspects, quorum := map[string]int64{}, cluster.VotingOf(c.members).Quorum()
	for {
		key, found, err := lowest(ctx, walkers)
		if err != nil || !found {
			c.rank(suspects)
			return err
		}
		c.Keys++
		versions := popKey(walkers, key)
		odd := minority(versions)
		if len(odd) == 0 {
			continue
		}
		if agreeing := len(versions) - len(odd); agreeing >= quorum {
			for _, name := range odd {
				suspects[name]++
			}
		}
		if len(c.Differences) < opts.MaxDifferences {
			c.Differences = append(c.Differences, Difference{Key: string(key), Members: versions})
		} else {
			c.Truncated = true
		}
	}
}

// rank fills in the suspects, those with the most keys first.
func (c *Consistency) rank(suspects map[string]int64) {
	for _, m := range c.members {
		if n := suspects[m.Label()]; n > 0 {
			c.Suspects = append(c.Suspects, Suspect{m.Label(), n, "replace it:" + cluster.ReplaceCommand(m)})
		}
	}
	slices.SortStableFunc(c.Suspects, func(a, b Suspect) int { return int(b.Keys - a.Keys) })
}

// lowest returns the lowest of the next keys of all walkers.
func lowest(ctx context.Context, walkers []*walker) (key []byte, found bool, err error) {
	for _, w := range walkers {
		if err := w.fill(ctx); err != nil {
			return nil, false, fmt.Errorf("%s: %w", w.name, err)
		}
		if len(w.page) > 0 && (!found || bytes.Compare(w.page[0].Key, key) < 0) {
			key, found = w.page[0].Key, true
		}
	}
	return key, found, nil
}

// popKey returns each member's version of the key, and moves the walkers past the key.
func popKey(walkers []*walker, key []byte) []Version {
	versions := make([]Version, len(walkers))
	for i, w := range walkers {
		versions[i].Member = w.name
		if len(w.page) == 0 || !bytes.Equal(w.page[0].Key, key) {
			continue
		}
		kv := w.page[0]
		w.page = w.page[1:]
		sum := sha256.Sum256(kv.Value)
		versions[i] = Version{
			Member: w.name, Present: true, ModRevision: kv.ModRevision, Version: kv.Version,
			CreateRevision: kv.CreateRevision, Lease: kv.Lease,
			ValueBytes: len(kv.Value), ValueSHA256: fmt.Sprintf("%x", sum[:8]),
		}
	}
	return versions
}

// minority returns the members whose version differs from that of the majority. Without a
// majority it returns all members, and nil if all members agree.
func minority(versions []Version) []string {
	data := func(v Version) Version { v.Member = ""; return v }
	counts := map[Version]int{}
	for _, v := range versions {
		counts[data(v)]++
	}
	var odd []string
	for _, v := range versions {
		if 2*counts[data(v)] <= len(versions) {
			odd = append(odd, v.Member)
		}
	}
	return odd
}
