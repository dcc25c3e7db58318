package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// The clusters of these tests. This node is cp1.
const (
	oldCluster = 0xa
	newCluster = 0xb
	anyCluster = 0xc
)

// cp returns the member of a node. Its ID is its number.
func cp(n int) Peer {
	return Peer{ID: uint64(n), Name: fmt.Sprint("cp", n), PeerURLs: []string{fmt.Sprintf("https://10.0.0.%d:2380", n)}}
}

// renamed returns a member with an unknown name at the address of a node.
func renamed(n int) Peer {
	return Peer{ID: 99, Name: "shop", PeerURLs: cp(n).PeerURLs}
}

func firstNode(force bool) *Machine {
	return &Machine{
		Force:      force,
		MemberName: "cp1", PeerURLs: cp(1).PeerURLs, DataDir: "/var/lib/etcd",
		Etcd: distro.Service{Manager: distro.Kubelet}, Advice: distro.Advice{Stop: "etcdkit node stop"},
	}
}

// knowing returns the peers of a node that has been in the old cluster with cp2 and cp3.
func knowing(m *Machine, current ...Peer) peerports.Known {
	return m.files().SortPeers(current, slices.Concat(current, []Peer{cp(2), cp(3)}), []uint64{oldCluster})
}

func says(n int, clusterID uint64, members ...Peer) answer {
	return answer{Peer: cp(n), State: peerports.Runs, Cluster: clusterID, Members: members}
}

// scanOf returns what a node finds if some of its peers give these answers. It leaves out the others.
func scanOf(t *testing.T, k peerports.Known, answers ...answer) (s peerports.Scan) {
	for _, a := range answers {
		ports := peerports.Ports{Timeout: time.Hour, AskPeer: func(context.Context, string) (etcd.Roster, error) { return a.Roster, a.Err }}
		one := k
		one.Peers = slices.DeleteFunc(slices.Clone(k.Peers), func(known answer) bool { return !known.IsAt(a.PeerURLs) })
		s = append(s, ports.AskKnown(t.Context(), one)...)
	}
	return s
}

// lookAt returns an answer as the scan of a node has it, with a port.
func lookAt(t *testing.T, k peerports.Known, l look) look {
	return look{scanOf(t, k, l.answer)[0], l.port}
}

func dataOf(clusterID, member uint64) peerports.Data {
	return peerports.Data{Cluster: clusterID, Member: member}
}

// A verdict is the text that a guard must give. An empty field means that there is none.
type verdict struct{ refusal, warning, note string }

func (want verdict) check(t *testing.T, p *Plan, err error) {
	t.Helper()
	refusal := ""
	if err != nil {
		refusal = err.Error() + "\n" + hint.Of(err)
		if !errors.Is(err, ErrRefused) || hint.Of(err) == "" {
			t.Errorf("want a refusal with a next step, got %q", refusal)
		}
	}
	for _, text := range []struct{ got, want string }{{refusal, want.refusal}, {strings.Join(p.Warnings, "\n"), want.warning}, {strings.Join(p.Notes, "\n"), want.note}} {
		if !strings.Contains(text.got, text.want) || (text.want == "" && text.got != "") {
			t.Errorf("got %q, want %q", text.got, text.want)
		}
	}
}

