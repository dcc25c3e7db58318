package slowlog_test

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/slowlog"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// truthFile stands beside the logs of an incident.
const truthFile = "truth.json"

// truth is what a test has done to a cluster. slowlog does not get to see it.
type truth struct {
	Cause         slowlog.Cause `json:"cause"`
	Since         time.Time     `json:"since"` // when the preparation has ended
	GuiltyRange   string        `json:"guiltyRange,omitempty"`
	GuiltyClient  string        `json:"guiltyClient,omitempty"`
	PausedInSyncs bool          `json:"pausedInSyncs,omitempty"` // each pause of the member fell into a sync
	// MayBeUnnoticed means that the fault is so mild that etcd may have logged nothing.
	MayBeUnnoticed bool `json:"mayBeUnnoticed,omitempty"`
}

// TestLongCauses judges logs that real servers have written, so its result does not depend on the load of this machine.
// To replace them, run this on an idle machine, with -keep-logs naming the absolute path of testdata/causes:
//
//	go test -run TestLongCausesOfNewLogs ./commands/slowlog -seeds 3 -keep-logs DIR
func TestLongCauses(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	incidents, err := os.ReadDir("testdata/causes")
	if err != nil || len(incidents) == 0 {
		t.Fatalf("found no kept logs: %v", err)
	}
	for _, incident := range incidents {
		t.Run(incident.Name(), func(t *testing.T) {
			t.Parallel()
			judge(t, filepath.Join("testdata/causes", incident.Name()))
		})
	}
}

// keep writes the truth of an incident into a directory, and the log of each member.
func keep(t *testing.T, dir string, what truth, logs map[string]string) {
	t.Helper()
	raw, err := json.Marshal(what)
	if err := cmp.Or(err, os.MkdirAll(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	writeFile(t, dir, truthFile, string(raw)+"\n")
	for member, log := range logs {
		var zipped bytes.Buffer
		w := gzip.NewWriter(&zipped)
		_, _ = w.Write([]byte(log)) // a Buffer does not fail
		_ = w.Close()
		writeFile(t, dir, member+".log.gz", zipped.String())
	}
}

// judge gives the command only the logs that keep has written, and compares its report with the truth.
func judge(t *testing.T, dir string) {
	var want truth
	raw, err := os.ReadFile(filepath.Join(dir, truthFile))
	logs, globErr := filepath.Glob(filepath.Join(dir, "*.log.gz"))
	if err := cmp.Or(err, globErr, json.Unmarshal(raw, &want)); err != nil {
		t.Fatal(err)
	}
	args := append([]string{"slowlog", "--since", want.Since.Format(time.RFC3339Nano)}, logs...)
	_, text, _ := clitest.Kit(t, args...)
	code, out, errs := clitest.Kit(t, append(args, "-o", "json")...)
	var report slowlog.Report
	hasNoMessage := want.MayBeUnnoticed && strings.Contains(errs, "found no message of etcd since")
	if err := json.Unmarshal([]byte(out), &report); !hasNoMessage && (err != nil || code != 0) {
		t.Fatalf("exit code %d, %v: %s", code, err, errs)
	}
	if want.MayBeUnnoticed && report.Totals.SlowRequests == 0 {
		t.Skip("etcd has logged no slow request")
	}
	if len(report.Periods) == 0 {
		t.Fatalf("no slow period:\n%s", text)
	}
	// A busy machine adds short periods of its own.
	worst := slices.MaxFunc(report.Periods, func(a, b slowlog.Period) int { return cmp.Compare(a.DelaySeconds, b.DelaySeconds) })
	if want.PausedInSyncs && strings.Contains(worst.Evidence, "a paused process") {
		t.Log("each pause fell into a sync, and the report says that the log cannot show the cause")
		return
	}
	t.Logf("named %s for %d slow requests", worst.Cause, worst.SlowRequests)
	for _, p := range report.Periods {
		if !slices.Contains([]string{"", want.GuiltyRange}, p.Range) || !slices.Contains([]string{"", want.GuiltyClient}, p.Client) {
			t.Errorf("a harmless client is blamed:\n%s", text)
		}
	}
	got := [...]string{string(worst.Cause), worst.Range, worst.Client}
	if want := [...]string{string(want.Cause), want.GuiltyRange, want.GuiltyClient}; got != want {
		t.Errorf("got %q, want %q:\n%s", got, want, text)
	}
}
