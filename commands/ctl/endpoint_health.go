package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// endpointHealth is the health of one endpoint, in upstream's JSON.
type endpointHealth struct {
	Endpoint string `json:"endpoint"`
	Health   bool   `json:"health"`
	Took     string `json:"took"`
	Error    string `json:"error,omitempty"`

	err     error
	took    time.Duration
	learner string // what shows that a learner is alive
}

// nativeHealth adds fields for programs.
type nativeHealth struct {
	endpointHealth
	OK          bool    `json:"ok"` // of the whole check, because a list has no other place for it
	TookSeconds float64 `json:"tookSeconds"`
	Hint        string  `json:"hint,omitempty"`
}

func newEndpointHealthCmd(t *tree, allMembers *bool) *cobra.Command {
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Lists(),
		Use:         "health", Short: "Check the health of endpoints",
		Long: t.details(`Sends each endpoint a read that needs a majority of the cluster, and checks for
active alarms. If the user has no permission for the read, the endpoint is still
healthy, because the refusal needs a majority too. A learner does not serve such
reads. It is healthy if it applies the entries that the cluster has committed.

To check the whole cluster, use "etcdkit health".

  etcdkit endpoint health --cluster

Exit codes: 0 all endpoints are healthy; 1 the members could not be listed; 2
wrong usage; 3 an endpoint is unhealthy, or --cluster could not reach a member;
4 all endpoints are unreachable or refuse this user.`),
		RunE: t.run(func(ctx context.Context, args []string) error { return runEndpointHealth(ctx, t, args, allMembers) }),
	}
	return t.offer(cmd, output.Table, output.Fields)
}

