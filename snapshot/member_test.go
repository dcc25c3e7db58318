package snapshot

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func TestASaveMayBeInterruptedWhileItConnects(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	dial := func(context.Context, string) (Client, error) {
		cancel()
		return (*clientv3.Client)(nil), ctx.Err()
	}
	if _, _, err := (Source{Endpoints: []string{"m1"}, Dial: dial}).candidates(ctx, time.Minute); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the interruption", err)
	}
}

func TestWhichMemberASaveSelects(t *testing.T) {
	t.Parallel()
	// Each word is a member: its properties, then its revision. l: leader, d: being
	// defragmented, x: no quorum, n: learner, a: avoided, c: corrupt.
	for name, tc := range map[string]struct{ members, want string }{
		"a follower before the leader":               {"l9 9", "9"},
		"the leader where it is alone":               {"l9", "l9"},
		"of two followers the more advanced":         {"7 9 l9", "9"},
		"a lagging member that is partitioned":       {"x5 l9 8", "8"},
		"the leader before a partitioned member":     {"x5 l9", "l9"},
		"without quorum the most advanced":           {"x5 x9 x7", "x9"},
		"no member that is being defragmented":       {"d9 8 l9", "8"},
		"the leader before one being defragmented":   {"d9 d9 l9", "l9"},
		"of two being defragmented the follower":     {"dl9 d9", "d9"},
		"without quorum, defragmentation is ignored": {"xd9 x5", "xd9"},
		"the leader before an avoided follower":      {"a9 l9", "l9"},
		"an avoided member before a corrupt one":     {"c9 a9", "a9"},
		"a learner last":                             {"n9 x5 l9", "l9"},
		"a learner after one without quorum":         {"n9 x5", "x5"},
	} {
		t.Run(name, func(t *testing.T) {
			var all []*candidate
			for i, word := range strings.Fields(tc.members) {
				traits := strings.TrimRight(word, "0123456789")
				c := &candidate{
					endpoint: word, quorum: !strings.ContainsAny(traits, "xn"), busy: strings.Contains(traits, "d"),
					revision: int64(word[len(traits)] - '0'), avoided: strings.Contains(traits, "a"),
					status: &clientv3.StatusResponse{Header: &pb.ResponseHeader{MemberId: uint64(i + 1)}, Leader: 99, IsLearner: strings.Contains(traits, "n")},
				}
				if strings.Contains(traits, "l") {
					c.status.Leader = c.status.Header.MemberId
				}
				if strings.Contains(traits, "c") {
					c.status.Errors = []string{(&pb.AlarmMember{MemberID: c.status.Header.MemberId, Alarm: pb.AlarmType_CORRUPT}).String()}
				}
				all = append(all, c)
			}
			slices.SortStableFunc(all, compareCandidates)
			if got := all[0].endpoint; got != tc.want {
				t.Errorf("got %s, want %s", got, tc.want)
			}
		})
	}
}

// deaf is a client whose first requests fail.
type deaf struct {
	Client
	silent int
}

func (d *deaf) Get(ctx context.Context, _ string, _ ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	d.silent--
	if d.silent >= 0 {
		return nil, errors.New("no answer")
	}
	return &clientv3.GetResponse{Header: &pb.ResponseHeader{Revision: 7}}, ctx.Err()
}

// A member that does not answer during a defragmentation still has quorum. It is asked
// again before its snapshot is marked as one without quorum.
func TestAMemberBeingDefragmentedIsAskedAgain(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		busy, learner bool
		silent        int
		want          bool
	}{
		"it answers by then":   {true, false, 0, true},
		"it still does not":    {true, false, 1, false},
		"it was not busy":      {false, false, 0, false},
		"a learner is not one": {true, true, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			c := &candidate{client: &deaf{silent: tc.silent}, busy: tc.busy, status: &clientv3.StatusResponse{IsLearner: tc.learner}}
			c.awaitDefrag(t.Context(), askTimeout)
			if c.quorum != tc.want {
				t.Errorf("quorum: %t, want %t", c.quorum, tc.want)
			}
		})
	}
}

func TestASnapshotOfALearnerCausesAWarning(t *testing.T) {
	s := &Saved{Manifest: &repository.Manifest{}}
	s.warn(&candidate{endpoint: "m1", status: &clientv3.StatusResponse{IsLearner: true}})
	if len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], "learner") || strings.Contains(s.Warnings[0], "quorum") {
		t.Errorf("warned %q, want that it is a learner", s.Warnings)
	}
}