func TestTheGuardOfAStart(t *testing.T) {
	t.Parallel()
	both := []Peer{cp(2), cp(3)}
	for name, tc := range map[string]struct {
		current []Peer // none after a restore on this node
		force   bool
		answer  answer
		want    verdict
	}{
		"its own cluster":                  {current: both, answer: says(2, newCluster, cp(1), cp(2), cp(3))},
		"a stopped member":                 {current: both, answer: answer{Peer: cp(2), Err: syscall.ECONNREFUSED}},
		"a member that cannot be asked":    {current: both, answer: answer{Peer: cp(2), Err: os.ErrDeadlineExceeded}, want: verdict{warning: "cp2 was not checked"}},
		"a member was restored":            {current: both, answer: says(2, anyCluster, cp(2)), want: verdict{refusal: "cp2 answers for cluster"}},
		"a member was restored, forced":    {current: both, force: true, answer: says(2, anyCluster, cp(2)), want: verdict{refusal: "on cp2, stop the node"}},
		"this member was removed":          {current: both, answer: says(2, newCluster, cp(2), cp(3)), want: verdict{refusal: "does not know this member"}},
		"this member was removed, forced":  {current: both, force: true, answer: says(2, newCluster, cp(2), cp(3))},
		"the old cluster runs again":       {answer: says(2, oldCluster, cp(1), cp(2), cp(3)), want: verdict{refusal: "cp2 answers for cluster"}},
		"a former peer with a known name":  {answer: says(2, anyCluster, cp(2)), want: verdict{refusal: "cp2 answers for cluster"}},
		"a former peer with a known ID":    {answer: says(2, oldCluster, renamed(2)), want: verdict{refusal: "cp2 answers for cluster"}},
		"a former peer lists this node":    {answer: says(2, anyCluster, renamed(2), renamed(1)), want: verdict{refusal: "cp2 answers for cluster"}},
		"a former peer, forced":            {force: true, answer: says(2, anyCluster, cp(2)), want: verdict{warning: "there will be two clusters"}},
		"a reused address of a former one": {answer: says(2, anyCluster, renamed(2)), want: verdict{warning: "may have been reused"}},
		"a reused address of a member":     {current: both, answer: says(2, anyCluster, renamed(2)), want: verdict{warning: "may have been reused"}},
		"a silent former peer":             {answer: answer{Peer: cp(2), Err: syscall.ECONNREFUSED}, want: verdict{note: "must stay stopped on cp2"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := firstNode(tc.force)
			p := &Plan{Job: &Job{Procedure: Start}}
			tc.want.check(t, p, m.guardStart(p, dataOf(newCluster, 1), scanOf(t, knowing(m, tc.current...), tc.answer)))
		})
	}
}

func TestAStartSaysNothingOfAPeerThatHasLeft(t *testing.T) {
	t.Parallel()
	m, p, own := firstNode(false), &Plan{Job: &Job{Procedure: Restart}}, dataOf(oldCluster, 1)
	own.Members = []Peer{cp(1), cp(2)}
	verdict{}.check(t, p, m.guardStart(p, own, scanOf(t, knowing(m, cp(2)), answer{Peer: cp(3), Err: syscall.ECONNREFUSED})))
}

func TestTheGuardOfANewCluster(t *testing.T) {
	t.Parallel()
	member := []Peer{cp(2)}
	without := func(state portState) look {
		return look{answer{Peer: cp(2), Err: syscall.ECONNREFUSED}, port{program: "an API server", state: state}}
	}
	for name, tc := range map[string]struct {
		current []Peer
		force   bool
		lost    []string
		seen    look
		want    verdict
	}{
		"a stopped member":           {current: member, seen: without(closed), want: verdict{note: "must stay stopped on cp2"}},
		"a silent member":            {current: member, seen: without(silent), want: verdict{refusal: "--lost cp2"}},
		"a lost member":              {current: member, lost: []string{"cp2"}, seen: without(silent)},
		"an API server":              {current: member, seen: without(listening), want: verdict{refusal: "an API server answers on cp2"}},
		"a lost member that runs":    {current: member, force: true, lost: []string{"cp2"}, seen: look{answer: says(2, oldCluster, cp(2))}, want: verdict{refusal: "on cp2, stop"}},
		"another restore":            {current: member, seen: look{answer: says(2, anyCluster, cp(2))}, want: verdict{refusal: "etcd answers on cp2"}},
		"a colleague has restored":   {current: member, seen: look{answer: says(2, anyCluster, cp(2))}, want: verdict{refusal: "node rejoin\notherwise, on cp2"}},
		"a node that has joined":     {current: member, seen: look{answer: says(2, newCluster, cp(1), cp(2))}},
		"a reused address":           {current: member, seen: look{answer: says(2, anyCluster, renamed(2))}, want: verdict{warning: "may have been reused"}},
		"a former peer runs":         {seen: look{answer: says(2, oldCluster, cp(2), cp(3))}, want: verdict{refusal: "etcd answers on cp2"}},
		"a former peer runs, forced": {force: true, seen: look{answer: says(2, oldCluster, cp(2), cp(3))}, want: verdict{warning: "two clusters"}},
		"a lost former peer":         {lost: []string{"cp2"}, seen: without(closed)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := firstNode(tc.force)
			p := &Plan{Job: &Job{Procedure: Restore, ClusterID: newCluster, Lost: tc.lost}}
			k := knowing(m, tc.current...)
			tc.want.check(t, p, m.guardNewCluster(p, k.Past, []look{lookAt(t, k, tc.seen)}))
		})
	}
}

