package slowlog

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	second      = time.Second
	millisecond = time.Millisecond
)

// at returns an event that is repeated at a time after noon.
func at(after time.Duration, count int, e Event) []Event {
	e.Time = noon.Add(after)
	return slices.Repeat([]Event{e}, count)
}

func reportOf(members ...[]Event) Report {
	a := NewAnalysis()
	for i, events := range members {
		visit := a.Member(fmt.Sprintf("m%d", i+1))
		for _, e := range events {
			visit(e)
		}
	}
	report, _ := a.Report()
	return report
}

func TestCauses(t *testing.T) {
	t.Parallel()
	victims := func(after time.Duration) []Event {
		return at(after, 20, Event{Kind: SlowApply, Took: 900 * millisecond, Request: Request{Key: "/registry/leases/a"}})
	}
	list := Request{Key: "/registry/pods/shop/", IsRange: true, Keys: 7000, Bytes: 13 << 20, Client: "10.0.0.7"}
	reads := func(waiting time.Duration) []Event {
		return slices.Repeat(slices.Concat(
			at(0, 1, Event{Kind: SlowApply, Took: second, Request: list}),
			at(0, 1, Event{Kind: Trace, Took: second, Request: Request{Key: list.Key}, Steps: Steps{Waiting: waiting}}),
			at(0, 1, Event{Kind: SlowCall, Took: second, Request: list})), 10)
	}
	write := Event{Kind: SlowCall, Took: second, Request: Request{IsWrite: true, Key: "/app/jobs/1", Client: "10.0.0.8"}}
	sync := at(0, 1, Event{Kind: SlowSync, Took: 2 * second})
	stall := at(0, 2, Event{Kind: LateHeartbeat, Took: 1300 * millisecond})
	laterStall := func(after time.Duration) []Event { return at(after, 2, stall[0]) }
	election := at(0, 1, Event{Kind: Election, Term: 5})
	var gone []Event
	for after := -time.Hour; after <= 0; after += 5 * second {
		gone = append(gone, at(after, 1, Event{Kind: PeerSilent, Peer: "b"})...)
	}
	for name, tc := range map[string]struct {
		events [][]Event
		want   string
	}{
		"one slow request":                           {[][]Event{at(0, 1, Event{Kind: SlowApply, Took: 150 * millisecond})}, ""},
		"maintenance without victims":                {[][]Event{at(0, 1, Event{Kind: Defrag, Took: 3 * second})}, ""},
		"only victims":                               {[][]Event{victims(0)}, "unknown"},
		"large reads":                                {[][]Event{victims(0), reads(0)}, "large-reads /registry/pods/ 10.0.0.7"},
		"large reads that waited":                    {[][]Event{victims(0), reads(900 * millisecond)}, "unknown"},
		"large reads during slow syncs":              {[][]Event{sync, reads(0)}, "disk"},
		"the queue drains":                           {[][]Event{sync, victims(15 * second)}, "disk"},
		"a sync explains no later time":              {[][]Event{sync, victims(40 * second)}, "disk, unknown"},
		"many writes":                                {[][]Event{at(0, 2000, write)}, "many-writes /app/jobs/ 10.0.0.8"},
		"writes that waited":                         {[][]Event{at(0, 100, write)}, "unknown"},
		"a stall":                                    {[][]Event{stall}, "processor"},
		"a stall in a sync":                          {[][]Event{stall, sync}, "disk"},
		"two of three stalls in a sync":              {[][]Event{slices.Concat(sync, stall, at(3*second, 1, sync[0]), laterStall(3*second), laterStall(6*second))}, "processor"},
		"a stall after a sync during which etcd ran": {[][]Event{slices.Concat(at(-second, 1, Event{}), sync, stall, laterStall(3*second))}, "disk"},
		"one of three stalls in a sync":              {[][]Event{slices.Concat(sync, stall, laterStall(3*second), laterStall(6*second))}, "processor"},
		"a short stall":                              {[][]Event{at(0, 4, Event{Kind: LateHeartbeat, Took: 400 * millisecond})}, "unknown"},
		"slow steps":                                 {[][]Event{victims(0), at(0, 3, Event{Kind: Trace, Steps: Steps{Computing: 90 * millisecond}})}, "processor"},
		"a long defragmentation":                     {[][]Event{sync, at(50*second, 1, Event{Kind: Defrag, Took: time.Minute})}, "defragmentation"},
		"a short defragmentation":                    {[][]Event{sync, at(0, 1, Event{Kind: Defrag, Took: 20 * millisecond})}, "disk"},
		"a snapshot":                                 {[][]Event{victims(0), at(20*second, 1, Event{Kind: Snapshot, Took: time.Minute})}, "snapshot"},
		"a timeout after an election":                {[][]Event{election, at(4*second, 1, Event{Kind: PeerSilent})}, "network"},
		"a member that is cut off":                   {[][]Event{at(0, 1, Event{Kind: Isolated})}, "network"},
		"the others are down":                        {[][]Event{at(0, 1, Event{Kind: Isolated}), at(0, 1, Event{Kind: PeerDown})}, "restart"},
		"a peer that is long gone":                   {[][]Event{gone, victims(0)}, "unknown"},
		"the leader has ended":                       {[][]Event{election, at(0, 1, Event{Kind: PeerDown})}, "restart"},
		"an election after a short defragmentation":  {[][]Event{election, at(0, 1, Event{Kind: Defrag, Took: 7 * millisecond})}, "unknown"},
		"a restart after large reads":                {[][]Event{slices.Concat(reads(0), at(5*second, 1, Event{Kind: Stop}))}, "large-reads /registry/pods/ 10.0.0.7"},
		"a planned restart explains no earlier time": {[][]Event{slices.Concat(stall, at(15*second, 1, Event{Kind: Stop}), at(16*second, 1, Event{Kind: Start}))}, "processor"},
		"the leader is back at once":                 {[][]Event{election, at(0, 1, Event{Kind: PeerClosed})}, "restart"},
		"a transfer that one has seen":               {[][]Event{election, at(0, 1, Event{Kind: Transfer, Term: 5}), election}, ""},
	} {
		var got []string
		for _, p := range reportOf(tc.events...).Periods {
			got = append(got, strings.TrimSpace(fmt.Sprint(p.Cause, " ", p.Range, " ", p.Client)))
		}
		if strings.Join(got, ", ") != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
	planned := slices.Concat(at(0, 1, Event{Kind: Stop}), at(second, 1, Event{Kind: Start}))
	killed := slices.Concat(election, at(2*second, 1, Event{Kind: Start}))
	if got := reportOf(planned, killed).Periods[0].Evidence; !strings.Contains(got, "without a signal to stop (m2)") {
		t.Errorf("a planned restart hides a crash: %s", got)
	}
	if got := reportOf(election, election, election).Totals.Elections; got != 1 {
		t.Errorf("one election on three members counts as %d", got)
	}
}

func TestASilentSyncMayBeAPause(t *testing.T) {
	t.Parallel()
	sync := at(0, 1, Event{Kind: SlowSync, Took: 2 * second})
	const doubt = "a paused process"
	if got := reportOf(sync).Periods[0].Evidence; !strings.Contains(got, doubt) {
		t.Errorf("the log cannot show the cause, but the evidence is %q", got)
	}
	awake := slices.Concat(at(-second, 1, Event{}), sync)
	if got := reportOf(awake).Periods[0].Evidence; strings.Contains(got, doubt) {
		t.Errorf("etcd has run during the sync, but the evidence is %q", got)
	}
}

func TestPrefixes(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		"/registry/pods/shop/web":               "/registry/pods/",
		"/registry/example.com/widgets/shop/a":  "/registry/example.com/widgets/",
		"/app/job1":                             "/app/",
		"app/jobs/1/2":                          "app/jobs/",
		"compact_rev_key":                       "compact_rev_key",
		"/openshift.io/oauth/accesstokens/T0K3": "/openshift.io/oauth/",
		"":                                      "",
	} {
		if got := prefixOf(Request{Key: key}); got != want {
			t.Errorf("%q: got %q, want %q", key, got, want)
		}
	}
	for key, want := range map[string]string{"\x00": allKeys, "/registry/pods": "/registry/pods", "/oauthaccesstokens/T0K3": "/oauthaccesstokens/<4 bytes>"} {
		if got := prefixOf(Request{Key: key, IsRange: true}); got != want {
			t.Errorf("range %q: got %q, want %q", key, got, want)
		}
	}
}

