//go:build bench && linux

package disk

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/tempdir"
)

const (
	// checks is how often the check runs for each user; fioRuns is how often fio runs before and after each.
	checks, fioRuns = 2, 2
	// tolerance is how far p50 and IOPS may be from fio's.
	tolerance = 0.15
	nobody    = 65534
)

// BenchmarkAgainstFio compares the check, with its default options, with fio's job. It runs both as
// this user and, for root, as another one, in the folder that DISK_BENCH_DIR names or a temporary one.
func BenchmarkAgainstFio(b *testing.B) {
	fio := findFio(b)
	users := []int{os.Geteuid()}
	if users[0] == 0 {
		users = append(users, nobody)
	}
	dir, err := os.MkdirTemp(os.Getenv("DISK_BENCH_DIR"), "disk-bench-")
	if err != nil {
		b.Fatal(err)
	}
	defer os.RemoveAll(dir)
	if err := os.Chmod(dir, 0o777); err != nil {
		b.Fatal(err)
	}
	program := filepath.Join(dir, "disk.test")
	tempdir.InstallProgram(b, program)
	for _, user := range users {
		b.Run(fmt.Sprint("user-", user), func(b *testing.B) {
			var theirs, ours []Round
			for i := range checks + 1 {
				for range fioRuns {
					theirs = append(theirs, fioRound(b, fio, dir, user))
				}
				if i < checks {
					ours = append(ours, ownCheck(b, program, dir, user))
				}
			}
			compareWithFio(b, user, theirs, ours)
		})
	}
}

func compareWithFio(b *testing.B, user int, theirs, ours []Round) {
	b.Helper()
	w := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprintf(w, "\nuser %d\tfio\tdisk check\tdifference\tfio's interquartile range\n", user)
	for _, metric := range []Metric{P50, P99, IOPS} {
		of := func(r Round) float64 {
			return map[Metric]float64{P50: r.Fsync.P50Seconds, P99: r.Fsync.P99Seconds, IOPS: r.IOPS}[metric]
		}
		low, their, high := quartiles(theirs, of)
		_, own, _ := quartiles(ours, of)
		difference := (own - their) / their
		fmt.Fprintf(w, "%s\t%s\t%s\t%+.1f %%\t%s to %s\n", metric, metric.Format(their), metric.Format(own), 100*difference, metric.Format(low), metric.Format(high))
		if metric != P99 && math.Abs(difference) > tolerance {
			b.Errorf("user %d: %s differs from fio's by more than %.0f %%", user, metric, 100*tolerance)
		}
	}
}

// outputAs runs a command as a user.
func outputAs(user int, cmd *exec.Cmd) ([]byte, error) {
	if user != os.Geteuid() {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(user), Gid: uint32(user)}}
	}
	cmd.Dir, cmd.Stderr = "/", os.Stderr
	return cmd.Output()
}

// findFio returns the path of fio, which it installs where that is one command.
func findFio(b *testing.B) string {
	b.Helper()
	if path, err := exec.LookPath("fio"); err == nil {
		return path
	}
	if os.Geteuid() == 0 {
		_ = exec.CommandContext(b.Context(), "apt-get", "install", "-y", "-qq", "fio").Run() // the next look tells
	}
	path, err := exec.LookPath("fio")
	if err != nil {
		fmt.Println("\nSKIPPED the comparison with fio, which is not installed: apt-get install fio")
		b.Skip("no fio")
	}
	return path
}

// checkVariable makes the test binary check the folder that it names, and print the report.
const checkVariable = "DISK_BENCH_CHECK"

// loadVariable makes it put to an etcd: "ENDPOINT CLIENTS TIME".
const loadVariable = "DISK_BENCH_LOAD"

func TestMain(m *testing.M) {
	var err error
	switch dir, load := os.Getenv(checkVariable), os.Getenv(loadVariable); {
	case dir != "":
		err = printCheck(dir)
	case load != "":
		err = printLoad(load)
	default:
		os.Exit(m.Run())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// printLoad puts as loadVariable says, and prints how often.
func printLoad(what string) error {
	var endpoint, length string
	var clients int
	if _, err := fmt.Sscan(what, &endpoint, &clients, &length); err != nil {
		return err
	}
	d, err := time.ParseDuration(length)
	if err != nil {
		return err
	}
	if err := syscall.Setpriority(syscall.PRIO_PROCESS, 0, 10); err != nil {
		return err
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	value := strings.Repeat("v", 2200) // with key and framing, a record of 2300 bytes
	var puts atomic.Int64
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() {
			for ctx.Err() == nil {
				if _, err := client.Put(ctx, fmt.Sprintf("key-%d-%d", i, puts.Load()%1000), value); err == nil {
					puts.Add(1)
				}
			}
		})
	}
	all.Wait()
	fmt.Println(puts.Load())
	return nil
}

func printCheck(dir string) error {
	report, err := Check(context.Background(), Options{Dir: dir})
	if report == nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(report)
}

// ownCheck returns the numbers that a check reports.
func ownCheck(b *testing.B, program, dir string, user int) Round {
	b.Helper()
	cmd := exec.CommandContext(b.Context(), program)
	cmd.Env = append(os.Environ(), checkVariable+"="+dir)
	out, err := outputAs(user, cmd)
	if err != nil {
		b.Fatalf("disk check: %v", err)
	}
	var got Report
	if err := json.Unmarshal(out, &got); err != nil || got.Gentle {
		b.Fatalf("disk check: %v; warnings: %v", err, got.Warnings)
	}
	return Round{Fsync: got.Fsync, IOPS: got.IOPS}
}

func fioRound(b *testing.B, fio, dir string, user int) Round {
	b.Helper()
	out, err := outputAs(user, exec.CommandContext(b.Context(), fio, "--name=bench", "--rw=write", "--ioengine=sync", "--fdatasync=1",
		"--bs=2300", "--size=22m", "--directory="+dir, "--unlink=1", "--output-format=json"))
	if err != nil {
		b.Fatalf("fio: %v", err)
	}
	var got struct {
		Jobs []struct {
			Write struct {
				IOPS float64 `json:"iops"`
			} `json:"write"`
			Sync struct {
				Latency struct {
					Percentile map[string]float64 `json:"percentile"`
				} `json:"lat_ns"`
			} `json:"sync"`
		} `json:"jobs"`
	}
	if err := json.Unmarshal(out, &got); err != nil {
		b.Fatalf("fio's answer: %v", err)
	}
	at := func(p float64) float64 {
		return got.Jobs[0].Sync.Latency.Percentile[strconv.FormatFloat(p, 'f', 6, 64)] / 1e9
	}
	return Round{IOPS: got.Jobs[0].Write.IOPS, Fsync: Latency{P50Seconds: at(50), P99Seconds: at(99)}}
}

// quartiles returns the quartiles and the median of a number of the rounds.
func quartiles(rounds []Round, of func(Round) float64) (low, middle, high float64) {
	var all []float64
	for _, r := range rounds {
		all = append(all, of(r))
	}
	slices.Sort(all)
	at := func(q float64) float64 {
		pos := q * float64(len(all)-1)
		i := int(pos)
		if i+1 == len(all) {
			return all[i]
		}
		return all[i] + (pos-float64(i))*(all[i+1]-all[i])
	}
	return at(0.25), at(0.5), at(0.75)
}
