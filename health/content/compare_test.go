package content

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// A comparison passes only if all voters agree. Otherwise its error says why.
func TestTheResultOfAComparison(t *testing.T) {
	t.Parallel()
	gaps := []problem.Gap{{Member: "b", Reason: "refused"}}
	hashed, failed := []cluster.MemberHash{{Member: "a"}}, []cluster.MemberHash{{Member: "a", Error: "denied"}}
	for name, tc := range map[string]struct {
		result     Consistency
		silent     bool
		want       error
		says, next string
	}{
		"all agree":                    {Consistency{Result: cluster.HashesEqual}, false, nil, "", ""},
		"a single voter":               {Consistency{Result: cluster.HashesSingle}, false, nil, "", ""},
		"one did not answer":           {Consistency{Result: cluster.HashesEqual, Gaps: gaps}, false, ErrNotCompared, "b: refused", "the compared members agree"},
		"they differ":                  {Consistency{Result: cluster.HashesDiffer, Revision: 9}, false, ErrDiffers, "at revision 9", ""},
		"one has more":                 {Consistency{Result: cluster.HashesDiffer, Ahead: "b is ahead"}, false, ErrDiffers, "b is ahead", "One member is corrupt"},
		"none answered":                {Consistency{Result: cluster.HashesUnknown, Gaps: gaps}, true, ErrNotCompared, "no endpoint answered", "check the etcd log"},
		"none returned a hash":         {Consistency{Result: cluster.HashesUnknown, Members: failed, Gaps: gaps}, false, ErrNotCompared, "b: refused", "the role root"},
		"none was asked for a hash":    {Consistency{Result: cluster.HashesUnknown}, false, ErrNotCompared, "no two members", "try again"},
		"one does not catch up":        {Consistency{Result: cluster.HashesUnknown, Members: hashed, Behind: "b is behind", Gaps: gaps}, false, ErrNotCompared, "b is behind", "check that member"},
		"one is ahead for a moment":    {Consistency{Result: cluster.HashesUnknown, Members: hashed, Ahead: "b is ahead", Gaps: gaps}, false, ErrNotCompared, "b is ahead", "try again"},
		"they were compacted meantime": {Consistency{Result: cluster.HashesUnknown, Members: hashed, Gaps: gaps}, false, ErrNotCompared, "no two members", "try again"},
	} {
		err := tc.result.err(cluster.Facts{Members: []cluster.Member{{Reachable: !tc.silent}}})
		if !errors.Is(err, tc.want) || (err != nil && !strings.Contains(err.Error(), tc.says)) || !strings.Contains(hint.Of(err), tc.next) {
			t.Errorf("%s: got %v (%s), want %v, %q and %q", name, err, hint.Of(err), tc.want, tc.says, tc.next)
		}
	}
}

