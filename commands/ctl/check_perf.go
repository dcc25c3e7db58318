package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"time"

	"github.com/cheggaaa/pb/v3"
	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/pkg/v3/report"

	"github.com/etcdkit/etcdkit/commands/ctl/internal/load"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/output"
)

// The limits that a cluster must meet to pass.
const (
	perfDuration  = time.Minute
	perfShare     = 0.9 // of the workload's throughput
	perfSlowest   = 0.5 // seconds
	perfStddev    = 0.1 // seconds, upstream's
	perfRMS       = 0.1 // seconds, natively instead of perfStddev
	perfKeySize   = 256
	perfValueSize = 1024
)

const checkPerfHelp = `Writes to the cluster for one minute, at the rate of a workload:

  s(mall)       150 writes/s by   50 clients
  m(edium)    1,000 writes/s by  200 clients
  l(arge)     8,000 writes/s by  500 clients
  xl         15,000 writes/s by 1,000 clients

The cluster passes if it reaches more than 90% of that rate, no write fails, the
slowest write takes at most 0.5 s, and the root mean square of all write times
is at most 0.1 s. This check puts load on the cluster. To measure only a disk,
use "etcdkit disk check".

At the end, also after a signal, it deletes the keys. Their history stays in the
database until the next compaction. --auto-compact deletes the old revisions of
ALL keys, and --auto-defrag defragments the members, followers first.

The command refuses a load that would fill more than 90% of a member's quota.

  etcdkit check perf --load m

Exit codes: 0 passed, 1 failed to run or to clean up, 2 wrong usage, 3 too slow,
5 refused (--force overrides).`

func newCheckPerfCmd(t *tree) *cobra.Command {
	var opts checkOptions
	cmd := &cobra.Command{
		Annotations: app.Changes(0, app.Guarded),
		Use:         "perf [options]", Short: "Test how fast the cluster writes", Long: t.details(checkPerfHelp),
		RunE: t.run(func(ctx context.Context, args []string) error { return runCheckPerf(ctx, t, args, opts) }),
	}
	cmd.Flags().StringVar(&opts.load, "load", "s", "number of keys and clients: s, m, l or xl")
	opts.bind(cmd, "/etcdctl-check-perf/")
	if !t.upstream() {
		cmd.Flags().DurationVar(&opts.duration, "duration", perfDuration, "how long to write to the cluster")
	} else {
		opts.duration = perfDuration
	}
	t.CompleteValues(cmd, "load", "small", "medium", "large", "xLarge")
	return t.offer(cmd)
}

// perfLoad returns the writes a second and the clients of a workload.
func perfLoad(workload string) (writes, clients int) {
	switch workload {
	case "m":
		return 1000, 200
	case "l":
		return 8000, 500
	case "xl":
		return 15000, 1000
	}
	return 150, 50
}

func runCheckPerf(ctx context.Context, t *tree, args []string, opts checkOptions) error {
	check, err := opts.begin(ctx, t, args, perfLoad, "'etcdctl del --prefix "+opts.prefix+"'")
	if err != nil {
		return err
	}
	defer check.close()
	if err := opts.guard(ctx, t, float64(check.amount)*opts.duration.Seconds(), perfKeySize+perfValueSize); err != nil {
		return err
	}
	if t.upstream() { // which cleans up only after this signal
		var stop context.CancelFunc
		ctx, stop = t.Heed(ctx, os.Interrupt)
		defer stop()
	}
	client := check.clients[0]
	bar := t.secondsBar(ctx, opts.duration)
	stats := load.Run(ctx, check.clients, load.Options{
		Prefix: opts.prefix, KeySize: perfKeySize, ValueSize: perfValueSize, Rate: check.amount, Duration: opts.duration, Timeout: t.writeTimeout(),
	}, func() {})
	bar()
	if t.upstream() {
		return t.upstreamPerf(ctx, client, opts, stats, check.amount)
	}
	cleanErr := t.cleanUp(ctx, client, opts)
	if err := context.Cause(ctx); err != nil {
		return errors.Join(cleanErr, err)
	}
	p := newPerfResult(stats, check.amount, cleaning{SizeBefore: check.sizeBytes, SizeAfter: t.dbSize(ctx, client)})
	p.Pass = p.Pass && p.quick()
	p.OK = p.Pass && cleanErr == nil
	if cleanErr != nil {
		p.Cleaning.Error = cleanErr.Error()
	}
	if err := errors.Join(t.print(p.result()), cleanErr); err != nil {
		return err
	}
	if !p.Pass {
		return cli.Verdict(errors.New("the cluster is too slow for this load"))
	}
	return nil
}

