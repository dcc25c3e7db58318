package maintain

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

// fragmented returns a healthy cluster with much unused space on every member. The leader is a.
func fragmented() cluster.Facts {
	f := factstest.Sound()
	for i := range f.Members {
		f.Members[i].Status.SizeBytes, f.Members[i].Status.InUseBytes = 1000<<20, 100<<20
	}
	return f
}

// planCase is a plan for three members with much unused space.
type planCase struct {
	change func(*cluster.Facts)
	opts   DefragOptions
	want   string // "action member" in order
	err    error
}

func (tc planCase) check(t *testing.T) {
	facts := fragmented()
	if tc.change != nil {
		tc.change(&facts)
	}
	plan, err := planDefrag(facts, tc.opts)
	var got []string
	for _, a := range plan {
		got = append(got, a.Action+" "+a.Member)
	}
	if strings.Join(got, ", ") != tc.want || !errors.Is(err, tc.err) || (err == nil) != (tc.err == nil) {
		t.Errorf("got %v, %v; want %s, %v", got, err, tc.want, tc.err)
	}
}

// A plan has the members that are worth it, followers first.
func TestWhichMembersAreDefragmented(t *testing.T) {
	for name, tc := range map[string]planCase{
		"followers first, then the leader after it moved leadership (etcd-io/etcd#15477)": {
			want: "defrag b, defrag c, move-leader a, defrag a",
		},
		"members with little unused space are skipped": {
			change: func(f *cluster.Facts) { f.Members[1].Status.InUseBytes = 900 << 20 },
			want:   "skip b, defrag c, move-leader a, defrag a",
		},
		"a large unused share of a small file is not enough": {
			change: func(f *cluster.Facts) { f.Members[1].Status.SizeBytes, f.Members[1].Status.InUseBytes = 10<<20, 1<<20 },
			want:   "skip b, defrag c, move-leader a, defrag a",
		},
		"if the quota is nearly used up, less unused space is enough": {
			change: func(f *cluster.Facts) {
				f.Members[1].Status.InUseBytes, f.Members[1].Status.QuotaBytes = 800<<20, 1100<<20
			},
			want: "defrag b, defrag c, move-leader a, defrag a",
		},
		"All selects every member": {
			change: func(f *cluster.Facts) { *f = factstest.Sound() },
			opts:   DefragOptions{All: true},
			want:   "defrag b, defrag c, move-leader a, defrag a",
		},
		"named members are defragmented even with little unused space": {
			change: func(f *cluster.Facts) { *f = factstest.Sound() },
			opts:   DefragOptions{Members: []string{"c", "http://b:2379"}},
			want:   "skip a, defrag b, defrag c",
		},
		"a member can be selected by its ID": {
			opts: DefragOptions{Members: []string{"2"}},
			want: "skip a, skip c, defrag b",
		},
		"SkipLeader skips the leader": {
			opts: DefragOptions{SkipLeader: true},
			want: "skip a, defrag b, defrag c",
		},
		"learners are skipped": {
			change: func(f *cluster.Facts) { f.Members[1].Learner = true },
			want:   "skip b, defrag c, move-leader a, defrag a",
		},
		"a single member cannot move leadership": {
			change: func(f *cluster.Facts) { f.Members = f.Members[:1] },
			want:   "defrag a",
		},
	} {
		t.Run(name, tc.check)
	}
}