// Only gaps that concern the data of voters make a comparison incomplete.
func TestWhichGapsMakeAComparisonIncomplete(t *testing.T) {
	t.Parallel()
	facts := cluster.Facts{Members: []cluster.Member{
		{Name: "a", Reachable: true},
		{Name: "b", Error: "connection refused"},
		{Name: "c", Error: cluster.NotAsked},
		{Name: "learner", Learner: true, Error: "connection refused"},
	}}
	facts.Cluster.Hash = &cluster.Hashes{Result: cluster.HashesEqual}
	facts.Gaps = []problem.Gap{{Member: "a", Group: problem.GroupMetrics}, {Member: "a", Group: problem.GroupHash}, {Member: "a", Group: problem.GroupMembers}}
	var got []string
	for _, g := range consistencyOf(facts).Gaps {
		got = append(got, g.Member+" "+string(g.Group))
	}
	want := []string{"a " + string(problem.GroupHash), "a " + string(problem.GroupMembers), "b " + string(problem.GroupReach)}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// paged is a member that returns two keys at a time, and only at one revision.
type paged struct {
	ask.Client
	id  uint64
	at  int64
	kvs []*mvccpb.KeyValue
}

func (p paged) Get(_ context.Context, from string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if op := clientv3.OpGet(from, opts...); op.Rev() != p.at {
		return nil, fmt.Errorf("revision %d is requested, want %d", op.Rev(), p.at)
	}
	rest := slices.DeleteFunc(slices.Clone(p.kvs), func(kv *mvccpb.KeyValue) bool { return string(kv.Key) < from })
	page := rest[:min(2, len(rest))]
	return &clientv3.GetResponse{Header: &pb.ResponseHeader{ClusterId: 1, MemberId: p.id}, Kvs: page, More: len(rest) > len(page)}, nil
}

func (paged) Close() error { return nil }

// The keys that differ are found although each member has others, and those of the member that
// disagrees most come first.
func TestWhichKeysDiffer(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		keys     [3]string // each word is a key and its value
		most     int
		want     string
		suspects string
		more     bool
	}{
		"none":                  {[3]string{"a1 b1 c1", "a1 b1 c1", "a1 b1 c1"}, 9, "", "", false},
		"another value":         {[3]string{"a1 b1 c1", "a1 b2 c1", "a1 b1 c1"}, 9, "b", "m1: 1", false},
		"a missing key":         {[3]string{"a1 b1 c1", "a1 b1 c1", "b1 c1"}, 9, "a", "m2: 1", false},
		"the last one":          {[3]string{"a1 b1 c1 d1", "a1 b1 c1", "a1 b1 c1"}, 9, "d", "m0: 1", false},
		"two members are odd":   {[3]string{"a2 b1 c1 d1", "a1 b2 c2 d1", "a1 b1 c1 d1"}, 9, "a b c", "m1: 2, m0: 1", false},
		"as many as are shown":  {[3]string{"a1 b1 c1", "a2 b2 c1", "a1 b1 c1"}, 2, "a b", "m1: 2", false},
		"more than are shown":   {[3]string{"a1 b1 c1", "a2 b2 c2", "a1 b1 c1"}, 2, "a b", "m1: 3", true},
		"a member without keys": {[3]string{"a1", "", "a1"}, 9, "a", "m1: 1", false},
		"by default many":       {[3]string{"a1 b1 c1", "a2 b2 c2", "a1 b1 c1"}, 0, "a b c", "m1: 3", false},
		"all of them":           {[3]string{"a1", "a2", "a3"}, 9, "a", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, clients := Consistency{Revision: 9, cluster: 1}, map[string]ask.Client{}
			keys := map[string]bool{}
			for i, words := range tc.keys {
				member := cluster.Member{Name: fmt.Sprint("m", i), ID: uint64(i + 1), Endpoint: fmt.Sprint("e", i)}
				client := paged{id: member.ID, at: 9}
				for word := range strings.FieldsSeq(words) {
					keys[word[:1]] = true
					client.kvs = append(client.kvs, &mvccpb.KeyValue{Key: []byte(word[:1]), Value: []byte(word[1:])})
				}
				clients[member.Endpoint] = client
				c.members, c.Members = append(c.members, member), append(c.Members, cluster.MemberHash{Member: member.Name})
			}
			c.Members = append(c.Members, cluster.MemberHash{Member: "m3", Error: "denied"}) // is not asked
			access := ask.Access{Dial: func(_ context.Context, endpoint string) (ask.Client, error) { return clients[endpoint], nil }}
			if err := c.narrow(t.Context(), access, ConsistencyOptions{MaxDifferences: tc.most}); err != nil {
				t.Fatal(err)
			}
			var differ, suspects []string
			for _, d := range c.Differences {
				differ = append(differ, d.Key)
				for i, v := range d.Members {
					if v.Present != strings.Contains(tc.keys[i], d.Key) {
						t.Errorf("key %s is present on %s: %t", d.Key, v.Member, v.Present)
					}
				}
			}
			for _, s := range c.Suspects {
				suspects = append(suspects, fmt.Sprintf("%s: %d", s.Member, s.Keys))
			}
			if strings.Join(differ, " ") != tc.want || strings.Join(suspects, ", ") != tc.suspects || c.Truncated != tc.more {
				t.Errorf("got %v, %v, more %t; want %s, %s, %t", differ, suspects, c.Truncated, tc.want, tc.suspects, tc.more)
			}
			if c.Keys != int64(len(keys)) || c.ComparedAt != 9 {
				t.Errorf("%d keys at revision %d, want %d at 9", c.Keys, c.ComparedAt, len(keys))
			}
		})
	}
}

// voter is one of two members at revision 9.
type voter struct {
	paged
	hash uint32
}

func (v voter) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: 1, MemberId: v.id, Revision: 9}
}

func (v voter) Get(ctx context.Context, from string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if op := clientv3.OpGet(from, opts...); op.Rev() == 0 { // a linearizable read
		return &clientv3.GetResponse{Header: v.header()}, nil
	}
	return v.paged.Get(ctx, from, opts...)
}

func (v voter) MemberList(context.Context, ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	return &clientv3.MemberListResponse{Header: v.header(), Members: []*pb.Member{
		{ID: 1, Name: "m1", ClientURLs: []string{"http://m1:2379"}}, {ID: 2, Name: "m2", ClientURLs: []string{"http://m2:2379"}},
	}}, nil
}

func (v voter) Status(context.Context, string) (*clientv3.StatusResponse, error) {
	return &clientv3.StatusResponse{Header: v.header(), Leader: 1, RaftIndex: 9, RaftAppliedIndex: 9}, nil
}

func (v voter) HashKV(context.Context, string, int64) (*clientv3.HashKVResponse, error) {
	return &clientv3.HashKVResponse{Header: v.header(), Hash: v.hash}, nil
}

