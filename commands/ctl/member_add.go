package ctl

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

type memberAddOptions struct {
	peerURLs string
	learner  bool
	dryRun   bool
}

const memberAddHelp = `Adds a new member to the cluster. Run this before you start the member for the
first time. It prints the settings of the member, and the next steps.

The new member is a learner, which has no vote and cannot put the quorum at
risk. Promote it when it has caught up ("member promote --wait").
--learner=false gives it a vote immediately. This is refused if the cluster
would have no quorum until the member runs.

  etcdkit member add m4 --peer-urls https://10.0.0.4:2380

Exit codes: 0 added; 1 failed; 2 wrong usage; 5 refused: the quorum is or would
be lost, or too few voters are up for etcd to accept a new member (--force
overrides).`

func newMemberAddCmd(t *tree) *cobra.Command {
	var opts memberAddOptions
	cmd := &cobra.Command{
		Annotations: app.Changes(1, app.Guarded).Takes(app.ArgText),
		Use:         "add <memberName> [options]", Short: "Add a member",
		Long: t.details(memberAddHelp),
		RunE: t.run(func(ctx context.Context, args []string) error { return runMemberAdd(ctx, t, args, opts) }),
	}
	cmd.Flags().StringVar(&opts.peerURLs, "peer-urls", "", "peer URLs of the new member, separated by commas")
	cmd.Flags().BoolVar(&opts.learner, "learner", t.Dialect.AddsLearners(), "add the member as a learner, which has no vote")
	t.bindMemberDryRun(cmd, &opts.dryRun)
	return t.offer(cmd, output.Protobuf)
}

func runMemberAdd(ctx context.Context, t *tree, args []string, opts memberAddOptions) error {
	if err := opts.check(t, args); err != nil {
		return err
	}
	add := func(ctx context.Context, client *clientv3.Client) error {
		add := client.MemberAdd
		if opts.learner {
			add = client.MemberAddAsLearner
		}
		resp, err := add(ctx, splitURLs(opts.peerURLs))
		if err != nil {
			return err
		}
		defer t.adviseNewMember(ctx, args[0], opts.peerURLs, (*pb.MemberAddResponse)(resp))
		return t.print(t.memberAddResult(args[0], opts.peerURLs, (*pb.MemberAddResponse)(resp)))
	}
	if t.upstream() {
		return t.request(ctx, add)
	}
	opts.peerURLs = strings.Join(cluster.CleanURLs(splitURLs(opts.peerURLs)), ",")
	facts, err := t.facts(ctx)
	if err != nil {
		return err
	}
	for _, m := range facts.Listed() {
		if m.Name != "" && m.Name == args[0] {
			t.Warn("member %s already has this name; choose another one, unless you will remove that member", m.Named())
		}
	}
	for _, doubt := range peerURLDoubts(splitURLs(opts.peerURLs), facts.Listed()) {
		t.Warn("%s", doubt)
	}
	change, err := maintain.GuardAdd(facts, false)
	if opts.learner {
		change, err = maintain.GuardAddLearner(facts)
	}
	if opts.dryRun && (err == nil || t.Global.Force) {
		return t.planAddition(args[0], opts, facts.Listed(), change)
	}
	if err := t.allow(change, err); err != nil {
		return err
	}
	return t.changeMembers(ctx, facts, 0, add)
}

// peerURLDoubts describes the likely mistakes in the peer URLs of a new member. etcd accepts such URLs.
func peerURLDoubts(urls []string, members []cluster.Member) (doubts []string) {
	var others []string
	for _, m := range members {
		others = append(others, m.PeerURLs...)
	}
	schemeOf := func(url string) string { return strings.Split(url, "://")[0] }
	hasClientPort := func(url string) bool { return strings.HasSuffix(url, ":2379") }
	for _, url := range urls {
		if len(others) > 0 && !slices.ContainsFunc(others, func(other string) bool { return schemeOf(other) == schemeOf(url) }) {
			doubts = append(doubts, fmt.Sprintf("%s uses %s, but the peer URLs of the other members use %s", url, schemeOf(url), schemeOf(others[0])))
		}
		if hasClientPort(url) && !slices.ContainsFunc(others, hasClientPort) {
			doubts = append(doubts, url+" has etcd's client port; a peer URL usually has port 2380")
		}
	}
	return doubts
}

// planAddition prints the result of a dry run. It also checks what the real run leaves to etcd.
func (t *tree) planAddition(name string, opts memberAddOptions, members []cluster.Member, change maintain.Change) error {
	isNew := func(url string) bool { return slices.Contains(splitURLs(opts.peerURLs), url) }
	for _, m := range members {
		if slices.ContainsFunc(m.PeerURLs, isNew) {
			return rpctypes.ErrPeerURLExist
		}
	}
	role := "voter"
	if opts.learner {
		role = "learner"
		if i := slices.IndexFunc(members, func(m cluster.Member) bool { return m.Learner }); i >= 0 {
			t.Warn("%s is a learner already; etcd refuses a second one, unless it runs with a higher --max-learners", members[i].Named())
		}
	}
	step := fmt.Sprintf("add %s at %s as a %s", name, opts.peerURLs, role)
	return t.print(plannedChange(maintain.Action{Action: "add", Member: name}, step, change))
}

