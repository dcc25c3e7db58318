package live

import (
	"math"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
)

func twoMembers(at time.Time) verdict.Report {
	r := verdict.Report{Verdict: verdict.Healthy, Time: at, Cluster: cluster.Cluster{Leader: "m1"}}
	for i, name := range []string{"m1", "m2"} {
		r.Members = append(r.Members, cluster.Member{
			Name: name, ID: uint64(i + 1), Listed: true, Reachable: true, Status: &cluster.Status{Revision: 1, SizeBytes: 100, InUseBytes: int64(50 - i)},
		})
	}
	return r
}

func TestChangesBecomeEvents(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*verdict.Report){
		"":                 func(*verdict.Report) {},
		"m2 is the leader": func(r *verdict.Report) { r.Cluster.Leader = "m2" },
		"m2 was removed":   func(r *verdict.Report) { r.Members = r.Members[:1] },
		"m3 was added": func(r *verdict.Report) {
			r.Members = append(r.Members, cluster.Member{Name: "m3", ID: 3, Listed: true})
		},
		"the database file of m1 shrank":       func(r *verdict.Report) { r.Members[0].Status.SizeBytes = 60 },
		"the health of the cluster is unknown": func(r *verdict.Report) { r.Verdict, r.Members, r.Cluster = verdict.Unknown, nil, cluster.Cluster{} },
		"m2 stopped answering, the cluster is degraded": func(r *verdict.Report) {
			r.Verdict, r.Members[1].Reachable = verdict.Degraded, false
		},
	} {
		var m Monitor
		begin := time.Now()
		m.add(twoMembers(begin))
		next := twoMembers(begin.Add(time.Second))
		change(&next)
		var texts []string
		for _, e := range m.add(next).Events[1:] {
			texts = append(texts, e.Text)
			if named := regexp.MustCompile(`m\d`).FindString(e.Text); e.Member != named {
				t.Errorf("%q is about the member %q, want %q", e.Text, e.Member, named)
			}
		}
		if got := strings.Join(texts, ", "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTheCourseAndTheEventsAreLimited(t *testing.T) {
	t.Parallel()
	var m Monitor
	var last *Tick
	for i, begin := 0, time.Now(); i < 2*maxEvents; i++ {
		r := twoMembers(begin.Add(time.Duration(i) * window / 10))
		r.Cluster.Leader = r.Members[i%2].Name
		last = m.add(r)
	}
	if now := last.Course[len(last.Course)-1]; len(last.Course) != 11 || len(last.Events) != maxEvents || now.InUseBytes != 50 || !math.IsNaN(now.Reads) {
		t.Errorf("%d moments, %d events, the last moment is %+v", len(last.Course), len(last.Events), now)
	}
}
