package everycommand_test

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

// readingLines returns command lines that read a live cluster and leave it as it is. $DB is a file with the same
// objects, and $OUT an empty directory. Most lines name the prefix, because its search is the same for all.
func readingLines() []string {
	const prefix = " --etcd-prefix /registry"
	return []string{
		"get /registry/secrets/ --prefix --keys-only",
		"del /registry/secrets/ --prefix --dry-run",
		"member list", "alarm list", "endpoint status", "endpoint health", "endpoint hashkv",
		"auth status", "user list", "user get reader", "role list", "role get reader",
		"lease list", "lease list -o json", "lease timetolive $LEASE --keys",
		"health --sample 0 --max-latency 1m", "check consistency", "alarm recover --dry-run", "defrag-all --dry-run",
		"db du", "db diff $DB live", "db history live /registry/configmaps/team-a/app",
		"db put-back $DB --prefix /registry/configmaps/ --dry-run",
		"snapshot save $OUT/db",
		"db diff $DB live --prefix /registry/configmaps/team-a/",
		"secrets scan",
		"kube get configmaps,deployments -A",
		"kube get widget w1 -n team-a" + prefix,
		"kube get configmaps,secrets -n team-a" + prefix,
		"kube get all -n team-a,team-b" + prefix,
		"kube get pods -n missing" + prefix,
		"kube get configmaps -n team-a -l app=missing" + prefix,
		"kube get missing" + prefix,
		"kube describe deployment web -n team-a" + prefix,
		"kube describe namespace team-a" + prefix,
		"kube events -n team-a --for widget/w1" + prefix,
		"kube api-resources" + prefix,
		"kube history widget w1 -n team-a" + prefix,
		"kube diff live live -n missing --resource widgets" + prefix,
		"kube diff $DB live --resource configmap/app" + prefix,
		"kube extract $OUT/files widgets -n team-a --clean" + prefix,
		"kube du" + prefix,
		"__complete kube get" + prefix + " -n team-a widgets w",
		"__complete kube get" + prefix + " wd",
		"__complete get /registry/",
	}
}

func TestEachCommandMeetsFailedRequestsOrIsExempt(t *testing.T) {
	t.Parallel()
	exempt := regexp.MustCompile(`^(` + strings.Join([]string{
		// These read no live cluster.
		`completion|options|help|version|playground|hashkv|migrate|slowlog|disk check|config .*|db (get|info|keys|rank|wal)|kube decode`,
		`snapshot (age|check-store|copy|delete|init|keygen|list|prune|rescue|restore|show|status|verify)`,
		// These change a cluster or a node, so no two runs are alike.
		`put|txn|compaction|defrag|move-leader|alarm disarm|check (perf|datascale)|secrets encrypt|(downgrade|job|node) .*`,
		`(auth|user|role|member) .*|lease (grant|revoke)`,
		// These run until they are stopped.
		`watch|lock|elect|top|make-mirror|lease keep-alive|kube writers|snapshot archive`,
	}, "|") + `)$`)
	for _, cmd := range commandsBelow(commands.Tree("etcdkit", &cli.Env{})) {
		path := app.PathOf(cmd)
		if !exempt.MatchString(path) && !slices.ContainsFunc(readingLines(), func(line string) bool { return strings.HasPrefix(line+" ", path+" ") }) {
			t.Errorf("%s has no line in readingLines", path)
		}
	}
}

// A command whose request fails gives its usual answer, or it names the cause.
func TestEachRequestMayFail(t *testing.T) {
	t.Parallel()
	fail := func(context.Context, context.CancelCauseFunc) error { return rpctypes.ErrGRPCRequestTooManyRequests } // the client does not retry it
	disturbEachRequest(t, fail, func(got clitest.Outcome) bool {
		leavesItToHealth := got.Code != 0 && strings.Contains(got.Err, "find the cause:\n  etcdkit health")
		return leavesItToHealth || strings.Contains(got.Out+got.Err, "too many requests")
	})
}

// A command that is interrupted while it waits for an answer gives its usual answer, or ends as the signal demands.
func TestEachRequestMayBeInterrupted(t *testing.T) {
	t.Parallel()
	interrupt := func(request context.Context, cancel context.CancelCauseFunc) error {
		clitest.Signalled(syscall.SIGINT)(cancel)
		<-request.Done()
		return request.Err()
	}
	disturbEachRequest(t, interrupt, func(got clitest.Outcome) bool { return got.Code == 130 })
}