func (o memberAddOptions) check(t *tree, args []string) error {
	if len(args) == 0 {
		return badArgs("member name not provided")
	}
	if len(args) > 1 {
		var text strings.Builder
		text.WriteString("too many arguments")
		for _, a := range args {
			if strings.HasPrefix(strings.ToLower(a), "http") {
				text.WriteString(", did you mean --peer-urls=" + a)
			}
		}
		return reworded(badArgs("%s", text.String()), "too many arguments: want only the name of the member; set its URLs with --peer-urls")
	}
	return t.checkPeerURLs(o.peerURLs)
}

// checkPeerURLs returns an error if --peer-urls is missing or, natively, invalid.
func (t *tree) checkPeerURLs(list string) error {
	switch {
	case list == "":
		return reworded(badArgs("member peer urls not provided"), "--peer-urls is required, such as https://HOST:2380")
	case t.upstream():
		return nil
	}
	return app.CheckPeerURLs(t.peerURLs(list))
}

func (t *tree) memberAddResult(name, peerURLs string, r *pb.MemberAddResponse) result {
	return t.memberResult(result{
		json: r, proto: r,
		simple: func(w io.Writer) {
			as := " "
			if r.GetMember().GetIsLearner() {
				as = " as learner "
			}
			fmt.Fprintf(w, "Member %s added%sto cluster %s\n\n", t.shownID("%16x", r.GetMember().GetID()), as, t.shownID("%16x", r.GetHeader().GetClusterId()))
			fmt.Fprintf(w, "ETCD_NAME=%q\n", name)
			fmt.Fprintf(w, "ETCD_INITIAL_CLUSTER=%q\n", t.initialCluster(name, peerURLs, r))
			fmt.Fprintf(w, "ETCD_INITIAL_ADVERTISE_PEER_URLS=%q\n", peerURLs)
			fmt.Fprintf(w, "ETCD_INITIAL_CLUSTER_STATE=%q\n", "existing")
		},
	}, r.GetHeader(), r.GetMember(), r.GetMembers())
}

// adviseNewMember prints the next steps to standard error, because scripts parse the result on standard output.
//
// etcd refuses to start if it gets a setting both as a variable and as a flag. So somebody who sees
// the variables of the result gets no command with the same settings.
func (t *tree) adviseNewMember(ctx context.Context, name, peerURLs string, r *pb.MemberAddResponse) {
	if t.upstream() || t.Global.Quiet {
		return
	}
	urls, node := splitURLs(peerURLs), t.OwnNode(ctx)
	var steps string
	switch {
	case node.Name != "":
		steps = node.ToJoin().String()
	case t.OutTTY && t.Format == output.Simple:
		steps = "start the new member with these variables and an empty data directory; also set its --listen-peer-urls, " +
			"--listen-client-urls and --advertise-client-urls" + etcd.AddTLS(urls)
	default:
		fmt.Fprintf(t.Err, "\nstart the new member with an empty data directory%s:\n\n%s\n", etcd.AddTLS(urls), maintain.StartCommand(name, urls, cluster.Listed(r.GetMembers())))
	}
	if r.GetMember().GetIsLearner() {
		promote := "\nthen give it a vote; this command waits until it has caught up:"
		if node.Operable() {
			promote = "\nthat also gives it a vote; if you start it by hand instead, promote it:"
		}
		steps += t.NextStep(promote + hint.Command("etcdkit", "member", "promote", output.ID(r.GetMember().GetID()), "--wait"))
	}
	if steps != "" {
		fmt.Fprintln(t.Err)
		output.Advice(output.Screen(t.Err, t.ErrWidth), "", strings.TrimSpace(steps))
	}
}

// initialCluster returns the value of --initial-cluster for the new member. The member
// list does not contain its name yet. Upstream's value is refused by etcd if another
// member has the same name.
func (t *tree) initialCluster(name, peerURLs string, r *pb.MemberAddResponse) string {
	if !t.upstream() {
		return maintain.InitialCluster(name, splitURLs(peerURLs), cluster.Listed(r.GetMembers()))
	}
	var all []string
	for _, m := range r.GetMembers() {
		n := m.GetName()
		if m.GetID() == r.GetMember().GetID() {
			n = name
		}
		for _, u := range m.GetPeerURLs() {
			all = append(all, n+"="+u)
		}
	}
	return strings.Join(all, ",")
}
