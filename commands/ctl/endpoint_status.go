package ctl

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

// endpointStatus is one endpoint's answer, in upstream's JSON. Natively, it holds
// the error of an endpoint that did not answer.
type endpointStatus struct {
	Endpoint string             `json:"Endpoint"`
	Status   *pb.StatusResponse `json:"Status,omitempty"`
	Error    string             `json:"error,omitempty"`
}

func newEndpointStatusCmd(t *tree, cluster *bool) *cobra.Command {
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Lists(),
		Use:         "status", Short: "Show the status of endpoints",
		Long: t.details(`Prints the status of each endpoint: version, database size, leader, raft
progress, errors. A terminal shows the columns that fit, and -o wide shows all.
In a pipe, each line contains: endpoint, ID, version, storage version, db size,
in use, percentage not in use, quota, is leader, is learner, raft term, raft
index, raft applied index, errors, downgrade target version, downgrade enabled.

  etcdkit endpoint status --cluster -o table

Exit codes: 0 all endpoints answered, 1 an endpoint did not answer, 2 wrong
usage.`),
		RunE: t.run(func(ctx context.Context, args []string) error { return runEndpointStatus(ctx, t, args, cluster) }),
	}
	if !t.upstream() {
		t.SetFleet(cmd, statusFleet())
	}
	return t.offer(cmd, output.Table, output.Fields)
}

// statusFleet shows the endpoints of several clusters.
func statusFleet() app.Fleet {
	return app.Fleet{
		Shared:    map[string]string{"version": "etcd"},
		Header:    []string{"endpoint", "version", "db size", "is leader", "raft index", "id"},
		OwnStatus: true,
		Problems:  statusProblems,
		Rows: func(result []byte) (rows [][]string, err error) {
			var all []endpointStatus
			if err := json.Unmarshal(result, &all); err != nil {
				return nil, err
			}
			for _, s := range all {
				r := s.Status
				if r == nil {
					rows = append(rows, []string{"failed", s.Endpoint, "-", "-", "-", "-", "-"})
					continue
				}
				status := "ok"
				if len(r.GetErrors()) > 0 {
					status = "warning"
				}
				isLeader := r.GetLeader() == r.GetHeader().GetMemberId()
				rows = append(rows, []string{
					status, s.Endpoint, r.GetVersion(), output.Bytes(r.GetDbSize()), strconv.FormatBool(isLeader), fmt.Sprint(r.GetRaftIndex()),
					output.ID(r.GetHeader().GetMemberId()),
				})
			}
			slices.SortStableFunc(rows, func(a, b []string) int { return strings.Compare(a[1], b[1]) })
			return rows, nil
		},
		Optional: []string{"id", "raft index", "version", "db size"},
	}
}

// statusProblems returns the errors that the members report, such as alarms, each once. The failure names
// the endpoints that did not answer.
func statusProblems(result []byte, failure app.Problem) (problems []app.Problem) {
	var all []endpointStatus
	_ = json.Unmarshal(result, &all) // a failed run may have no result
	var seen []string
	for _, s := range all {
		for _, text := range s.Status.GetErrors() {
			if !slices.Contains(seen, text) {
				seen, problems = append(seen, text), append(problems, app.Problem{Text: statusError(text)})
			}
		}
	}
	return append(problems, failure)
}

// statusError returns an error in a status for people. etcd gives an alarm the ID of its member as a decimal number.
func statusError(text string) string {
	alarm, member := etcd.ParseAlarm(text)
	if member == 0 {
		return strings.TrimSpace(text)
	}
	return "alarm " + alarm + " on member " + output.ID(member)
}

func runEndpointStatus(ctx context.Context, t *tree, args []string, cluster *bool) error {
	c, targets, checked, err := t.looking(ctx, args, cluster)
	if err != nil {
		return err
	}
	all := make([]endpointStatus, len(targets))
	errs, err := t.visit(ctx, c, targets, func(ctx context.Context, i int, client *clientv3.Client) error {
		resp, err := client.Status(ctx, targets[i])
		if err == nil {
			err = t.rightMember(targets[i], resp.Header)
		}
		if err == nil {
			all[i] = endpointStatus{Endpoint: targets[i], Status: (*pb.StatusResponse)(resp)}
		}
		return err
	})
	checked()
	if err != nil {
		return err
	}
	all = answered(t, all, errs, func(i int, s *endpointStatus) {
		s.Endpoint, s.Error = targets[i], errs[i].Error()
		if t.upstream() {
			fmt.Fprintf(t.Err, "Failed to get the status of endpoint %s (%v)\n", targets[i], errs[i])
		}
	})
	if err := t.print(t.statusResult(all)); err != nil {
		return err
	}
	err = t.failed(targets, errs)
	if err != nil && t.upstream() {
		return errPrinted
	}
	return err
}