// A command during which the keys change and are compacted shows one of the two states, or it names the compaction.
func TestEachRequestMayFollowACompaction(t *testing.T) {
	t.Parallel()
	for _, line := range readingLines() {
		if !regexp.MustCompile(`^(get|del|db|kube|secrets) `).MatchString(line) { // the others show no keys
			continue
		}
		t.Run(strings.ReplaceAll(line, "/", "_"), func(t *testing.T) {
			t.Parallel()
			endpoint, _ := startForReading(t)
			line, state := strings.ReplaceAll(line, "$DB", clitest.MixedKeyspace), newTwoStates(t, endpoint)
			r := &disturbedRuns{inOrder: true, disturb: func(context.Context, context.CancelCauseFunc) error { return state.set(1) }}
			s := &clitest.Session{T: t, Endpoint: faultproxy.StartGRPC(t, endpoint, faultproxy.GRPCHooks{Before: r.before})}
			runIn := func(first int, victim request) (clitest.Outcome, []request) {
				if err := state.set(first); err != nil {
					t.Fatal(err)
				}
				return r.run(s, line, victim)
			}
			before, requests := runIn(0, request{})
			after, _ := runIn(1, request{})
			mayGoOn := regexp.MustCompile(`^(db du|kube du|secrets scan)`).MatchString(line)
			for _, victim := range requests {
				got, _ := runIn(0, victim)
				admits := strings.Contains(got.Err, "compacted") && (mayGoOn || got.Code == 1 || got.Code == 4)
				if !isAlike(got, before) && !isAlike(got, after) && !admits {
					t.Errorf("request %d: exit code %d\n%s%s\nbefore %d\n%s\nafter %d\n%s", victim.number, got.Code, got.Out, got.Err, before.Code, before.Out, after.Code, after.Out)
				}
			}
		})
	}
}

// twoStates switches between two sets of objects, which are at both ends of their ranges.
type twoStates struct {
	t      *testing.T
	client *clientv3.Client
}

