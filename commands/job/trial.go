package job

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// trialReport is what a test run leaves for the command that has started it through the scheduler.
type trialReport struct {
	Warnings []string `json:"warnings"`
	Trouble  string   `json:"trouble,omitempty"` // why a run that has stored its backup would have failed
}

// isClusterInTrouble reports whether the exit code of a save means that the backup is stored, but that the cluster has lost
// its data or its quorum, or has a corrupt member. The job works, and such a cluster needs it most.
func isClusterInTrouble(code int) bool { return code == app.ExitVerdict || code == app.ExitCannotTell }

func (d Directory) warnOfTrouble(name, trouble string) {
	d.a.Warn("job %s has stored its backup, but its runs will fail while the cluster is in trouble: %s", name, trouble)
}

func (s state) trialFile() string { return string(s) + ".trial" }

// takeTrial returns the report of the last test run, and deletes it. A job of an earlier release leaves none.
func (s state) takeTrial() (r trialReport) {
	raw, _ := regular.ReadFile(s.trialFile(), text.MaxFileSize)
	_ = errors.Join(json.Unmarshal(raw, &r), removeFiles(s.trialFile()))
	return r
}

// testRun runs a job without its lasting effects. A backup is stored, but no retention rule counts it.
func (d Directory) testRun(ctx context.Context, s jobSettings, isDraft bool) error {
	if err := d.checkMonitoring(s); err != nil {
		return cli.Usage(err)
	}
	if err := d.exportVariables(s); err != nil {
		return err
	}
	d.a.Witness = &cli.Witness{}
	try := d.try(ctx, s, time.Now().Add(s.timeLimit), s.kind.Traits().TestFlags...)
	err := d.conclude(s, try)
	var report trialReport
	switch failed, hasFailed := errors.AsType[*commandError](err); {
	case hasFailed && s.kind == scheduler.Backup:
		if try.Result != nil && isClusterInTrouble(try.code) {
			report.Trouble, err = strings.TrimSpace(failed.Error()+"\n"+hint.Of(try.Err)), nil
		}
	case hasFailed && try.code == app.ExitVerdict:
		d.a.Warn("the job works, and has found a problem: %v", failed)
		err = nil
	case err == nil && len(try.troubles()) > 0:
		d.a.Warn("the job works, and has found a problem that will fail it if it lasts: %s", describeTroubles(try.troubles()))
	}
	if report.Trouble != "" && !isDraft {
		d.warnOfTrouble(s.name, try.Message)
	}
	if err == nil && s.kind == scheduler.Defrag {
		d.warnOfDefragRisks(ctx, s)
	}
	if state := d.stateOf(s.name); err == nil && isDraft {
		report.Warnings = append(try.Warnings, d.a.Witness.Outcome().Warnings...)
		raw, _ := json.Marshal(report)
		_ = cmp.Or(state.makeDirectory(), wholefile.Write(state.trialFile(), raw, 0o600)) // the test has passed all the same
	}
	return err
}

// checkMonitoring checks what a test run does not use.
func (d Directory) checkMonitoring(s jobSettings) error {
	for _, key := range urlKeys() {
		if url := s.values.First(key); url != "" {
			if _, err := secretURL(d.environmentOf(s), url); err != nil {
				return fmt.Errorf("%s: %w", key, err)
			}
		}
	}
	path := s.values.First(jobfile.KeyMetricsFile)
	if path == "" {
		return nil
	}
	probe, err := scratch.NewFile(filepath.Dir(path), "etcdkit-test-")
	if err != nil {
		return fmt.Errorf("%s: %w", jobfile.KeyMetricsFile, err)
	}
	return probe.Close()
}

// warnOfDefragRisks looks at a plan for all members, because each of them will need a defragmentation some day.
func (d Directory) warnOfDefragRisks(ctx context.Context, s jobSettings) {
	try := d.call(ctx, s, time.Now().Add(s.timeLimit), io.Discard, io.Discard, "--dry-run", "--all") // a refused plan is complete, too
	outcome, hasPlan := try.Result.(*maintain.Outcome)
	if !hasPlan {
		d.a.Warn("cannot find out which disks the job can check: %s", try.Message)
		return
	}
	members := map[string]bool{}
	var unchecked []string
	for _, action := range outcome.Plan {
		if action.MemberIDHex != "" {
			members[action.MemberIDHex] = true
		}
		if action.Disk == "not checked" {
			unchecked = append(unchecked, action.Member)
		}
	}
	if len(members) == 1 {
		d.a.Warn("the cluster has a single member, and serves no requests while the job defragments it")
	}
	if len(unchecked) > 0 {
		d.a.Warn("the job cannot check the free disk space of %s; a member needs room for a copy of its data", strings.Join(unchecked, ", "))
	}
}