func runEndpointHealth(ctx context.Context, t *tree, args []string, allMembers *bool) error {
	c, targets, checked, err := t.looking(ctx, args, allMembers)
	if err != nil {
		return err
	}
	if t.upstream() {
		c.Log = t.upstreamLog().Named("client")
		if _, err := c.Client(); err != nil {
			return coded(exitBadArgs, err)
		}
	}
	all := make([]endpointHealth, len(targets))
	if t.upstream() && len(targets) == 0 {
		all = nil // upstream prints null
	}
	var wg sync.WaitGroup
	for i, ep := range targets {
		wg.Go(func() { all[i] = t.askHealth(ctx, c.At(ep).Apart()) })
	}
	wg.Wait()
	checked()
	for _, h := range all {
		if !t.upstream() && (errors.Is(h.err, cli.ErrGuard) || errors.Is(h.err, cli.ErrUsage)) {
			return h.err // a refusal of ours says nothing about health
		}
	}
	if err := t.judgeLearners(ctx, all); err != nil {
		return err
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	err = t.judgeHealth(all)
	if err := t.print(t.healthResult(all, err == nil)); err != nil {
		return err
	}
	if !t.upstream() && len(all) == 1 {
		if _, unreachable := errors.AsType[*etcd.UnreachableError](all[0].err); unreachable {
			return t.NameDefault(err)
		}
	}
	return err
}

// askHealth checks one endpoint.
func (t *tree) askHealth(ctx context.Context, c etcd.Config) endpointHealth {
	h := endpointHealth{Endpoint: c.Endpoints[0]}
	client, err := t.dial(ctx, c)
	if err != nil {
		h.fail(err)
		return h
	}
	defer client.Close()
	start := time.Now()
	ctx, cancel := t.Timeout(ctx)
	defer cancel()
	read, err := client.Get(ctx, "health")
	h.took = time.Since(start)
	h.Took = h.took.String()
	if err == nil {
		err = t.rightMember(h.Endpoint, read.Header)
	}
	// A "permission denied" needs a leader too.
	if err != nil && !errors.Is(err, rpctypes.ErrPermissionDenied) {
		if !t.upstream() {
			err = etcd.Diagnose(context.WithoutCancel(ctx), c, err)
		}
		h.fail(err)
		return h
	}
	h.judgeAlarms(t, func() (*clientv3.AlarmResponse, error) { return client.AlarmList(ctx) })
	return h
}

// judgeAlarms completes the health of an endpoint that has served a read.
func (h *endpointHealth) judgeAlarms(t *tree, list func() (*clientv3.AlarmResponse, error)) {
	alarms, err := list()
	if err == nil {
		err = t.rightMember(h.Endpoint, alarms.Header)
	}
	switch {
	case err != nil && t.upstream():
		h.Error = "Unable to fetch the alarm list"
	case err != nil:
		h.fail(fmt.Errorf("list alarms: %w", err))
	case len(alarms.Alarms) > 0:
		h.Error = alarmText(alarms)
		h.err = errors.New(h.Error)
	default:
		h.Health = true
	}
}

// errNotJudged means that the health of an endpoint is unknown.
var errNotJudged = errors.New("its health is unknown")

// judgeLearners judges the learners among the endpoints, which refuse the read. It uses the same rule
// as all other native commands.
func (t *tree) judgeLearners(ctx context.Context, all []endpointHealth) error {
	if t.upstream() || !slices.ContainsFunc(all, func(h endpointHealth) bool { return etcd.RefusedByLearner(h.err) }) {
		return nil
	}
	access, endpoints, err := t.Access(ctx, nil)
	if err != nil {
		return err
	}
	for _, h := range all {
		endpoints = append(slices.Clip(endpoints), h.Endpoint)
	}
	access.Scrape, access.Handshake = nil, nil
	facts, err := ask.Gather(ctx, access, endpoints, cluster.Options{Reads: 1, Timeout: t.Global.CommandTimeout})
	if err != nil {
		return err
	}
	for i := range all {
		if etcd.RefusedByLearner(all[i].err) {
			all[i].judgeLearner(facts)
		}
	}
	return nil
}

func (h *endpointHealth) judgeLearner(facts cluster.Facts) {
	i := slices.IndexFunc(facts.Members, func(m cluster.Member) bool { return m.Endpoint == h.Endpoint })
	switch {
	case i < 0 || facts.Members[i].Replication == nil:
		h.fail(hint.With(fmt.Errorf("%w: it is a learner, and no voter was asked", errNotJudged), "add the endpoint of a voter to --endpoints"))
	case facts.Members[i].Life().Alive:
		h.Health, h.Error, h.err, h.learner = true, "", nil, facts.Members[i].Life().Evidence
	default:
		h.fail(errors.New("the learner is not alive: " + facts.Members[i].Life().Evidence))
	}
}

func (h *endpointHealth) fail(err error) { h.err, h.Error = err, err.Error() }

func alarmText(r *clientv3.AlarmResponse) string {
	var text strings.Builder
	text.WriteString("Active Alarm(s): ")
	for _, a := range r.Alarms {
		name := "UNKNOWN"
		if a.GetAlarm() == pb.AlarmType_NOSPACE || a.GetAlarm() == pb.AlarmType_CORRUPT {
			name = a.GetAlarm().String()
		}
		text.WriteString(name + " ")
	}
	return text.String()
}

// judgeHealth returns an error if an endpoint is unhealthy or could not be queried.
func (t *tree) judgeHealth(all []endpointHealth) error {
	bad, unseen := 0, 0
	var first error
	for _, h := range all {
		switch {
		case h.Error == "":
			continue
		case unseenHealth(h.err):
			unseen++
		}
		bad++
		if first == nil {
			first = h.err
		}
	}
	switch {
	case bad == 0 && t.unvisited == 0:
		return nil
	case bad == 0:
		return cli.Verdict(t.unreached())
	case t.upstream():
		return errors.New("unhealthy cluster")
	case unseen == len(all):
		return cli.CannotTell(hint.With(fmt.Errorf("could not query %s", output.Count(unseen, "endpoint")), "%s", hintOr(first, "check --endpoints")))
	}
	return cli.Verdict(hint.With(fmt.Errorf("%d of %s unhealthy", bad, output.Count(len(all), "endpoint")), "%s", hintOr(first, "check the whole cluster:\n  etcdkit health")))
}

// unseenHealth reports whether an endpoint could not be queried, so its health is
// unknown.
func unseenHealth(err error) bool {
	_, unreachable := errors.AsType[*etcd.UnreachableError](err)
	return unreachable || deniedHealth(err) || errors.Is(err, errNotJudged)
}

// deniedHealth reports whether an endpoint refused to answer this user.
func deniedHealth(err error) bool {
	for _, denied := range []error{rpctypes.ErrUserEmpty, rpctypes.ErrAuthFailed, rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision} {
		if errors.Is(err, denied) {
			return true
		}
	}
	return false
}

func hintOr(err error, other string) string {
	if h := hint.Of(err); h != "" {
		return h
	}
	return other
}

func (t *tree) healthResult(all []endpointHealth, ok bool) result {
	r := result{
		routine: ok,
		json:    all,
		simple:  func(w io.Writer) { t.healthSimple(w, all) },
		fields: func(w io.Writer) {
			for _, h := range all {
				fmt.Fprintf(w, "\"Endpoint\" : %q\n", h.Endpoint)
				fmt.Fprintln(w, `"Health" :`, h.Health)
				fmt.Fprintln(w, `"Took" :`, h.Took)
				fmt.Fprintln(w, `"Error" :`, h.Error)
				fmt.Fprintln(w)
			}
		},
		table: func() ([]string, [][]string) {
			var rows [][]string
			for _, h := range all {
				if !t.forScripts() {
					h.Took = t.tookOf(h)
				}
				rows = append(rows, []string{h.Endpoint, strconv.FormatBool(h.Health), h.Took, h.Error})
			}
			return []string{"endpoint", "health", "took", "error"}, rows
		},
	}
	native := make([]nativeHealth, len(all))
	for i, h := range all {
		native[i] = nativeHealth{h, ok, h.took.Seconds(), hint.Of(h.err)}
	}
	r.native = native
	return r
}

// healthSimple writes one line per endpoint. Under upstream's name, the lines of
// unhealthy endpoints go to standard error.
func (t *tree) healthSimple(w io.Writer, all []endpointHealth) {
	firstWith := map[string]string{} // by cause
	for _, h := range all {
		cause := strings.TrimPrefix(h.Error, h.Endpoint+": ")
		switch {
		case h.learner != "":
			healthLine(w, h.Endpoint, "healthy", "the learner "+h.learner)
		case h.Error == "" && output.IsScreen(w):
			healthLine(w, h.Endpoint, "healthy", "answered in "+t.tookOf(h))
		case h.Error == "":
			healthLine(w, h.Endpoint, "healthy", "successfully committed proposal: took = "+t.tookOf(h))
		case t.upstream():
			fmt.Fprintf(t.Err, "%s is unhealthy: failed to commit proposal: %s\n", h.Endpoint, h.Error)
		case errors.Is(h.err, errNotJudged):
			output.Text(w, 2, h.Endpoint+" was not judged: "+h.Error)
		case deniedHealth(h.err):
			output.Text(w, 2, h.Endpoint+" has unknown health: it refused to answer: "+h.Error)
		case firstWith[cause] != "" && output.IsScreen(w):
			healthLine(w, h.Endpoint, "unhealthy", "same cause as "+firstWith[cause])
		default:
			firstWith[cause] = h.Endpoint
			healthLine(w, h.Endpoint, "unhealthy", cause)
		}
	}
}

// tookOf returns how long an endpoint took: as etcdctl writes it for a script, and as everywhere for a person.
func (t *tree) tookOf(h endpointHealth) string {
	if t.forScripts() {
		return h.Took
	}
	return output.Duration(h.took)
}

func healthLine(w io.Writer, endpoint, state, why string) {
	if output.IsScreen(w) {
		output.Lead(w, 2, output.ToneOf(state), endpoint+" is "+state, ": "+why)
		return
	}
	fmt.Fprintf(w, "%s is ", endpoint)
	output.State(w, state)
	fmt.Fprintf(w, ": %s\n", why)
}
