package disk_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/tempdir"
)

// quick is a short measurement. A busy disk may need a second for each sync.
func quick(dir string) disk.Options {
	return disk.Options{
		Dir: dir, Size: 120 * 2300, Rounds: 3, Duration: 10 * time.Minute, SkipBandwidth: true, Force: true,
		Require: disk.Requirements{{Metric: disk.Max, Limit: 3600}},
	}
}

func TestCheckMeasuresEveryRound(t *testing.T) {
	need.FirstTier(t)
	opts := quick(tempdir.New(t))
	var told, total int64
	opts.Progress = func(done, of int64) { told, total = max(told, done), of }
	report, err := disk.Check(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	if len(report.Rounds) != 3 || report.Verdict != disk.OK || report.Fsync.Count != 120 {
		t.Errorf("%d rounds, verdict %q, %d syncs; want 3, ok, 120", len(report.Rounds), report.Verdict, report.Fsync.Count)
	}
	f := report.Fsync
	ordered := []float64{0, f.MinSeconds, f.P50Seconds, f.P90Seconds, f.P95Seconds, f.P99Seconds, f.P999Seconds, f.MaxSeconds}
	for i := 1; i < len(ordered); i++ {
		if ordered[i] < ordered[i-1] {
			t.Errorf("percentiles are not in order: %v", ordered)
		}
	}
	var counted int64
	for _, b := range report.Histogram {
		counted += b.Count
	}
	if counted != 3*120 {
		t.Errorf("the histogram counts %d syncs, want those of all rounds: 360", counted)
	}
	if told == 0 || total != 4*120*2300 {
		t.Errorf("progress told %d of %d bytes, want a total of warm-up and rounds", told, total)
	}
	if report.Filesystem.Type == "" || report.Filesystem.Type == "unknown" {
		t.Skipf("no filesystem facts on this system")
	}
}

func TestACheckNamesItsOwnLimit(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	root := t.TempDir()
	write := func(name, text string) {
		name = filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Error(err)
		}
	}
	write("proc/self/cgroup", "0::/a\n")
	write("sys/fs/cgroup/a/io.max", "8:0 wbps=max wiops=40\n8:16 wbps=max wiops=7\n")
	opts := quick(tempdir.New(t))
	opts.Root, opts.Rounds, opts.Require = os.DirFS(root), 1, disk.Requirements{{Metric: disk.Max, Limit: 1e-12}}
	opts.Progress = func(int64, int64) { write("sys/fs/cgroup/a/io.stat", "8:0 wios=9\n") }
	report, err := disk.Check(t.Context(), opts)
	if !errors.Is(err, disk.ErrTooSlow) {
		t.Fatal(err)
	}
	warnings := fmt.Sprint(report.Warnings)
	if !strings.Contains(warnings, "wiops=40") || strings.Contains(warnings, "wiops=7") || !strings.Contains(hint.Of(err), "io.max") {
		t.Errorf("got %s, and the next step %q", warnings, hint.Of(err))
	}
}

func TestAFolderThatDoesNotExistYetIsMeasuredInItsParent(t *testing.T) {
	need.FirstTier(t)
	base, target := tempdir.New(t), tempdir.New(t)
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(filepath.Join(target, "etcd"), link); err != nil {
		t.Skip(err)
	}
	for dir, want := range map[string]string{filepath.Join(base, "var", "lib", "etcd"): base, link: target} {
		opts := quick(dir)
		opts.Rounds = 1
		report, err := disk.Check(t.Context(), opts)
		if err != nil || report.Path != dir || report.MeasuredIn != want {
			t.Fatalf("got %+v, %v; want %s measured in %s", report, err, dir, want)
		}
		wantEmpty(t, want)
	}
}

// endless is more than any disk syncs in a second, and little enough for a small disk.
const endless = 256 << 20

func bulk(o *disk.Options, p disk.Pattern) {
	o.Pattern, o.Size, o.Rounds = p, 8<<20, 2
	o.Require = disk.Requirements{{Metric: disk.WriteRate, Limit: 1}}
}

