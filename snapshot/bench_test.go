//go:build bench && unix

package snapshot_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/etcdkit/etcdkit/internal/testing/azuretest"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/internal/testing/reference"
	"github.com/etcdkit/etcdkit/internal/testing/s3test"
)

const (
	benchRounds = 5
	benchValue  = 10_000
	benchBatch  = 10_000 // keys written at a time
	// benchMB is the size of the database, unless BACKUP_BENCH_MB sets another. A save
	// examines all of it.
	benchMB      = 900
	azureBenchMB = 1335 // 1.4 GB
)

// contender is one way to take a backup, run as a process of its own.
type contender struct {
	name  string
	bare  *contender         // the same without any check; nil if there is nothing to compare with
	steps func() []*exec.Cmd // one after the other
	took  []time.Duration
	peak  int64         // bytes resident
	cpu   time.Duration // of all rounds but the first
}

func (c *contender) run(b *testing.B, round int) {
	b.Helper()
	start := time.Now()
	for _, cmd := range c.steps() {
		var complaint bytes.Buffer
		cmd.Stderr = &complaint
		if err := cmd.Run(); err != nil {
			b.Fatalf("%s: %v\n%s", c.name, err, &complaint)
		}
		if usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
			c.peak = max(c.peak, usage.Maxrss<<10) // kibibytes on Linux
		}
		if round > 0 {
			c.cpu += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		}
	}
	if round > 0 { // the first warms up
		c.took = append(c.took, time.Since(start))
	}
}

func (c *contender) median() time.Duration {
	slices.Sort(c.took)
	return c.took[len(c.took)/2]
}

// BenchmarkSave takes backups of a large database in turn: by etcdkit to S3 and
// into a pipe, plain and compressed, each beside a bare pipe that checks nothing;
// and by upstream's etcdctl to a file, also with rclone to S3. It needs bin/etcdkit,
// which make bench builds.
func BenchmarkSave(b *testing.B) {
	size := benchSize(b, benchMB)
	r := newRig(b, size)
	r.s3 = s3test.Start(b, s3test.Options{})
	r.bucket, r.environ = r.s3.Bucket(b), append(r.s3.Environ(), "AZURE_STORAGE_CONNECTION_STRING=")
	compare(b, slices.Concat(r.pair("s3://", ""), r.pair("s3://", "zstd"), r.pair("-", ""), r.pair("-", "zstd"), r.upstream()), size)
	if _, err := exec.LookPath("rclone"); err != nil {
		fmt.Println("\nNOT MEASURED: etcdctl snapshot save, then rclone copyto: rclone is not installed (apt-get install rclone)")
	}
}

// BenchmarkSaveToAzure saves to Azurite, beside a bare pipe into the same emulator.
func BenchmarkSaveToAzure(b *testing.B) {
	azure, size := azuretest.Start(b), benchSize(b, azureBenchMB)
	r := newRig(b, size)
	r.bucket = azure.Container(b)
	r.environ = []string{"AZURE_STORAGE_CONNECTION_STRING=AccountName=" + azuretest.Account + ";AccountKey=" + azure.Key + ";BlobEndpoint=" + azure.URL, envURL + "=" + r.bucket}
	compare(b, r.pair("azblob://"+r.bucket+"/", ""), size)
}

// newRig starts etcd with a database of size MB.
func newRig(b *testing.B, size int) *rig {
	b.Helper()
	program, err := filepath.Abs("../bin/etcdkit")
	if err != nil {
		b.Fatal(err)
	}
	if _, err := os.Stat(program); err != nil {
		b.Fatal("run it by: make bench PKG=./snapshot")
	}
	etcd := etcdtest.StartServers(b, etcdtest.ServerOptions{Flags: []string{"--quota-backend-bytes=8000000000"}}).Members[0]
	client := etcdtest.Client(b, etcd.Endpoint)
	for i := 0; i*benchBatch*benchValue < size<<20; i++ {
		etcdtest.Fill(b, client, fmt.Sprintf("/registry/bench/%d/", i), benchBatch, benchValue)
	}
	return &rig{b: b, program: program, etcd: etcd.Endpoint, dir: b.TempDir()}
}