// A plan that could cost quorum or hide an alarm is refused, but shown.
func TestWhenADefragmentationIsRefused(t *testing.T) {
	for name, tc := range map[string]planCase{
		"without quorum, the other members are unknown": {
			change: func(f *cluster.Facts) {
				*f = factstest.Sound()
				factstest.Down(&f.Members[1])
				factstest.Down(&f.Members[2])
			},
			want: "skip a, skip b, skip c", err: verdict.ErrUnknown,
		},
		"an unknown name is an error": {opts: DefragOptions{Members: []string{"x"}}, err: cluster.ErrNoMember},
		"with one member dead, no other may be blocked": {
			change: func(f *cluster.Facts) { factstest.Down(&f.Members[2]) },
			want:   "skip c, defrag b, move-leader a, defrag a", err: ErrRefused,
		},
		"an active NOSPACE is refused": {
			change: func(f *cluster.Facts) {
				f.Members[0].Status.Alarms = []cluster.Alarm{{Kind: cluster.AlarmNoSpace, MemberID: 2}}
			},
			want: "defrag b, defrag c, move-leader a, defrag a", err: verdict.ErrUnhealthy,
		},
		"an active NOSPACE is accepted during a recovery": {
			change: func(f *cluster.Facts) {
				f.Members[0].Status.Alarms = []cluster.Alarm{{Kind: cluster.AlarmNoSpace, MemberID: 2}}
			},
			opts: DefragOptions{NoSpace: true},
			want: "defrag b, defrag c, move-leader a, defrag a",
		},
		"an active CORRUPT is always refused": {
			change: func(f *cluster.Facts) {
				f.Members[0].Status.Alarms = []cluster.Alarm{{Kind: cluster.AlarmCorrupt, MemberID: 2}}
			},
			opts: DefragOptions{NoSpace: true},
			want: "defrag b, defrag c, move-leader a, defrag a", err: verdict.ErrUnhealthy,
		},
		"with one member dead, Force continues": {
			change: func(f *cluster.Facts) { factstest.Down(&f.Members[2]) },
			opts:   DefragOptions{Force: true},
			want:   "skip c, defrag b, move-leader a, defrag a",
		},
		"with one member dead and nothing to do, the plan is accepted": {
			change: func(f *cluster.Facts) { *f = factstest.Sound(); factstest.Down(&f.Members[2]) },
			want:   "skip a, skip b, skip c",
		},
		"free space of an unknown name is an error": {opts: DefragOptions{MustExist: []string{"x"}}, err: cluster.ErrNoMember},
		"a disk too small for the copy is refused (etcd-io/etcd#15001)": {
			opts: DefragOptions{DiskFree: map[string]int64{"b": 99 << 20, "c": 100 << 20}},
			want: "defrag b, defrag c, move-leader a, defrag a", err: ErrRefused,
		},
	} {
		t.Run(name, tc.check)
	}
}

func TestPlanEstimates(t *testing.T) {
	plan, err := planDefrag(fragmented(), DefragOptions{DiskFree: map[string]int64{"a": 1 << 40}})
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(plan, func(a Action) bool { return a.Action == actionDefrag && a.Member == "a" })
	got := plan[i]
	if got.ReclaimBytes != 900<<20 || got.NeedBytes != 100<<20 || got.Disk != diskEnough || got.PauseSeconds < 0.5 || got.PauseSeconds > 5 {
		t.Errorf("got %+v, want 900 MiB reclaimed, 100 MiB needed, enough space, about a second", got)
	}
}

func TestSuccessors(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*cluster.Facts)
		want   []string
	}{
		"all other voters":                   {want: []string{"b", "c"}},
		"the most applied entries first":     {func(f *cluster.Facts) { f.Members[2].Status.Applied = 900 }, []string{"c", "b"}},
		"then the fastest reads":             {func(f *cluster.Facts) { f.Members[2].Reads.MedianSeconds = 0.0001 }, []string{"c", "b"}},
		"learners are excluded":              {func(f *cluster.Facts) { f.Members[1].Learner = true }, []string{"c"}},
		"silent members are excluded":        {func(f *cluster.Facts) { factstest.Down(&f.Members[1]) }, []string{"c"}},
		"members without reads are excluded": {func(f *cluster.Facts) { f.Members[1].Reads.Error = "timeout" }, []string{"c"}},
	} {
		t.Run(name, func(t *testing.T) {
			facts := factstest.Sound()
			if tc.change != nil {
				tc.change(&facts)
			}
			var got []string
			for _, m := range successors(facts, 1) {
				got = append(got, m.Name)
			}
			if !slices.Equal(got, tc.want) {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
}