func TestLongNothingStaysBehind(t *testing.T) {
	need.SecondTier(t)
	for name, change := range map[string]func(*disk.Options){
		"after a run":             func(*disk.Options) {},
		"with several writers":    func(o *disk.Options) { o.Jobs = 3 },
		"with O_DSYNC":            func(o *disk.Options) { o.ODSync = true },
		"with etcd's log":         func(o *disk.Options) { o.Pattern, o.Rounds = disk.WAL, 1 },
		"with batches":            func(o *disk.Options) { o.Pattern, o.Rounds, o.Jobs, o.Size = disk.WAL, 1, 10, 10*o.Size },
		"as a member":             func(o *disk.Options) { o.Pattern, o.Rounds = disk.Etcd, 1 },
		"as a busy member":        func(o *disk.Options) { o.Pattern, o.Rounds, o.Jobs, o.Size = disk.Etcd, 1, 4, 4*o.Size },
		"with bulk data":          func(o *disk.Options) { bulk(o, disk.Sequential) },
		"at random":               func(o *disk.Options) { bulk(o, disk.Random) },
		"with bulk data after it": func(o *disk.Options) { o.Rounds, o.SkipBandwidth = 1, false },
		"of the sizes in between": func(o *disk.Options) { o.Size += 17 },
	} {
		t.Run(name, func(t *testing.T) {
			opts := quick(tempdir.New(t))
			change(&opts)
			if _, err := disk.Check(t.Context(), opts); err != nil {
				t.Fatal(err)
			}
			wantEmpty(t, opts.Dir)
		})
	}
}

func TestAnInterruptedRunEndsWithItsCauseAndLeavesNothing(t *testing.T) {
	need.FirstTier(t)
	for _, pattern := range []disk.Pattern{disk.Fio, disk.WAL, disk.Etcd} {
		t.Run(string(pattern), func(t *testing.T) {
			opts := quick(tempdir.New(t))
			opts.Pattern, opts.Size = pattern, 16<<20
			stop := errors.New("interrupted by SIGTERM")
			ctx, cancel := context.WithCancelCause(t.Context())
			opts.Progress = func(int64, int64) { cancel(stop) }
			if _, err := disk.Check(ctx, opts); !errors.Is(err, stop) {
				t.Errorf("got %v, want the cause of the interruption", err)
			}
			wantEmpty(t, opts.Dir)
		})
	}
}

func TestWhatKilledRunsLeftIsSwept(t *testing.T) {
	need.FirstTier(t)
	dir := tempdir.New(t)
	left := filepath.Join(dir, ".etcdkit-disk-killed")
	foreign := filepath.Join(dir, ".etcdkit-disk-of-somebody-else")
	for _, path := range []string{filepath.Join(left, "etcdkit-disk-check"), filepath.Join(left, "0"), filepath.Join(foreign, "data")} {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := disk.Check(t.Context(), quick(dir)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(left); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the directory of a killed run is still there: %v", err)
	}
	if _, err := os.Stat(filepath.Join(foreign, "data")); err != nil {
		t.Errorf("a directory without our marker was touched: %v", err)
	}
}

func TestRefusals(t *testing.T) {
	need.FirstTier(t)
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		opts disk.Options
		want error
		text string
	}{
		"a directory below a file":        {disk.Options{Dir: filepath.Join(file, "etcd")}, disk.ErrCannotMeasure, "not a directory"},
		"a file":                          {disk.Options{Dir: file}, disk.ErrCannotMeasure, "not a directory"},
		"a device":                        {disk.Options{Dir: os.DevNull}, disk.ErrCannotMeasure, "it is a device"},
		"a negative size":                 {disk.Options{Dir: "/", Size: -1}, disk.ErrOptions, "size"},
		"a block larger than the size":    {disk.Options{Dir: "/", Size: 10, Block: 11}, disk.ErrOptions, "larger than the size"},
		"too many writers":                {disk.Options{Dir: "/", Jobs: 1 << 20}, disk.ErrOptions, "jobs"},
		"a put that etcd does not take":   {disk.Options{Dir: "/", Pattern: disk.Etcd, Block: 2 << 20}, disk.ErrOptions, "too large for pattern etcd"},
		"an unknown pattern":              {disk.Options{Dir: "/", Pattern: "vinyl"}, disk.ErrOptions, "vinyl"},
		"too few syncs to judge a p99 by": {disk.Options{Dir: tempdir.New(t), Size: 10 * 2300, SkipBandwidth: true, Force: true}, disk.ErrCannotMeasure, "10 syncs are too few"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := disk.Check(t.Context(), tc.opts)
			if !errors.Is(err, tc.want) || !strings.Contains(err.Error(), tc.text) {
				t.Errorf("got %v, want %v with %q", err, tc.want, tc.text)
			}
		})
	}
}