func compare(b *testing.B, all []*contender, size int) {
	b.Helper()
	for round := range benchRounds + 1 {
		for i := range all { // nobody always comes first
			all[(i+round)%len(all)].run(b, round)
		}
	}
	report(all, size)
	for _, c := range all {
		if c.bare != nil {
			b.ReportMetric(c.ratio(), strings.ReplaceAll(c.name, " ", "-")+"/bare")
		}
	}
}

// rig is what the contenders work with.
type rig struct {
	b                          *testing.B
	program, etcd, bucket, dir string
	s3                         *s3test.Server
	environ                    []string // the account of the store
}

func (r *rig) command(env []string, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(r.b.Context(), name, args...)
	cmd.Env = slices.Concat(os.Environ(), r.environ, env)
	return cmd
}

// pair returns a save by etcdkit to a store or to a pipe, and the same without any check.
func (r *rig) pair(target, compress string) []*contender {
	args := []string{"--endpoints", r.etcd, "snapshot", "save", target, "--quiet"}
	bareEnv := []string{envVictim + "=" + barePipe, envEtcd + "=" + r.etcd, envCompress + "=" + compress}
	if target == "s3://" {
		args[4] += r.bucket + "/bench" + compress + "/"
		args = append(args, "--s3-endpoint", r.s3.URL, "--keep-last", "1")
		bareEnv = append(bareEnv, envS3+"="+r.s3.URL, envURL+"="+r.bucket)
	}
	name := "save " + strings.TrimSuffix(target, r.bucket+"/")
	if compress != "" {
		args, name = append(args, "--compress", compress), name+" --compress "+compress
	}
	bare := &contender{name: "  the same without checks", steps: func() []*exec.Cmd { return []*exec.Cmd{r.command(bareEnv, os.Args[0])} }}
	return []*contender{{name: name, bare: bare, steps: func() []*exec.Cmd {
		return []*exec.Cmd{r.command([]string{"XDG_STATE_HOME=" + r.dir}, r.program, args...)}
	}}, bare}
}

// upstream returns a save by etcdctl to a file, and the same with an upload by rclone.
func (r *rig) upstream() []*contender {
	file := filepath.Join(r.dir, "upstream.db")
	save := func() []*exec.Cmd {
		return []*exec.Cmd{r.command(nil, reference.Path(r.b, reference.Etcdctl), "--endpoints", r.etcd, "snapshot", "save", file)}
	}
	all := []*contender{{name: "etcdctl snapshot save FILE", steps: save}}
	rclone, err := exec.LookPath("rclone")
	if err != nil {
		return all
	}
	env := []string{
		"AWS_CA_BUNDLE=", "RCLONE_CONFIG=" + os.DevNull, "RCLONE_CONFIG_BENCH_TYPE=s3", "RCLONE_CONFIG_BENCH_PROVIDER=Other", "RCLONE_CONFIG_BENCH_ENV_AUTH=true",
		"RCLONE_CONFIG_BENCH_ENDPOINT=" + r.s3.URL, "RCLONE_CONFIG_BENCH_REGION=" + s3test.Region, "RCLONE_CONFIG_BENCH_FORCE_PATH_STYLE=true",
	}
	return append(all, &contender{name: "the same, then rclone copyto --s3-chunk-size 64Mi", steps: func() []*exec.Cmd {
		return append(save(), r.command(env, rclone, "copyto", "--s3-chunk-size", "64Mi", "--s3-no-check-bucket", file, "bench:"+r.bucket+"/rclone.db"))
	}})
}

func benchSize(b *testing.B, size int) int {
	b.Helper()
	if s := os.Getenv("BACKUP_BENCH_MB"); s != "" {
		n, err := strconv.Atoi(s)
		if err != nil {
			b.Fatal(err)
		}
		size = n
	}
	return size
}

// ratio is the time that a save takes, measured by that of the bare pipe.
func (c *contender) ratio() float64 { return float64(c.median()) / float64(c.bare.median()) }

func report(all []*contender, size int) {
	fmt.Printf("\nsaving a database of %d MB, medians of %d rounds taken in turn\n\n", size, benchRounds)
	w := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, "\tmedian\trelative time\tCPU time\tpeak memory\t")
	for _, c := range all {
		ratio := ""
		if c.bare != nil {
			ratio = fmt.Sprintf("%.2f", c.ratio())
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d MiB\t\n", c.name, c.median().Round(10*time.Millisecond), ratio, (c.cpu / benchRounds).Round(10*time.Millisecond), c.peak>>20)
	}
	_ = w.Flush()
}
