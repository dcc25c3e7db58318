package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// endpointHash is one endpoint's answer, in upstream's JSON.
type endpointHash struct {
	Endpoint string             `json:"Endpoint"`
	Hash     *pb.HashKVResponse `json:"HashKV,omitempty"`
	Error    string             `json:"error,omitempty"`
	OK       *bool              `json:"ok,omitempty"` // of the whole comparison; nil if nothing is compared
}

func newEndpointHashKVCmd(t *tree, allMembers *bool) *cobra.Command {
	var revision int64
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Lists(),
		Use:         "hashkv", Short: "Print a hash of the keys and their history",
		Long: t.details(`Prints a hash of the keys and their history for each endpoint. Two hashes can be
compared only if they have the same revision and the same compact revision. With
--cluster, the command compares all members at one revision.

  etcdkit endpoint hashkv --cluster

Exit codes: 0 printed, or with --cluster the members agree; 1 an endpoint did
not answer; 2 wrong usage; 3 with --cluster, the members differ; 4 with
--cluster, not all members could be compared.`),
		RunE: t.run(func(ctx context.Context, args []string) error {
			return runEndpointHashKV(ctx, t, args, allMembers, revision)
		}),
	}
	cmd.PersistentFlags().Int64Var(&revision, "rev", 0, "maximum revision to hash (default the latest revision)")
	return t.offer(cmd, output.Table, output.Fields)
}

func runEndpointHashKV(ctx context.Context, t *tree, args []string, allMembers *bool, revision int64) error {
	c, targets, checked, err := t.looking(ctx, args, allMembers)
	judging := *allMembers && !t.upstream()
	if err != nil && judging && ctx.Err() == nil && !errors.Is(err, cli.ErrUsage) && !errors.Is(err, cli.ErrGuard) {
		return cli.CannotTell(err)
	}
	if err != nil {
		return err
	}
	if judging {
		return t.compareHashes(ctx, c, targets, revision)
	}
	all := make([]endpointHash, len(targets))
	errs, err := t.visit(ctx, c, targets, func(ctx context.Context, i int, client *clientv3.Client) error {
		resp, err := client.HashKV(ctx, targets[i], revision)
		all[i] = endpointHash{Endpoint: targets[i], Hash: (*pb.HashKVResponse)(resp)}
		return err
	})
	checked()
	if err != nil {
		return err
	}
	all = answered(t, all, errs, func(i int, h *endpointHash) {
		h.Endpoint, h.Error = targets[i], errs[i].Error()
		if t.upstream() {
			fmt.Fprintf(t.Err, "Failed to get the hash of endpoint %s (%v)\n", targets[i], errs[i])
		}
	})
	if err := t.print(t.hashResult(all)); err != nil {
		return err
	}
	return t.failed(targets, errs)
}