func TestTheOldAddressOfAMovedPeerIsNoDeadEnd(t *testing.T) {
	t.Parallel()
	m, old, moved := firstNode(false), cp(2), cp(7)
	moved.Name = old.Name
	at := func(peer Peer, state portState) look {
		return look{answer{Peer: peer, Err: syscall.ECONNREFUSED}, port{program: "etcd", state: state}}
	}
	for _, tc := range []struct {
		lost  []string
		state portState
		want  verdict
	}{
		{nil, closed, verdict{refusal: "if it has left " + old.Host(), note: "must stay stopped on cp2"}},
		{[]string{old.Name}, closed, verdict{}},
		{[]string{old.Name}, listening, verdict{refusal: "etcd answers on cp2"}},
	} {
		p := &Plan{Job: &Job{Procedure: Restore, ClusterID: newCluster, Lost: tc.lost}}
		tc.want.check(t, p, m.guardNewCluster(p, knowing(m, old, moved).Past, []look{at(old, silent), at(moved, tc.state)}))
	}
}

func TestTheClusterThatARejoinSelects(t *testing.T) {
	t.Parallel()
	restored, old := says(2, newCluster, cp(2)), says(3, oldCluster, cp(1), cp(2), cp(3))
	for name, tc := range map[string]struct {
		current  []Peer
		force    bool
		answered peerports.Scan
		want     verdict
	}{
		"only a former peer":              {answered: peerports.Scan{old}},
		"a member and a former peer":      {current: []Peer{cp(2)}, answered: peerports.Scan{restored, old}, want: verdict{refusal: "two clusters"}},
		"the same, forced":                {current: []Peer{cp(2)}, force: true, answered: peerports.Scan{restored, old}, want: verdict{warning: "former peer cp3"}},
		"two former peers, forced":        {force: true, answered: peerports.Scan{restored, old}, want: verdict{refusal: "two clusters"}},
		"a reused address comes first":    {current: []Peer{cp(2), cp(3)}, answered: peerports.Scan{says(2, anyCluster, renamed(2)), old}, want: verdict{warning: "reused"}},
		"a member that has started again": {current: []Peer{cp(2), cp(3)}, answered: peerports.Scan{says(2, oldCluster, cp(2)), old}, want: verdict{refusal: "two clusters"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := &joining{Machine: firstNode(tc.force), plan: &Plan{Job: &Job{Procedure: Rejoin}}}
			counted := j.thatCount(scanOf(t, knowing(j.Machine, tc.current...), tc.answered...))
			if len(counted) == 0 {
				t.Fatal("no cluster is left")
			}
			tc.want.check(t, j.plan, j.refuseTwoClusters(counted))
		})
	}
}

