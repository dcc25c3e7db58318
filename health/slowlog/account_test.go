package slowlog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
)

type (
	events = []etcdlog.Event
	steps  = etcdlog.Steps
)

// request returns the messages that etcd logs about a read. counted is the number of keys in its range.
func request(r etcdlog.Request, counted int64, s steps) events {
	took := s.Raft + s.Index + s.Values + s.Computing
	all := events{{Kind: etcdlog.SlowApply, Took: took, Request: r}, {Kind: etcdlog.Trace, Took: took, Request: r, Steps: s}}
	if took > 300*millisecond {
		r.Keys, r.Client = counted, "10.0.0.7"
		all = append(all, etcdlog.Event{Kind: etcdlog.SlowCall, Took: took, Request: r})
	}
	return all
}

func get(s steps) events { return request(etcdlog.Request{Key: "/registry/leases/a", Keys: 1}, 1, s) }

// every repeats events twenty times.
func every(interval time.Duration, round ...events) (all events) {
	for i := range time.Duration(20) {
		for _, e := range slices.Concat(round...) {
			all = append(all, at(i*interval, 1, e)...)
		}
	}
	return all
}

const uneven = 337 * millisecond

func TestTheCauseFollowsFromTheAccount(t *testing.T) {
	t.Parallel()
	const wait = 400 * millisecond
	list := func(keys int64, s steps) events {
		return request(etcdlog.Request{Key: "/registry/pods/", IsRange: true, Keys: keys, Bytes: keys * 2000}, 150_000, s)
	}
	commit, raft := get(steps{Index: wait}), get(steps{Raft: wait})
	blocked := etcdlog.Event{Kind: etcdlog.Trace, Took: wait, Steps: steps{IndexLock: wait}}
	page := list(500, steps{Index: wait})
	applied := events{{Kind: etcdlog.SlowApply, Took: wait, Request: etcdlog.Request{IsWrite: true}}}
	alone := slices.Clone(raft)
	alone[1].IsAlone = true
	manyWrites := at(0, 70, etcdlog.Event{Kind: etcdlog.SlowCall, Took: wait, Request: etcdlog.Request{IsWrite: true, Key: "/a/"}})
	begin, end := at(0, 1, etcdlog.Event{Kind: etcdlog.Compacting}), at(0, 1, etcdlog.Event{Kind: etcdlog.Compaction, Took: wait})
	for name, tc := range map[string]struct {
		events events
		want   string // the cause, the alternative and the range
	}{
		"commits":                       {every(uneven, commit, raft), "disk"},
		"commits in a rhythm":           {every(wait, commit, raft), "disk"},
		"only raft":                     {every(uneven, raft), "network disk"},
		"one stall in raft":             {every(0, raft), "disk network"},
		"only raft, without peers":      {every(uneven, alone), "disk processor"},
		"a quota":                       {slices.Concat(every(wait, raft), at(0, 1, get(steps{Computing: quotaPeriod})[1])), "processor"},
		"pages":                         {every(uneven, list(500, steps{Index: wait}), raft), "large-reads /registry/pods/"},
		"pages below 300 ms":            {every(uneven, list(500, steps{Index: wait / 2})), "large-reads /registry/pods/"},
		"pages that block the index":    {slices.Concat(every(uneven, list(500, steps{Index: wait})), at(0, 1, commit[1]), at(0, 3, blocked)), "large-reads /registry/pods/"},
		"pages beside one wait":         {slices.Concat(every(uneven, page, page, page), at(0, 1, commit[1])), "large-reads /registry/pods/"},
		"a quota with many writes":      {slices.Concat(every(wait, raft, applied), at(0, 1, get(steps{Computing: quotaPeriod})[1])), "processor"},
		"long waits without slow syncs": {every(uneven, get(steps{Index: 3 * second})), "disk processor"},
		"lists that outlast a sync":     {every(uneven, list(7000, steps{Values: 30 * second}), events{{Kind: etcdlog.SlowSync, Took: second}}), "large-reads disk /registry/pods/"},
		"a short compaction":            {slices.Concat(begin, every(0, commit)[:len(commit)], end), "compaction disk"},
		"counts":                        {every(uneven, list(0, steps{Index: wait})), "large-reads /registry/pods/"},
		"counts below 300 ms":           {every(uneven, list(0, steps{Index: wait / 2})), "disk large-reads"},
		"pages that wait for commits":   {every(uneven, list(500, steps{Index: wait + 40*millisecond}), commit), "disk"},
		"pages on a slow network":       {every(uneven, list(500, steps{Raft: wait, Index: 40 * millisecond})), "network disk"},
		"writes on a slow disk":         {every(uneven, manyWrites, commit, events{{Kind: etcdlog.Backlog, Took: wait}}), "disk"},
		"writes on a slow network":      {every(uneven, manyWrites, raft), "network disk"},
		"a compaction":                  {slices.Concat(begin, every(uneven, commit)), "compaction disk"},
		"a compaction on a slow disk":   {slices.Concat(begin, end, every(uneven, commit)), "disk"},
		"logins":                        {at(0, 20, etcdlog.Event{Kind: etcdlog.SlowCall, Took: wait, Request: etcdlog.Request{Call: "Authenticate"}}), "processor"},
	} {
		p := reportOf(tc.events).Periods[0]
		if got := strings.Fields(fmt.Sprintln(p.Cause, p.Alternative, p.Range)); strings.Join(got, " ") != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestScatteredRequestsHaveACauseButAreNoPeriod(t *testing.T) {
	t.Parallel()
	commit := get(steps{Index: 150 * millisecond})
	r := reportOf(every(10*time.Minute, commit))
	if p := r.Scattered; len(r.Periods) > 0 || p == nil || p.Cause != CauseDisk || p.SlowRequests != 20 {
		t.Errorf("got the periods %+v and the scattered requests %+v", r.Periods, p)
	}
	withoutTraces := every(10*time.Minute, commit[:1])
	if p := reportOf(withoutTraces).Scattered; p != nil {
		t.Errorf("a cause is named without evidence: %+v", p)
	}
}

func TestAShortPeriodDoesNotHideADiskThatIsAlwaysALittleSlow(t *testing.T) {
	t.Parallel()
	allDay := every(time.Hour, get(steps{Index: 150 * millisecond}))
	stall := func(took time.Duration) events {
		return at(30*time.Minute, 1, etcdlog.Event{Kind: etcdlog.LateHeartbeat, Took: took})
	}
	r := reportOf(allDay, stall(2*second))
	if p := r.Scattered; len(r.Periods) != 1 || p == nil || p.Cause != CauseDisk || p.SlowRequests != 20 {
		t.Errorf("got the periods %+v and the scattered requests %+v", r.Periods, p)
	}
	if p := reportOf(allDay, stall(time.Minute)).Scattered; p != nil {
		t.Errorf("a few requests distract from a long stall: %+v", p)
	}
}

func TestEachMemberHasItsEvidence(t *testing.T) {
	t.Parallel()
	slow, waiting := every(uneven, get(steps{Raft: second, Index: second})), every(uneven, get(steps{Raft: 2 * second}))
	p := reportOf(slow, waiting).Periods[0]
	if *p.Shares != (Shares{Seconds: 80, Raft: 0.75, Local: 0.25}) || p.Members[0].CommitWaits != 20 || p.Members[1].Shares.Raft != 1 {
		t.Errorf("got %+v and %+v", p.Shares, p.Members)
	}
	isShared := func(members ...events) bool {
		return strings.Contains(reportOf(members...).Periods[0].Evidence, "shared storage")
	}
	if got := [...]bool{isShared(slow, slow), isShared(slow), isShared(slow, waiting), isShared(slow, slow, nil)}; got != [4]bool{true} {
		t.Errorf("shared storage is suggested for %v, want only the first", got)
	}
}

func TestTheLengthOfALogDoesNotChangeWhatIsSlow(t *testing.T) {
	t.Parallel()
	burst := etcdlog.Event{Kind: etcdlog.SlowApply, Took: 2 * second}
	const week = 7 * 24 * time.Hour
	log := at(0, 1, burst)
	for after := time.Duration(0); after < week; after += 15 * second {
		log = append(log, at(after, 1, etcdlog.Event{Kind: etcdlog.SlowApply, Took: 150 * millisecond})...)
	}
	if periods := reportOf(append(log, at(week, 1, burst)...)).Periods; len(periods) != 2 {
		t.Errorf("got %d periods, want the two bursts", len(periods))
	}
}

func TestTheReportOutlivesTheBufferOfTheReader(t *testing.T) {
	t.Parallel()
	log := line(0, "trace", `"duration":"2s","detail":"{range_begin:/a/; range_end:/b; }","steps":["'count revisions from in-memory index tree' (duration: 2s)"]`) +
		line(0, "request stats", `"time spent":"2s","remote":"10.0.0.7:1","response count":900000,"request content":"key:\"/a/\" range_end:\"/b\""`) +
		line(0, "request stats", `"time spent":"1s","response type":"/etcdserverpb.KV/Txn"`)
	a := NewAnalysis()
	reader := etcdlog.Reader{Visit: a.Member("m1")}
	if err := reader.Read(t.Context(), strings.NewReader(log+strings.Repeat("other\n", 50_000))); err != nil {
		t.Fatal(err)
	}
	r, _ := a.Report()
	got := []string{r.Periods[0].Range, r.Periods[0].Client, r.Ranges[0].Prefix, r.Ranges[1].Call, r.Clients[0].Address}
	if want := []string{"/a/", "10.0.0.7", "/a/", "Txn", "10.0.0.7"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