// secondsBar shows the seconds that have passed, and returns what ends it.
func (t *tree) secondsBar(ctx context.Context, d time.Duration) (stop func()) {
	if !t.upstream() {
		start := time.Now()
		return t.showProgress(func() string {
			return fmt.Sprintf("%d of %d s", min(time.Since(start), d)/time.Second, d/time.Second)
		})
	}
	bar := pb.New(int(d / time.Second))
	bar.SetWriter(t.Err)
	bar.Start()
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for range int(d / time.Second) {
			select {
			case <-tick.C:
				bar.Add(1)
			case <-ctx.Done():
				return
			}
		}
	}()
	return func() { cancel(); <-done; bar.Finish() }
}

// perfResult is the answer of check perf.
type perfResult struct {
	Pass             bool           `json:"pass"`
	WritesPerSecond  float64        `json:"writesPerSecond"`
	WantedPerSecond  int            `json:"wantedPerSecond"`
	SlowestSeconds   float64        `json:"slowestSeconds"`
	DeviationSeconds float64        `json:"standardDeviationSeconds"`
	RMSSeconds       float64        `json:"rootMeanSquareSeconds"`
	Errors           map[string]int `json:"errors,omitempty"`
	Cleaning         cleaning       `json:"cleanup"`
	OK               bool           `json:"ok"` // true exactly if the exit code is 0
}

func newPerfResult(s report.Stats, writes int, c cleaning) perfResult {
	p := perfResult{
		WritesPerSecond: finiteOrZero(s.RPS), WantedPerSecond: writes, SlowestSeconds: finiteOrZero(s.Slowest), DeviationSeconds: finiteOrZero(s.Stddev),
		RMSSeconds: finiteOrZero(math.Hypot(s.Average, s.Stddev)), Errors: s.ErrorDist, Cleaning: c,
	}
	p.Pass = len(p.Errors) == 0 && p.fast() && p.SlowestSeconds <= perfSlowest
	return p
}

// finiteOrZero replaces NaN and infinity with 0, for a run without successful writes.
func finiteOrZero(f float64) float64 {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return 0
	}
	return f
}

// even is upstream's check of the standard deviation. Writes that are all equally
// slow pass it.
func (p perfResult) even() bool { return p.DeviationSeconds <= perfStddev }

// quick checks the root mean square. It grows with every write time, so a slower
// cluster never passes if a faster one fails.
func (p perfResult) quick() bool { return p.RMSSeconds <= perfRMS }

func (p perfResult) fast() bool { return p.WritesPerSecond/float64(p.WantedPerSecond) > perfShare }

func (p perfResult) result() result {
	return result{native: p, routine: p.OK, simple: func(w io.Writer) {
		p.write(w, func() {
			printCriterion(w, p.quick(), fmt.Sprintf("PASS: Root mean square of the writes is %fs", p.RMSSeconds), fmt.Sprintf("Root mean square of the writes too high: %fs", p.RMSSeconds))
		})
		fmt.Fprintf(w, "database size %s before, %s after\n", output.Bytes(p.Cleaning.SizeBefore), output.Bytes(p.Cleaning.SizeAfter))
	}}
}

// write prints the result like etcdctl. Only the line about the spread differs.
func (p perfResult) write(w io.Writer, spread func()) {
	printErrorCounts(w, p.Errors)
	perSecond := int(p.WritesPerSecond) + 1
	printCriterion(w, p.fast(), fmt.Sprintf("PASS: Throughput is %d writes/s", perSecond), fmt.Sprintf("FAIL: Throughput too low: %d writes/s", perSecond))
	printCriterion(w, p.SlowestSeconds <= perfSlowest, fmt.Sprintf("PASS: Slowest request took %fs", p.SlowestSeconds), fmt.Sprintf("Slowest request took too long: %fs", p.SlowestSeconds))
	spread()
	printCriterion(w, p.Pass, "PASS", "FAIL")
}

func printCriterion(w io.Writer, ok bool, good, bad string) {
	if ok {
		fmt.Fprintln(w, good)
	} else {
		fmt.Fprintln(w, bad)
	}
}

// upstreamPerf cleans up and reports like etcdctl.
func (t *tree) upstreamPerf(ctx context.Context, client *clientv3.Client, opts checkOptions, stats report.Stats, writes int) error {
	revision, err := load.Remove(ctx, client, opts.prefix)
	if err != nil {
		fmt.Fprintf(t.Out, "FAIL: Cleanup failed during key deletion: ERROR(%v)\n", errors.Unwrap(err))
	}
	if err := t.upstreamCleanUp(ctx, client, opts, revision); err != nil {
		return err
	}
	p := newPerfResult(stats, writes, cleaning{})
	p.Pass = p.Pass && p.even()
	p.write(t.Out, func() {
		printCriterion(t.Out, p.even(), fmt.Sprintf("PASS: Stddev is %fs", p.DeviationSeconds), fmt.Sprintf("Stddev too high: %fs", p.DeviationSeconds))
	})
	if !p.Pass {
		return errPrinted
	}
	return nil
}