func TestALongLogWithManyKeysKeepsItsSumsAndItsCulprit(t *testing.T) {
	t.Parallel()
	const count = 3 * maxSlots
	a := NewAnalysis()
	visit := a.Member("m1")
	for i := range count {
		key := fmt.Sprintf("key%d", i)
		if i%10 == 0 {
			key = "/heavy/"
		}
		visit(Event{Kind: SlowCall, Time: noon.Add(time.Duration(i) * shortestSlot), Took: second, Request: Request{Key: key, Client: key}})
	}
	if len(a.slots.byNumber) > maxSlots || max(len(a.ranges.entries), len(a.clients.entries)) > maxRanked {
		t.Errorf("%d slots, %d ranges, %d clients", len(a.slots.byNumber), len(a.ranges.entries), len(a.clients.entries))
	}
	r, _ := a.Report()
	if r.Totals.SlowRequests != count || !r.Partial {
		t.Errorf("%d requests, partial: %t", r.Totals.SlowRequests, r.Partial)
	}
	if want := (Range{Prefix: "/heavy/", Load: Load{Count: count / 10, Seconds: count / 10}}); r.Ranges[0] != want {
		t.Errorf("got %+v, want %+v", r.Ranges[0], want)
	}
}

// BenchmarkAnalysis reads a log that has only slow requests, each with another key.
func BenchmarkAnalysis(b *testing.B) {
	var log bytes.Buffer
	for i := range 50_000 {
		after := time.Duration(i) * second
		key := fmt.Sprintf("/registry/pods/shop/web-%d", i)
		log.WriteString(line(after, "apply request took too long", fmt.Sprintf(`"caller":"txn/util.go:93","took":"412.333123ms","expected-duration":"100ms",`+
			`"prefix":"read-only range ","request":"key:\"%s\" ","response":"range_response_count:1 size:4321"`, key)))
		log.WriteString(line(after, "trace[1062307556] range", fmt.Sprintf(`"caller":"traceutil/trace.go:171","detail":"{range_begin:%s; range_end:; response_count:1; `+
			`response_revision:1638423; }","duration":"412.369698ms","start":"2026-03-01T12:00:00.780123Z","end":"2026-03-01T12:00:00.925123Z",`+
			`"steps":["trace[1062307556] 'agreement among raft nodes before linearized reading'  (duration: 411.463486ms)"],"step_count":1`, key)))
		log.WriteString(line(after, "request stats", fmt.Sprintf(`"caller":"v3rpc/interceptor.go:203","start time":"2026-03-01T12:00:00.423697Z","time spent":"413.020976ms",`+
			`"remote":"10.0.0.7:42258","response type":"/etcdserverpb.KV/Range","request count":0,"request size":38,"response count":1,"response size":4321,`+
			`"request content":"key:\"%s\" "`, key)))
	}
	b.SetBytes(int64(log.Len()))
	for b.Loop() {
		a := NewAnalysis()
		r := Reader{Visit: a.Member("m1")}
		if err := r.Read(b.Context(), bytes.NewReader(log.Bytes())); err != nil {
			b.Fatal(err)
		}
		a.Report()
	}
}