func TestARejoinDoesNotUndoARestoreUnasked(t *testing.T) {
	t.Parallel()
	serving, stopped := says(1, newCluster, cp(1)), answer{Err: syscall.ECONNREFUSED}
	for name, tc := range map[string]struct {
		own    answer
		wanted uint64
		force  bool
		want   verdict
	}{
		"the old cluster is back":          {own: serving, wanted: oldCluster, want: verdict{refusal: "on cp2, stop the node"}},
		"the same, forced":                 {own: serving, wanted: oldCluster, force: true, want: verdict{warning: "undoes that restore"}},
		"the restored etcd was stopped":    {own: stopped, wanted: oldCluster},
		"a restore on another node":        {own: serving, wanted: anyCluster},
		"a second rejoin of a live member": {own: says(1, oldCluster, cp(1), cp(2)), wanted: oldCluster},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := &joining{Machine: firstNode(tc.force), plan: &Plan{Job: &Job{Procedure: Rejoin}}}
			tc.want.check(t, j.plan, j.guardRestore(tc.own, []uint64{oldCluster}, peerports.Scan{says(2, tc.wanted, cp(2))}))
		})
	}
}

// factsOf returns a cluster with one member for each letter, of which the first is on this node: a voter that is
// alive (a), dead (d) or cut off (c), or a learner (l).
func factsOf(members, version string) (facts cluster.Facts) {
	for i, kind := range members {
		url := fmt.Sprintf("https://10.0.0.%d:2379", i+1)
		m := cluster.Member{ID: uint64(i + 1), Name: cp(i + 1).Name, Listed: true, Learner: kind == 'l', Endpoint: url, ClientURLs: []string{url}, Error: "no answer"}
		if kind == 'a' || kind == 'c' {
			m.Reachable = true
			m.Status = &cluster.Status{Version: version}
		}
		if kind == 'a' {
			m.Status.LeaderID = 2
			m.Reads = &cluster.Reads{Count: 1}
		}
		facts.Members = append(facts.Members, m)
	}
	return facts
}

func TestTheGuardOfARejoin(t *testing.T) {
	t.Parallel()
	const noQuorum = "no quorum without this node"
	for name, tc := range map[string]struct {
		members, version string
		force, tunnel    bool
		want             verdict
	}{
		"three":                          {members: "aaa"},
		"this one is dead":               {members: "daa"},
		"this one is a learner":          {members: "la"},
		"another one is dead":            {members: "aad", want: verdict{refusal: "this node is cp1"}},
		"another one is dead, forced":    {members: "aad", force: true, want: verdict{refusal: noQuorum}},
		"another one answers, cut off":   {members: "aac", force: true, want: verdict{refusal: noQuorum}},
		"a learner has no vote":          {members: "aal", want: verdict{refusal: noQuorum}},
		"two":                            {members: "aa", want: verdict{refusal: "remove this member while both run"}},
		"five with two dead":             {members: "aaadd", force: true, want: verdict{refusal: noQuorum}},
		"five with one dead":             {members: "aaaad", version: "3.7.0"},
		"the same with an old etcd":      {members: "aaaad", version: "3.5.21", want: verdict{refusal: "no new member while cp5"}},
		"the same, forced":               {members: "aaaad", version: "3.5.21", force: true, want: verdict{warning: "no new member while cp5"}},
		"a tunnel hides a voter":         {members: "aad", tunnel: true, want: verdict{refusal: "cannot see enough voters"}},
		"a tunnel hides a voter, forced": {members: "aad", tunnel: true, force: true, want: verdict{warning: "was not checked"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			facts := factsOf(tc.members, tc.version)
			if tc.tunnel {
				facts.Members[1].Endpoint = "https://127.0.0.1:12379"
			}
			j := &joining{Machine: firstNode(tc.force), job: &Job{OldMemberID: 1}, plan: &Plan{Job: &Job{Procedure: Rejoin}}}
			tc.want.check(t, j.plan, j.guardReplacement(facts))
		})
	}
}

