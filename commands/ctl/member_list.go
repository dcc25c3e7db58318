package ctl

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/output"
)

func newMemberListCmd(t *tree) *cobra.Command {
	var consistency string
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Lists().NamesIn("Name"),
		Use:         "list", Short: "List the members",
		Long: t.details(`Lists the members of the cluster. On a terminal and with -o table, the columns
have titles. Otherwise each line contains: ID, status, name, peer addresses,
client addresses, is learner. If the cluster has no leader, use --consistency=s.

  etcdkit member list -o table

Exit codes: 0 listed, 1 failed, 2 wrong usage.`),
		RunE: t.pastLearner(func(ctx context.Context, args []string) error { return runMemberList(ctx, t, args, consistency) }),
	}
	cmd.Flags().StringVar(&consistency, "consistency", "l", "l for a linearizable read; s for a serializable read, which needs no quorum and may be outdated")
	return t.offer(cmd, output.Table, output.Fields, output.Protobuf)
}

func runMemberList(ctx context.Context, t *tree, args []string, consistency string) error {
	var opts []clientv3.OpOption
	switch consistency {
	case "l":
	case "s":
		opts = append(opts, clientv3.WithSerializable())
	default:
		return reworded(codedf(exitBadFeature, "unknown consistency flag %q", t.consistencyInError(consistency)),
			invalidConsistency, consistency)
	}
	if err := t.tooMany(args, 0); err != nil {
		return err
	}
	return t.request(ctx, func(ctx context.Context, client *clientv3.Client) error {
		resp, err := client.MemberList(ctx, opts...)
		if err != nil {
			return err
		}
		return t.print(t.memberListResult((*pb.MemberListResponse)(resp)))
	})
}

// consistencyInError returns the value to show in an error. Upstream always shows the
// value of get's flag.
func (t *tree) consistencyInError(typed string) string {
	if t.upstream() {
		return "l"
	}
	return typed
}

func (t *tree) memberListResult(r *pb.MemberListResponse) result {
	table := func() ([]string, [][]string) {
		var rows [][]string
		for _, m := range r.GetMembers() {
			status := "started"
			if m.GetName() == "" {
				status = "unstarted"
			}
			rows = append(rows, []string{
				t.shownID("%x", m.GetID()), status, m.GetName(),
				strings.Join(m.GetPeerURLs(), ","), strings.Join(m.GetClientURLs(), ","), strconv.FormatBool(m.GetIsLearner()),
			})
		}
		if !t.upstream() {
			slices.SortStableFunc(rows, func(a, b []string) int { return strings.Compare(a[2], b[2]) })
		}
		return []string{"ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"}, rows
	}
	v := t.kvView()
	return result{
		json: r, hexJSON: hexMembers{r.GetHeader(), nil, r.GetMembers()}, proto: r, table: table,
		optional: []string{"Is Learner", "Peer Addrs", "Client Addrs"},
		simple: func(w io.Writer) {
			_, rows := table()
			for _, row := range rows {
				fmt.Fprintln(w, strings.Join(row, ", "))
			}
		},
		fields: func(w io.Writer) {
			v.header(w, r.GetHeader())
			for _, m := range r.GetMembers() {
				v.memberFields(w, m)
			}
		},
	}
}

func (v kvView) memberFields(w io.Writer, m *pb.Member) {
	fmt.Fprintln(w, `"ID" :`, v.member(m.GetID()))
	fmt.Fprintf(w, "\"Name\" : %q\n", m.GetName())
	for _, u := range m.GetPeerURLs() {
		fmt.Fprintf(w, "\"PeerURL\" : %q\n", u)
	}
	for _, u := range m.GetClientURLs() {
		fmt.Fprintf(w, "\"ClientURL\" : %q\n", u)
	}
	fmt.Fprintln(w, `"IsLearner" :`, m.GetIsLearner())
	fmt.Fprintln(w)
}
