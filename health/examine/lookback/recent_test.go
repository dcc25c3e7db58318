package lookback

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

type events = []etcdlog.Event

// everyMinute repeats events once a minute. The last round is a minute before noon.
func everyMinute(times int, round ...etcdlog.Event) (all events) {
	for i := times; i > 0; i-- {
		for _, e := range round {
			e.Time = noon.Add(-time.Duration(i) * time.Minute)
			all = append(all, e)
		}
	}
	return all
}

func TestRecent(t *testing.T) {
	t.Parallel()
	var (
		other    = etcdlog.Event{Kind: etcdlog.Other}
		start    = etcdlog.Event{Kind: etcdlog.Start}
		ready    = etcdlog.Event{Kind: etcdlog.Ready}
		stop     = etcdlog.Event{Kind: etcdlog.Stop}
		election = etcdlog.Event{Kind: etcdlog.Election}
		sync     = etcdlog.Event{Kind: etcdlog.SlowSync, Took: 1500 * time.Millisecond}
	)
	apply := func(r etcdlog.Request) etcdlog.Event {
		return etcdlog.Event{Kind: etcdlog.SlowApply, Took: 2 * time.Second, Request: r}
	}
	write := apply(etcdlog.Request{IsWrite: true})
	const (
		when    = " in the last 15 minutes, most recently 1 min ago"
		stalled = "warning m1: etcd has stalled 4 times" + when + ", for up to 2 s"
		crashed = when + ", after it had ended without a signal to stop"
		stopped = when + ", after a signal had stopped it soon after its start"
	)
	for name, tc := range map[string]struct {
		events      events
		podRestarts int
		want        string
	}{
		"three elections": {events: everyMinute(3, election), want: "info m1: an election has changed the leader 3 times" + when},
		"four elections":  {events: everyMinute(4, election), want: "warning m1: an election has changed the leader 4 times" + when},
		"transfers":       {events: everyMinute(9, etcdlog.Event{Kind: etcdlog.Transfer}, etcdlog.Event{Kind: etcdlog.Join})},

		"one stall has many messages": {events: everyMinute(4, sync, write, write), want: stalled},
		"small reads have waited":     {events: everyMinute(4, apply(etcdlog.Request{Bytes: 5})), want: stalled},
		"late heartbeats":             {events: everyMinute(4, etcdlog.Event{Kind: etcdlog.LateHeartbeat, Took: 2 * time.Second}), want: stalled},
		"short delays":                {events: everyMinute(9, etcdlog.Event{Kind: etcdlog.LateHeartbeat, Took: 999 * time.Millisecond})},
		"large reads":                 {events: everyMinute(9, apply(etcdlog.Request{IsRange: true, Bytes: 13 << 20}))},
		"reads without quorum":        {events: everyMinute(9, apply(etcdlog.Request{}))},
		"defragmentations":            {events: everyMinute(9, etcdlog.Event{Kind: etcdlog.Defrag, Took: time.Second}, write)},
		"catching up after a start":   {events: everyMinute(1, start, write, ready)},

		"the first start":          {events: everyMinute(1, other, start, ready)},
		"a rolling restart":        {events: slices.Concat(everyMinute(9, other), everyMinute(1, stop, start, ready)), podRestarts: 7},
		"starts that have failed":  {events: slices.Concat(everyMinute(9, other, start), everyMinute(1, ready))},
		"an operator who restarts": {events: everyMinute(9, start, ready, stop)},
		"a crash after a long run": {events: slices.Concat(everyMinute(9, other), everyMinute(1, start, ready)), want: "info m1: etcd has restarted once" + crashed},
		"crashes":                  {events: everyMinute(5, start, ready), want: "warning m1: etcd has restarted 4 times" + crashed},
		"the kubelet stops it":     {events: everyMinute(5, start, ready, stop), podRestarts: 4, want: "warning m1: etcd has restarted 4 times" + stopped},
		"the kubelet has kept only two runs": {
			events: everyMinute(2, start, ready, stop), podRestarts: 42,
			want: "info m1: etcd has restarted once" + stopped + "; the kubelet has restarted its pod 42 times in all",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := Recent{podRestarts: tc.podRestarts}
			for _, e := range tc.events {
				r.add(e)
			}
			wantProblems(t, r.Problems("m1", noon), tc.want)
		})
	}
}

func TestOnlyTheLast15MinutesAreRead(t *testing.T) {
	t.Parallel()
	text := ""
	for _, minutes := range []time.Duration{40, 30, 20, 16, 14} {
		text += fmt.Sprintf(`{"level":"warn","ts":%q,"msg":"slow fdatasync","took":"2s"}`+"\n", noon.Add(-minutes*time.Minute).Format(time.RFC3339))
	}
	root := fstest.MapFS{"etcd.log": {Data: []byte(text), ModTime: noon}}
	r := readRecent(t.Context(), machinetest.New(t, root), distro.Node{EtcdFlags: distro.Settings{"log-outputs": "/etcd.log"}}, noon)
	wantProblems(t, r.Problems("m1", noon), "info m1: etcd has stalled once in the last 15 minutes, most recently 14 min ago, for up to 2 s")
}

