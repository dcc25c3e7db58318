package slowlog

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
)

const (
	second      = time.Second
	millisecond = time.Millisecond
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// line returns a message of etcd at a time after noon.
func line(after time.Duration, text, fields string) string {
	return fmt.Sprintf(`{"level":"warn","ts":%q,"msg":%q,%s}`+"\n", noon.Add(after).Format(time.RFC3339Nano), text, fields)
}

// at returns an event that is repeated at a time after noon.
func at(after time.Duration, count int, e etcdlog.Event) []etcdlog.Event {
	e.Time = noon.Add(after)
	return slices.Repeat([]etcdlog.Event{e}, count)
}

func reportOf(members ...[]etcdlog.Event) Report {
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
	victims := func(after time.Duration) []etcdlog.Event {
		return at(after, 20, etcdlog.Event{Kind: etcdlog.SlowApply, Took: 900 * millisecond, Request: etcdlog.Request{Key: "/registry/leases/a"}})
	}
	list := etcdlog.Request{Key: "/registry/pods/shop/", IsRange: true, Keys: 7000, Bytes: 13 << 20, Client: "10.0.0.7"}
	reads := func(waiting time.Duration) []etcdlog.Event {
		return slices.Repeat(slices.Concat(
			at(0, 1, etcdlog.Event{Kind: etcdlog.SlowApply, Took: second, Request: list}),
			at(0, 1, etcdlog.Event{Kind: etcdlog.Trace, Took: second, Request: etcdlog.Request{Key: list.Key}, Steps: etcdlog.Steps{Raft: waiting, Values: second - waiting}}),
			at(0, 1, etcdlog.Event{Kind: etcdlog.SlowCall, Took: second, Request: list})), 10)
	}
	write := etcdlog.Event{Kind: etcdlog.SlowCall, Took: second, Request: etcdlog.Request{IsWrite: true, Key: "/app/jobs/1", Client: "10.0.0.8"}}
	sync := at(0, 1, etcdlog.Event{Kind: etcdlog.SlowSync, Took: 2 * second})
	stall := at(0, 2, etcdlog.Event{Kind: etcdlog.LateHeartbeat, Took: 1300 * millisecond})
	laterStall := func(after time.Duration) []etcdlog.Event { return at(after, 2, stall[0]) }
	election := at(0, 1, etcdlog.Event{Kind: etcdlog.Election, Term: 5})
	var gone []etcdlog.Event
	for after := -time.Hour; after <= 0; after += 5 * second {
		gone = append(gone, at(after, 1, etcdlog.Event{Kind: etcdlog.PeerSilent, Peer: "b"})...)
	}
	for name, tc := range map[string]struct {
		events [][]etcdlog.Event
		want   string
	}{
		"one slow request":                           {[][]etcdlog.Event{at(0, 1, etcdlog.Event{Kind: etcdlog.SlowApply, Took: 150 * millisecond})}, ""},
		"maintenance without victims":                {[][]etcdlog.Event{at(0, 1, etcdlog.Event{Kind: etcdlog.Defrag, Took: 3 * second})}, ""},
		"only victims":                               {[][]etcdlog.Event{victims(0)}, "unknown"},
		"large reads":                                {[][]etcdlog.Event{victims(0), reads(0)}, "large-reads /registry/pods/ 10.0.0.7"},
		"large reads that waited":                    {[][]etcdlog.Event{victims(0), reads(900 * millisecond)}, "disk"},
		"large reads during slow syncs":              {[][]etcdlog.Event{sync, reads(0)}, "disk"},
		"the queue drains":                           {[][]etcdlog.Event{sync, victims(15 * second)}, "disk"},
		"a sync explains no later time":              {[][]etcdlog.Event{sync, victims(40 * second)}, "disk, unknown"},
		"many writes":                                {[][]etcdlog.Event{at(0, 2000, write), at(0, 2, etcdlog.Event{Kind: etcdlog.Backlog, Took: second})}, "many-writes /app/jobs/ 10.0.0.8"},
		"writes that waited":                         {[][]etcdlog.Event{at(0, 100, write)}, "unknown"},
		"a stall":                                    {[][]etcdlog.Event{stall}, "processor"},
		"a frozen leader across two slots":           {[][]etcdlog.Event{slices.Concat(election, at(4*second, 1, etcdlog.Event{Kind: etcdlog.PeerSilent})), at(12*second, 2, etcdlog.Event{Kind: etcdlog.LateHeartbeat, Took: 13 * second})}, "processor"},
		"a stall in a sync":                          {[][]etcdlog.Event{stall, sync}, "disk"},
		"two of three stalls in a sync":              {[][]etcdlog.Event{slices.Concat(sync, stall, at(3*second, 1, sync[0]), laterStall(3*second), laterStall(6*second))}, "processor"},
		"a stall after a sync during which etcd ran": {[][]etcdlog.Event{slices.Concat(at(-second, 1, etcdlog.Event{}), sync, stall, laterStall(3*second))}, "disk"},
		"one of three stalls in a sync":              {[][]etcdlog.Event{slices.Concat(sync, stall, laterStall(3*second), laterStall(6*second))}, "processor"},
		"a short stall":                              {[][]etcdlog.Event{at(0, 4, etcdlog.Event{Kind: etcdlog.LateHeartbeat, Took: 400 * millisecond})}, "disk"},
		"slow steps":                                 {[][]etcdlog.Event{victims(0), at(0, 3, etcdlog.Event{Kind: etcdlog.Trace, Steps: etcdlog.Steps{Computing: 90 * millisecond}})}, "processor"},
		"a long defragmentation":                     {[][]etcdlog.Event{sync, at(50*second, 1, etcdlog.Event{Kind: etcdlog.Defrag, Took: time.Minute})}, "defragmentation"},
		"a short defragmentation":                    {[][]etcdlog.Event{sync, at(0, 1, etcdlog.Event{Kind: etcdlog.Defrag, Took: 20 * millisecond})}, "disk"},
		"a snapshot":                                 {[][]etcdlog.Event{victims(0), at(20*second, 1, etcdlog.Event{Kind: etcdlog.Snapshot, Took: time.Minute})}, "snapshot"},
		"a timeout after an election":                {[][]etcdlog.Event{election, at(4*second, 1, etcdlog.Event{Kind: etcdlog.PeerSilent})}, "network"},
		"a member that is cut off":                   {[][]etcdlog.Event{at(0, 1, etcdlog.Event{Kind: etcdlog.Isolated})}, "network"},
		"the others are down":                        {[][]etcdlog.Event{at(0, 1, etcdlog.Event{Kind: etcdlog.Isolated}), at(0, 1, etcdlog.Event{Kind: etcdlog.PeerDown})}, "restart"},
		"a peer that is long gone":                   {[][]etcdlog.Event{gone, victims(0)}, "unknown"},
		"the leader has ended":                       {[][]etcdlog.Event{election, at(0, 1, etcdlog.Event{Kind: etcdlog.PeerDown})}, "restart"},
		"an election after a short defragmentation":  {[][]etcdlog.Event{election, at(0, 1, etcdlog.Event{Kind: etcdlog.Defrag, Took: 7 * millisecond})}, "unknown"},
		"a restart after large reads":                {[][]etcdlog.Event{slices.Concat(reads(0), at(5*second, 1, etcdlog.Event{Kind: etcdlog.Stop}))}, "large-reads /registry/pods/ 10.0.0.7"},
		"a planned restart explains no earlier time": {[][]etcdlog.Event{slices.Concat(stall, at(15*second, 1, etcdlog.Event{Kind: etcdlog.Stop}), at(16*second, 1, etcdlog.Event{Kind: etcdlog.Start}))}, "processor"},
		"the leader is back at once":                 {[][]etcdlog.Event{election, at(0, 1, etcdlog.Event{Kind: etcdlog.PeerClosed})}, "restart"},
		"a transfer that one has seen":               {[][]etcdlog.Event{election, at(0, 1, etcdlog.Event{Kind: etcdlog.Transfer, Term: 5}), election}, ""},
	} {
		var got []string
		for _, p := range reportOf(tc.events...).Periods {
			got = append(got, strings.TrimSpace(fmt.Sprint(p.Cause, " ", p.Range, " ", p.Client)))
		}
		if strings.Join(got, ", ") != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
	if got := reportOf(stall).Periods[0].Alternative; got != CauseDisk {
		t.Errorf("late heartbeats alone have the alternative %q, want the disk", got)
	}
	planned := slices.Concat(at(0, 1, etcdlog.Event{Kind: etcdlog.Stop}), at(second, 1, etcdlog.Event{Kind: etcdlog.Start}))
	killed := slices.Concat(election, at(2*second, 1, etcdlog.Event{Kind: etcdlog.Start}))
	if got := reportOf(planned, killed).Periods[0].Evidence; !strings.Contains(got, "without a signal to stop (m2)") {
		t.Errorf("a planned restart hides a crash: %s", got)
	}
	if got := reportOf(election, election, election).Totals.Elections; got != 1 {
		t.Errorf("one election on three members counts as %d", got)
	}
}

func TestASilentSyncMayBeAPause(t *testing.T) {
	t.Parallel()
	sync := at(0, 1, etcdlog.Event{Kind: etcdlog.SlowSync, Took: 2 * second})
	const doubt = "a paused process"
	if got := reportOf(sync).Periods[0].Evidence; !strings.Contains(got, doubt) {
		t.Errorf("the log cannot show the cause, but the evidence is %q", got)
	}
	awake := slices.Concat(at(-second, 1, etcdlog.Event{}), sync)
	if got := reportOf(awake).Periods[0].Evidence; strings.Contains(got, doubt) {
		t.Errorf("etcd has run during the sync, but the evidence is %q", got)
	}
}

func TestPrefixes(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		"/registry/pods/shop/web":               "/registry/pods/",
		"/registry/example.com/widgets/shop/a":  "/registry/example.com/widgets/",
		"/registry/health":                      "/registry/health",
		"/app/job1":                             "/app/",
		"app/jobs/1/2":                          "app/jobs/",
		"compact_rev_key":                       "compact_rev_key",
		"/openshift.io/oauth/accesstokens/T0K3": "/openshift.io/oauth/",
		"":                                      "",
	} {
		if got := prefixOf(etcdlog.Request{Key: key}); got != want {
			t.Errorf("%q: got %q, want %q", key, got, want)
		}
	}
	for key, want := range map[string]string{"\x00": allKeys, "/registry/pods": "/registry/pods", "/oauthaccesstokens/T0K3": "/oauthaccesstokens/<4 bytes>"} {
		if got := prefixOf(etcdlog.Request{Key: key, IsRange: true}); got != want {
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
		visit(etcdlog.Event{Kind: etcdlog.SlowCall, Time: noon.Add(time.Duration(i) * shortestSlot), Took: second, Request: etcdlog.Request{Key: key, Client: key}})
	}
	if len(a.slots.byNumber) > maxSlots || max(len(a.ranges.entries), len(a.clients.entries)) > maxRanked {
		t.Errorf("%d slots, %d ranges, %d clients", len(a.slots.byNumber), len(a.ranges.entries), len(a.clients.entries))
	}
	r, _ := a.Report()
	if r.Totals.SlowRequests != count || !r.Partial {
		t.Errorf("%d requests, partial: %t", r.Totals.SlowRequests, r.Partial)
	}
	if want := (Range{Prefix: "/heavy/", Count: count / 10, Seconds: count / 10}); r.Ranges[0] != want {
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
		r := etcdlog.Reader{Visit: a.Member("m1")}
		if err := r.Read(b.Context(), bytes.NewReader(log.Bytes())); err != nil {
			b.Fatal(err)
		}
		a.Report()
	}
}

func FuzzRead(f *testing.F) {
	f.Add(`[{"log":"2026-03-01T13:00:00.000+0100\twarn\ta.go:9\tslow fdatasync\t{\"took\": \"2s\"}"},{"line":{}}]`)
	f.Add(line(0, "trace", `"detail":"{range_begin:/a; range_end:; }","steps":["'assemble the response' (duration: 1s)"]`))
	f.Add(line(0, "slow fdatasync", `"took":"23h"`) + `{"level":"warn","ts":"0001-01-01T00:00:01Z","msg":"slow fdatasync"}`)
	f.Fuzz(func(t *testing.T, log string) {
		a := NewAnalysis()
		r := etcdlog.Reader{Visit: a.Member("m1")}
		_ = r.Read(t.Context(), strings.NewReader(log)) // it may look like gzip
		if report, ok := a.Report(); ok && len(report.Timeline) > 50 {
			t.Errorf("the time line has %d steps", len(report.Timeline))
		}
	})
}