func TestOnlyAJobThatFindsItsNodeUnchangedGoesOn(t *testing.T) {
	t.Parallel()
	const (
		restored = "stop-api-server stop-etcd restore configure set-aside place-data"
		learner  = "await-learner stop-api-server stop-etcd remove-member add-learner configure set-aside start-etcd"
	)
	made := dataOf(newCluster, 7)
	for name, tc := range map[string]struct {
		procedure Procedure
		done      string
		now       situation
		want      string
	}{
		"nothing was done":                {Restore, "", situation{}, ""},
		"the API server is stopped":       {Restore, "stop-api-server", situation{apiServerIsHeld: true}, ""},
		"the API server was put back":     {Restore, "stop-api-server", situation{}, "started again"},
		"still stopped":                   {Restore, "stop-etcd restore", situation{etcdIsHeld: true}, ""},
		"started with the old data":       {Restore, "stop-etcd restore", situation{}, "started again"},
		"the same after a second run":     {Restore, "restore", situation{}, "started again"},
		"between two renames":             {Restore, "restore set-aside", situation{etcdIsHeld: true}, ""},
		"the old data was moved back":     {Restore, restored, situation{etcdIsHeld: true, hasWAL: true, data: dataOf(oldCluster, 1)}, "other data"},
		"the restored data was deleted":   {Restore, restored, situation{etcdIsHeld: true}, "is gone"},
		"etcd has not come up":            {Restore, restored, situation{hasWAL: true, data: made}, ""},
		"etcd has come up later":          {Restore, restored, situation{hasWAL: true, data: made, etcdAnswers: true}, "in service"},
		"the API server is still held":    {Restore, restored + " start-etcd", situation{apiServerIsHeld: true, hasWAL: true, data: made}, ""},
		"the API server is not ready":     {Restore, restored + " start-etcd", situation{hasWAL: true, data: made, etcdAnswers: true, awaitsAPIServer: true}, ""},
		"it has served, and is down now":  {Restore, restored + " start-etcd", situation{hasWAL: true, data: made}, "in service"},
		"the learner catches up":          {Rejoin, learner, situation{hasWAL: true, data: made, etcdAnswers: true}, ""},
		"somebody has promoted it":        {Rejoin, learner, situation{hasWAL: true, data: made, isVoter: true}, "in service"},
		"interrupted in the last step":    {Rejoin, learner + " promote", situation{hasWAL: true, data: made}, "in service"},
		"promoted, without an API server": {Rejoin, learner + " promote", situation{apiServerIsHeld: true, hasWAL: true, data: made}, ""},
		"the old member was moved back":   {Rejoin, learner, situation{etcdIsHeld: true, hasWAL: true, data: dataOf(newCluster, 1)}, "other data"},
		"a rebuild is always finished":    {Rebuild, "restore set-aside place-data start-etcd", situation{hasWAL: true, data: made}, ""},
	} {
		job := Job{Procedure: tc.procedure, ClusterID: newCluster}
		if tc.procedure == Rejoin {
			job.OldMemberID = 1
		}
		for action := range strings.FieldsSeq(tc.done) {
			job.Done = append(job.Done, distro.Action(action))
		}
		if got := job.whyOutdated(tc.now); !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestTheVersionOfAJob(t *testing.T) {
	t.Parallel()
	released, err := os.ReadFile("testdata/job-without-version.json") // a killed rejoin of the release b58bb226 has left it
	if err != nil {
		t.Fatal(err)
	}
	job, err := parseJob("", ondisk.JobFile, released)
	if err != nil {
		t.Fatal(err)
	}
	if !job.IsDone(distro.SetAside) || namesOf(job.Peers) != "cp1, cp2" || len(job.OldData) != 1 {
		t.Errorf("got %+v", *job)
	}
	_, err = parseJob("", ondisk.JobFile, []byte(`{"version": 2, "done": {"stop-etcd": true}}`))
	verdict{refusal: "with the newer etcdkit"}.check(t, &Plan{}, err)
}