func TestTheEndOfAQuietRunIsRead(t *testing.T) {
	t.Parallel()
	log := func(age time.Duration, text string) *fstest.MapFile {
		at := noon.Add(-age)
		return &fstest.MapFile{ModTime: at, Data: fmt.Appendf(nil, `{"level":"info","ts":%q,"msg":%q}`, at.Format(time.RFC3339), text)}
	}
	const pod = "var/log/pods/kube-system_etcd-cp1_0a1b/etcd/"
	for last, want := range map[string]string{
		"closed etcd server":             "",
		"ready to serve client requests": "info m1: etcd has restarted once in the last 15 minutes, most recently 1 min ago, after it had ended without a signal to stop",
	} {
		root := fstest.MapFS{pod + "0.log": log(time.Hour, last), pod + "1.log": log(time.Minute, "starting an etcd server")}
		wantProblems(t, readRecent(t.Context(), machinetest.New(t, root), distro.Node{}, noon).Problems("m1", noon), want)
	}
}

func TestARebootIsNoCrash(t *testing.T) {
	t.Parallel()
	start, ready := etcdlog.Event{Kind: etcdlog.Start}, etcdlog.Event{Kind: etcdlog.Ready}
	const restarted = "info m1: etcd has restarted once in the last 15 minutes, most recently 1 min ago, "
	for uptime, want := range map[time.Duration]string{
		90 * time.Second:  restarted + "because its machine has booted without a shutdown",
		150 * time.Second: restarted + "after it had ended without a signal to stop",
	} {
		r := readRecent(t.Context(), machinetest.New(t, fstest.MapFS{"proc/stat": {Data: fmt.Appendf(nil, "btime %d\n", noon.Add(-uptime).Unix())}}), distro.Node{}, noon)
		for _, e := range everyMinute(2, start, ready) {
			r.add(e)
		}
		wantProblems(t, r.Problems("m1", noon), want)
	}
}

func TestTheReadHasTheTimeOfTheCheckAndASecond(t *testing.T) {
	t.Parallel()
	for check, want := range map[time.Duration]string{time.Second: "", 0: "reading /etcd.log has taken too long"} {
		synctest.Test(t, func(t *testing.T) {
			root := machinetest.New(t, fstest.MapFS{"etcd.log": {ModTime: noon}})
			result := start(t.Context(), func(ctx context.Context) Recent {
				time.Sleep(1500 * time.Millisecond) // a slow disk
				return readRecent(ctx, root, distro.Node{EtcdFlags: distro.Settings{"log-outputs": "/etcd.log"}}, noon)
			})
			time.Sleep(check)
			if got := result().Unread; got != want {
				t.Errorf("after a check of %v: got %q, want %q", check, got, want)
			}
		})
	}
}

func TestUnreadableMessagesAreReported(t *testing.T) {
	t.Parallel()
	root := machinetest.New(t, fstest.MapFS{"var/log/pods": {Mode: fs.ModeDir}})
	machinetest.Forbid(t, root, "/var/log/pods")
	if r := readRecent(t.Context(), root, distro.Node{}, noon); r.Unread != "only root can read /var/log/pods" {
		t.Errorf("got %q", r.Unread)
	}
}

func TestARestartByTheNodeCommandsIsPlanned(t *testing.T) {
	t.Parallel()
	for age, want := range map[time.Duration]int{time.Minute: 0, time.Hour: 1} {
		r := Recent{podRestarts: 1, restarts: restarts{earlyStops: []time.Time{noon.Add(-55 * time.Second)}}}
		r.forgetPlannedStops(fstest.MapFS{distro.StoppedManifests[1:]: {Mode: fs.ModeDir, ModTime: noon.Add(-age)}})
		if got := r.Problems("m1", noon); len(got) != want {
			t.Errorf("%s after node start: %v", age, got)
		}
	}
}

func TestClocksThatDifferAreANote(t *testing.T) {
	t.Parallel()
	const line = `{"level":"warn","ts":%q,"msg":"prober found high clock drift","remote-peer-id":"b","clock-drift":"7.2s"}` + "\n"
	note := func(count int, age time.Duration) []problem.Problem {
		var r Recent
		log := strings.Repeat(fmt.Sprintf(line, noon.Add(-age).Format(time.RFC3339)), count)
		if err := (&etcdlog.Reader{Visit: r.add}).Read(t.Context(), strings.NewReader(log)); err != nil {
			t.Fatal(err)
		}
		return r.Problems("m1", noon)
	}
	wantProblems(t, note(4, time.Second), "info m1: its clock is 7 s ahead of the clock of member b")
	wantProblems(t, note(2, time.Second), "")
	wantProblems(t, note(4, 5*time.Minute), "")
}