// compareHashes hashes every member at one revision and compares the hashes.
func (t *tree) compareHashes(ctx context.Context, c etcd.Config, targets []string, revision int64) error {
	sources := make([]ask.HashSource, len(targets))
	responses := make([]*pb.HashKVResponse, len(targets))
	who := ask.NewAnswers()
	for i, ep := range targets {
		sources[i] = t.hashSource(c.At(ep).Apart(), ep, revision, who, &responses[i])
	}
	hashes := ask.CompareHashes(ctx, sources)
	if err := who.OneCluster(); err != nil {
		return cli.Usage(err)
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	verdict, compared := t.judgeHashes(hashes), 0
	all := make([]endpointHash, len(targets))
	for i, h := range hashes.Members {
		all[i] = endpointHash{Endpoint: h.Endpoint, Error: h.Error, OK: new(verdict == nil)}
		if h.Error == "" {
			all[i].Hash = responses[i]
			compared++
		}
	}
	r := t.hashResult(all)
	r.routine = verdict == nil
	if err := t.print(r); err != nil {
		return err
	}
	if verdict == nil && hashes.Result == cluster.HashesEqual {
		t.Note("%s agree at revision %d", output.Count(compared, "member"), hashes.Revision)
	}
	return verdict
}

// hashSource returns how to hash the member at an endpoint. It notes in who which member has answered, and
// keeps the response with the hash.
func (t *tree) hashSource(c etcd.Config, ep string, revision int64, who *ask.Answers, response **pb.HashKVResponse) ask.HashSource {
	return ask.HashSource{
		Member: ep, Endpoint: ep,
		State: func(ctx context.Context) (state ask.HashState, err error) {
			err = t.visitOne(ctx, c, func(ctx context.Context, client *clientv3.Client) error {
				resp, err := client.Status(ctx, ep)
				if err != nil {
					return err
				}
				state = ask.HashStateOf(resp)
				return who.Note(ep, resp.Header)
			})
			if revision != 0 {
				state.Revision = revision // the requested revision, not the newest
			}
			return state, err
		},
		Hash: func(ctx context.Context, at int64) (h cluster.MemberHash, err error) {
			err = t.visitOne(ctx, c, func(ctx context.Context, client *clientv3.Client) error {
				resp, err := client.HashKV(ctx, ep, at)
				if err != nil {
					return err
				}
				if err := t.rightMember(ep, resp.Header); err != nil {
					return err
				}
				*response = (*pb.HashKVResponse)(resp)
				h.Hash, h.CompactRevision = resp.Hash, resp.CompactRevision
				return who.Note(ep, resp.Header)
			})
			return h, err
		},
	}
}

// judgeHashes returns an error if the members differ or could not be compared. It
// ignores learners, which return no hash.
func (t *tree) judgeHashes(h cluster.Hashes) error {
	missing, compared := "", 0
	if t.unvisited > 0 {
		missing = t.unreached().Error()
	}
	for _, m := range h.Members {
		switch {
		case m.Error == "":
			compared++
		case !etcd.RefusedByLearner(errors.New(m.Error)):
			missing = cmp.Or(missing, strings.TrimPrefix(m.Error, m.Endpoint+": ")+" at "+m.Endpoint)
		}
	}
	switch {
	case h.Result == cluster.HashesEqual && missing == "":
		return nil
	case h.Result == cluster.HashesEqual:
		return cli.CannotTell(hint.With(fmt.Errorf("%s agree at revision %d, but not all could be compared: %s", output.Count(compared, "member"), h.Revision, missing),
			"find the cause:\n  etcdkit health"))
	case h.Result == cluster.HashesDiffer && h.Ahead != "":
		return cli.Verdict(hint.With(fmt.Errorf("members differ: %s", h.Ahead), "compare again:\n  etcdkit check consistency"))
	case h.Result == cluster.HashesDiffer:
		return cli.Verdict(hint.With(fmt.Errorf("members differ at revision %d", h.Revision), "find the keys that differ:\n  etcdkit check consistency"))
	case len(h.Members) == 1 && missing == "":
		return nil
	case t.unvisited > 0:
		return cli.CannotTell(t.unreached())
	case h.Behind != "":
		return cli.CannotTell(hint.With(fmt.Errorf("not all members could be compared: %s", h.Behind), "find the cause:\n  etcdkit health"))
	case h.Ahead != "":
		return cli.CannotTell(hint.With(fmt.Errorf("not all members could be compared: %s", h.Ahead), "try again"))
	}
	return cli.CannotTell(hint.With(errors.New("no two members returned hashes for the same revision and compact revision"), "see the errors above, or retry when no compaction is running"))
}

func (t *tree) hashResult(all []endpointHash) result {
	table := func() ([]string, [][]string) {
		var rows [][]string
		for _, h := range all {
			hash := fmt.Sprint(h.Hash.GetHash())
			if h.Error != "" {
				hash = h.Error
			}
			revision := fmt.Sprint(h.Hash.GetHashRevision())
			if revision == "0" && !t.forScripts() { // after an error, and with etcd 3.5
				revision = "-"
			}
			rows = append(rows, []string{h.Endpoint, hash, revision})
		}
		return []string{"endpoint", "hash", "hash_revision"}, rows
	}
	v := t.kvView()
	return result{
		json: all, table: table, optional: []string{}, shared: map[string]string{"hash_revision": "revision"},
		simple: func(w io.Writer) {
			_, rows := table()
			for _, row := range rows {
				fmt.Fprintln(w, strings.Join(row, ", "))
			}
		},
		fields: func(w io.Writer) {
			for _, h := range all {
				if h.Error != "" {
					fmt.Fprintf(w, "\"Endpoint\" : %q\n\"Error\" : %q\n\n", h.Endpoint, h.Error)
					continue
				}
				v.header(w, h.Hash.GetHeader())
				fmt.Fprintf(w, "\"Endpoint\" : %q\n", h.Endpoint)
				fmt.Fprintln(w, `"Hash" :`, h.Hash.GetHash())
				fmt.Fprintln(w, `"HashRevision" :`, h.Hash.GetHashRevision())
				fmt.Fprintln(w)
			}
		},
	}
}