func (v voter) AlarmList(context.Context) (*clientv3.AlarmResponse, error) {
	return &clientv3.AlarmResponse{Header: v.header()}, nil
}

// Keys are read only if the hashes differ. Metrics and certificates are never read.
func TestWhenKeysAreCompared(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		endpoints []string
		hash      uint32 // of the second member
		readable  int64  // revision at which the second member returns its keys
		keys      int64
		differ    int
		want      error
		says      string
	}{
		"equal hashes":              {[]string{"http://m1:2379"}, 7, 9, 0, 0, nil, ""},
		"different hashes":          {[]string{"http://m1:2379"}, 8, 9, 2, 1, ErrDiffers, "at revision 9"},
		"keys that cannot be read":  {[]string{"http://m1:2379"}, 8, 5, 0, 0, ErrDiffers, "find the keys that differ: m2: revision 9 is requested, want 5"},
		"no endpoint, so no hashes": {nil, 7, 9, 0, 0, nil, "no endpoint given"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b, other := &mvccpb.KeyValue{Key: []byte("a")}, &mvccpb.KeyValue{Key: []byte("b")}, &mvccpb.KeyValue{Key: []byte("b"), Lease: 3}
			members := map[string]voter{
				"http://m1:2379": {paged{id: 1, at: 9, kvs: []*mvccpb.KeyValue{a, b}}, 7},
				"http://m2:2379": {paged{id: 2, at: tc.readable, kvs: []*mvccpb.KeyValue{a, other}}, tc.hash},
			}
			got, err := CheckConsistency(t.Context(), ask.Access{
				Dial:   func(_ context.Context, endpoint string) (ask.Client, error) { return members[endpoint], nil },
				Scrape: func(context.Context, string) (cluster.Samples, error) { t.Error("read metrics"); return nil, nil },
				Handshake: func(context.Context, string) ([]cluster.Certificate, error) {
					t.Error("read certificates")
					return nil, nil
				},
			}, tc.endpoints, ConsistencyOptions{})
			if (tc.want != nil && !errors.Is(err, tc.want)) || (err == nil) != (tc.says == "") || (err != nil && !strings.HasSuffix(err.Error(), tc.says)) {
				t.Errorf("got %v, want %v with %q", err, tc.want, tc.says)
			}
			if got.Keys != tc.keys || len(got.Differences) != tc.differ || got.Differences == nil {
				t.Errorf("compared %d keys: %+v; want %d keys and %d differences", got.Keys, got.Differences, tc.keys, tc.differ)
			}
		})
	}
}

// If the newest revisions differ, each member's newest revision is compared.
func TestKeysAreComparedAtTheNewestRevisions(t *testing.T) {
	t.Parallel()
	errDial := errors.New("refused")
	for name, tc := range map[string]struct {
		newest int64 // of the second member
		dial   error
		works  bool
	}{
		"each at its own":               {10, nil, true},
		"a read that fails":             {11, nil, false},
		"a member that is out of reach": {10, errDial, false},
	} {
		c := Consistency{
			Revision: 8, Ahead: "m1 is ahead", Members: []cluster.MemberHash{{Member: "m0", NewestRevision: 9}, {Member: "m1", NewestRevision: tc.newest}},
			members: []cluster.Member{{Name: "m0", ID: 1, Endpoint: "e0"}, {Name: "m1", ID: 2, Endpoint: "e1"}}, cluster: 1,
		}
		access := ask.Access{Dial: func(_ context.Context, endpoint string) (ask.Client, error) {
			if endpoint == "e0" {
				return paged{id: 1, at: 9}, nil
			}
			return paged{id: 2, at: 10, kvs: []*mvccpb.KeyValue{{Key: []byte("a")}}}, tc.dial
		}}
		err := c.narrow(t.Context(), access, ConsistencyOptions{})
		if (err == nil) != tc.works || (tc.works && (len(c.Differences) != 1 || c.ComparedAt != 0)) {
			t.Errorf("%s: got %v, %+v", name, err, c)
		}
	}
}

// Members that disagree with the majority are suspects. Without a majority, all members are.
func TestMinority(t *testing.T) {
	t.Parallel()
	for contents, want := range map[string]string{
		"1 1 1": "", "1 1 2": "m2", "2 1 1": "m0", "1 2 3": "m0 m1 m2", "1 2": "m0 m1", "1 1 2 2": "m0 m1 m2 m3", "1 1 1 2 2": "m3 m4", "1 1 1 2": "m3",
	} {
		var versions []Version
		for i, content := range strings.Fields(contents) {
			versions = append(versions, Version{Member: fmt.Sprint("m", i), Present: true, ValueSHA256: content})
		}
		if got := strings.Join(minority(versions), " "); got != want {
			t.Errorf("%s: got %q, want %q", contents, got, want)
		}
	}
}