// newTwoStates adds so many objects that each range needs several requests.
func newTwoStates(t *testing.T, endpoint string) twoStates {
	s := twoStates{t, etcdtest.Client(t, endpoint)}
	for i := range 20 {
		if _, err := s.client.Txn(t.Context()).Then(objectsNamed(fmt.Sprint("filler-", i), true)...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// set switches to state 0 or 1, and compacts the cluster.
func (s twoStates) set(state int) error {
	ops := slices.Concat(objectsNamed("a-first", state == 0), objectsNamed("z-first", state == 0), objectsNamed("a-second", state == 1), objectsNamed("z-second", state == 1))
	resp, err := s.client.Txn(s.t.Context()).Then(ops...).Commit()
	if err == nil {
		_, err = s.client.Compact(s.t.Context(), resp.Header.Revision)
	}
	return err
}

// objectsNamed writes or deletes an object of several resources.
func objectsNamed(name string, exist bool) (ops []clientv3.Op) {
	for kind, version := range map[string]string{"ConfigMap": "v1", "Deployment": "apps/v1", "Pod": "v1", "Secret": "v1"} {
		key := fmt.Sprintf("/registry/%ss/team-a/%s", strings.ToLower(kind), name)
		op := clientv3.OpDelete(key)
		if exist {
			op = clientv3.OpPut(key, fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"name":%q,"namespace":"team-a"}}`, version, kind, name))
		}
		ops = append(ops, op)
	}
	return ops
}

// isAlike reports whether two runs have given the same answer.
func isAlike(a, b clitest.Outcome) bool {
	return a.Code == b.Code && withoutFigures(a.Out) == withoutFigures(b.Out)
}

// A disturbance precedes a request, and its error replaces the answer. cancel ends the context of the command.
type disturbance func(request context.Context, cancel context.CancelCauseFunc) error

// disturbEachRequest runs each of readingLines once for each of its requests. admits reports whether a command
// has said that it was disturbed.
func disturbEachRequest(t *testing.T, disturb disturbance, admits func(clitest.Outcome) bool) {
	t.Helper()
	endpoint, lease := startForReading(t)
	for _, line := range readingLines() {
		t.Run(strings.ReplaceAll(line, "/", "_"), func(t *testing.T) {
			t.Parallel()
			line := strings.NewReplacer("$DB", clitest.MixedKeyspace, "$LEASE", lease).Replace(line)
			r := &disturbedRuns{disturb: disturb}
			s := &clitest.Session{T: t, Endpoint: faultproxy.StartGRPC(t, endpoint, faultproxy.GRPCHooks{Before: r.before})}
			usual, requests := r.run(s, line, request{})
			if len(requests) == 0 {
				t.Fatalf("it sends no request: %+v", usual)
			}
			for _, victim := range requests {
				got, _ := r.run(s, line, victim)
				isSilentByDesign := strings.HasPrefix(line, "__complete") && got.Code == 0
				if !isAlike(got, usual) && !isSilentByDesign && !admits(got) {
					t.Errorf("%s %q, number %d: exit code %d\n%s%s\nusually %d\n%s", victim.Method, victim.Body, victim.number, got.Code, got.Out, got.Err, usual.Code, usual.Out)
				}
			}
		})
	}
}

// startForReading starts a member with the objects of $DB, a user, a role and a lease.
func startForReading(t *testing.T) (endpoint, lease string) {
	t.Helper()
	s := clitest.NewSession(t)
	file, err := dbfile.Open(t.Context(), clitest.MixedKeyspace, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	_, err = file.Keyspace(progress.Discard).Each(t.Context(), keyspace.Range{}, func(r *keyspace.Record) error {
		s.Put(string(r.Key), string(r.Value))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Put("/registry/configmaps/team-a/app", clitest.ConfigMap)
	for _, line := range []string{"role add reader", "user add reader --no-password", "user grant-role reader reader"} {
		if got := s.Run(strings.Fields(line)...); got.Code != 0 {
			t.Fatalf("%s: %+v", line, got)
		}
	}
	granted, err := s.Client.Grant(t.Context(), 9000)
	if err != nil {
		t.Fatal(err)
	}
	return s.Endpoint, fmt.Sprintf("%x", granted.ID)
}

// withoutFigures removes what differs between two runs: times, sizes and the names of directories.
func withoutFigures(text string) string {
	return regexp.MustCompile(`[0-9][0-9.,]* ?([nµm]?s|[KM]i?B)?|\s+`).ReplaceAllString(text, "")
}

// request identifies a request in a run, whatever the order of those is that are sent side by side.
type request struct {
	faultproxy.Call
	number int // among equal calls, from 1
}

// disturbedRuns runs command lines, one at a time, and disturbs one request of each.
type disturbedRuns struct {
	disturb disturbance
	inOrder bool // a request has only a number, because its revision differs in each run

	mu     sync.Mutex
	victim request
	cancel context.CancelCauseFunc
	seen   map[request]bool
}

func (r *disturbedRuns) before(ctx context.Context, call faultproxy.Call) error {
	if r.inOrder {
		call = faultproxy.Call{}
	}
	r.mu.Lock()
	this := request{call, 1}
	for r.seen[this] {
		this.number++
	}
	r.seen[this] = true
	isVictim, cancel := this == r.victim, r.cancel
	r.mu.Unlock()
	if isVictim {
		return r.disturb(ctx, cancel)
	}
	return nil
}

// run returns the outcome of a command line, and its requests. Of equal ones, it returns the first and the last.
func (r *disturbedRuns) run(s *clitest.Session, line string, victim request) (clitest.Outcome, []request) {
	s.T.Helper()
	bounded := clitest.Bounded(s.T)
	ctx, cancel := context.WithCancelCause(bounded)
	defer cancel(nil)
	r.mu.Lock()
	r.victim, r.cancel, r.seen = victim, cancel, map[request]bool{}
	r.mu.Unlock()
	got := s.RunIn(ctx, &clitest.LockedBuffer{}, strings.Fields(strings.ReplaceAll(line, "$OUT", s.T.TempDir()))...)
	if bounded.Err() != nil {
		s.T.Fatalf("it hangs after %s %q", victim.Method, victim.Body)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return got, slices.DeleteFunc(slices.Collect(maps.Keys(r.seen)), func(this request) bool {
		return !r.inOrder && this.number > 1 && r.seen[request{this.Call, this.number + 1}]
	})
}