// answered marks the failed entries. Upstream leaves them out.
func answered[T any](t *tree, all []T, errs []error, mark func(int, *T)) []T {
	var kept []T
	for i := range all {
		if errs[i] != nil {
			mark(i, &all[i])
			if t.upstream() {
				continue
			}
		}
		kept = append(kept, all[i])
	}
	return kept
}

func (t *tree) statusResult(all []endpointStatus) result {
	table := func() ([]string, [][]string) { return t.statusTable(all) }
	return result{
		json:  all,
		table: table,
		optional: []string{
			"downgrade enabled", "downgrade target version", "storage version", "percentage not in use", "raft applied index", "raft term", "quota",
			"raft index", "in use", "version", "is learner", "errors",
		},
		shared: map[string]string{"version": "etcd", "storage version": "storage version", "quota": "quota", "raft term": "raft term"},
		simple: func(w io.Writer) {
			_, rows := table()
			for _, row := range rows {
				fmt.Fprintln(w, strings.Join(row, ", "))
			}
		},
		fields: func(w io.Writer) {
			for _, s := range all {
				t.kvView().status(w, s)
			}
		},
	}
}

func (t *tree) statusTable(all []endpointStatus) ([]string, [][]string) {
	header := []string{
		"endpoint", "ID", "version", "storage version", "db size", "in use", "percentage not in use", "quota", "is leader", "is learner", "raft term",
		"raft index", "raft applied index", "errors", "downgrade target version", "downgrade enabled",
	}
	size := func(n int64) string { return humanize.Bytes(uint64(n)) }
	if !t.forScripts() {
		size = output.Bytes
	}
	var rows [][]string
	for _, s := range all {
		if s.Error != "" {
			row := make([]string, len(header))
			row[0], row[13] = s.Endpoint, s.Error
			if !t.forScripts() && !t.Wide() { // the cause follows the table
				row[13] = "failed"
			}
			rows = append(rows, row)
			continue
		}
		r := s.Status
		quota := size(r.GetDbSizeQuota())
		if r.GetDbSizeQuota() <= 0 && !t.forScripts() { // there is none, or etcd is too old to report it
			quota = ""
		}
		problems := slices.Clone(r.GetErrors())
		if t.OutTTY && !t.upstream() {
			for i, text := range problems {
				problems[i] = statusError(text)
			}
		}
		rows = append(rows, []string{
			s.Endpoint, t.shownID("%x", r.GetHeader().GetMemberId()), r.GetVersion(), r.GetStorageVersion(),
			size(r.GetDbSize()), size(r.GetDbSizeInUse()), unusedPercent(r), quota,
			strconv.FormatBool(r.GetLeader() == r.GetHeader().GetMemberId()), strconv.FormatBool(r.GetIsLearner()),
			fmt.Sprint(r.GetRaftTerm()), fmt.Sprint(r.GetRaftIndex()), fmt.Sprint(r.GetRaftAppliedIndex()), strings.Join(problems, ", "),
			r.GetDowngradeInfo().GetTargetVersion(), strconv.FormatBool(r.GetDowngradeInfo().GetEnabled()),
		})
	}
	return header, rows
}

func unusedPercent(r *pb.StatusResponse) string {
	if r.GetDbSize() == 0 {
		return "0%" // upstream divides by it
	}
	return fmt.Sprintf("%d%%", 100-r.GetDbSizeInUse()*100/r.GetDbSize())
}

func (v kvView) status(w io.Writer, s endpointStatus) {
	if s.Error != "" {
		fmt.Fprintf(w, "\"Endpoint\" : %q\n\"Error\" : %q\n\n", s.Endpoint, s.Error)
		return
	}
	r := s.Status
	v.header(w, r.GetHeader())
	fmt.Fprintf(w, "\"Version\" : %q\n", r.GetVersion())
	fmt.Fprintf(w, "\"StorageVersion\" : %q\n", r.GetStorageVersion())
	fmt.Fprintln(w, `"DBSize" :`, r.GetDbSize())
	fmt.Fprintln(w, `"DBSizeInUse" :`, r.GetDbSizeInUse())
	fmt.Fprintln(w, `"DBSizeQuota" :`, r.GetDbSizeQuota())
	fmt.Fprintln(w, `"Leader" :`, r.GetLeader())
	fmt.Fprintln(w, `"IsLearner" :`, r.GetIsLearner())
	fmt.Fprintln(w, `"RaftIndex" :`, r.GetRaftIndex())
	fmt.Fprintln(w, `"RaftAppliedIndex" :`, r.GetRaftAppliedIndex())
	fmt.Fprintln(w, `"Errors" :`, r.GetErrors())
	fmt.Fprintf(w, "\"Endpoint\" : %q\n", s.Endpoint)
	fmt.Fprintf(w, "\"DowngradeTargetVersion\" : %q\n", r.GetDowngradeInfo().GetTargetVersion())
	fmt.Fprintln(w, `"DowngradeEnabled" :`, r.GetDowngradeInfo().GetEnabled())
	fmt.Fprintln(w)
}