func TestALimitThatIsNotMeasuredIsRefusedBeforeTheRun(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	for name, tc := range map[string]struct {
		opts    disk.Options
		require disk.Metric
		next    string // "" if the metric is measured
	}{
		"IOPS of bulk data":          {disk.Options{Pattern: disk.Random}, disk.IOPS, "omit --pattern random"},
		"a latency of bulk data":     {disk.Options{Pattern: disk.Sequential}, disk.P99, "omit --pattern sequential"},
		"a skipped bandwidth":        {disk.Options{SkipBandwidth: true}, disk.ReadRate, "omit --skip-bandwidth"},
		"bandwidth at reduced load":  {disk.Options{Gentle: true}, disk.WriteRate, "omit --gentle"},
		"bulk data is never skipped": {disk.Options{Pattern: disk.Random, SkipBandwidth: true}, disk.WriteRate, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			opts := tc.opts
			opts.Dir, opts.Size, opts.Block, opts.Rounds, opts.Force = tempdir.New(t), 4096, 4096, 1, true
			opts.Require = disk.Requirements{{Metric: tc.require, Limit: 1}}
			report, err := disk.Check(t.Context(), opts)
			isRefused := report == nil && errors.Is(err, disk.ErrCannotMeasure)
			if isRefused != (tc.next != "") || !strings.Contains(hint.Of(err), tc.next) {
				t.Errorf("refused %t: %v, hint %q; want hint %q", isRefused, err, hint.Of(err), tc.next)
			}
		})
	}
}

// TestAShortRoundIsCut also shows that a slow disk cannot make a run endless.
func TestAShortRoundIsCut(t *testing.T) {
	need.FirstTier(t)
	opts := quick(tempdir.New(t))
	opts.Size, opts.Rounds, opts.Duration = endless, 1, 300*time.Millisecond
	report, err := disk.Check(t.Context(), opts)
	if err != nil && !errors.Is(err, disk.ErrCannotMeasure) { // a very slow disk syncs too few times
		t.Fatal(err)
	}
	if r := report.Rounds[0]; r.Complete || r.TookSeconds < 0.3 {
		t.Errorf("complete %v after %.2f s, want a round that was cut after 0.3 s", r.Complete, r.TookSeconds)
	}
}

// TestJSONContract pins the names that scripts rely on.
func TestJSONContract(t *testing.T) {
	need.FirstTier(t)
	report, err := disk.Check(t.Context(), quick(tempdir.New(t)))
	if err != nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(report)
	if err != nil {
		t.Fatal(err)
	}
	var got map[string]any
	if err := json.Unmarshal(b, &got); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"path", "filesystem", "fsync", "iops", "bytesPerSecond", "rounds", "verdict", "class", "histogram"} {
		if _, ok := got[name]; !ok {
			t.Errorf("no %q in %s", name, b)
		}
	}
	fsync := got["fsync"].(map[string]any)
	for _, name := range []string{"p50Seconds", "p90Seconds", "p99Seconds", "p999Seconds", "maxSeconds", "meanSeconds"} {
		if v, ok := fsync[name].(float64); !ok || v <= 0 {
			t.Errorf("fsync.%s is %v, want a time", name, fsync[name])
		}
	}
}

func wantEmpty(t *testing.T, dir string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) > 0 {
		t.Errorf("left behind: %v, %v", entries, err)
	}
}
