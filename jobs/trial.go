package jobs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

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
func isClusterInTrouble(code int) bool { return code == exitVerdict || code == exitCannotTell }

func (d Directory) warnOfTrouble(name, trouble string) {
	d.Log.Warn("job %s has stored its backup, but its runs will fail while the cluster is in trouble: %s", name, trouble)
}

func (s state) trialFile() string { return string(s) + ".trial" }

// takeTrial returns the report of the last test run, and deletes it. A failed run leaves no report.
func (s state) takeTrial() (r trialReport) {
	raw, _ := regular.ReadFile(s.trialFile(), text.MaxFileSize)
	_ = errors.Join(json.Unmarshal(raw, &r), removeFiles(s.trialFile()))
	return r
}

// warningRecorder is a Log that also keeps its warnings.
type warningRecorder struct {
	Log
	warnings []string
}

func (l *warningRecorder) Warn(format string, args ...any) {
	l.warnings = append(l.warnings, fmt.Sprintf(format, args...))
	l.Log.Warn(format, args...)
}

// testRun runs a job without its lasting effects. A backup is stored, but no retention rule counts it.
func (r runner) testRun(ctx context.Context, s jobSettings, isDraft bool) error {
	if err := r.checkMonitoring(ctx, s); err != nil {
		return invalid(err)
	}
	if err := r.exportVariables(s); err != nil {
		return err
	}
	log := &warningRecorder{Log: r.Log}
	r.Log = log
	line := r.commandLine(s, s.kind.Traits().TestFlags...)
	if isDraft { // this is the test of job apply
		line.HowToCreate = r.howToCreateAgain(s)
	}
	try := r.try(ctx, line, time.Now().Add(s.timeLimit))
	err := r.conclude(s, try)
	var report trialReport
	switch failed, hasFailed := errors.AsType[*CommandError](err); {
	case hasFailed && s.kind == scheduler.Backup:
		if try.Result != nil && isClusterInTrouble(try.Code) {
			report.Trouble, err = strings.TrimSpace(failed.Error()+"\n"+hint.Of(try.Err)), nil
		}
	case hasFailed && try.Code == exitVerdict:
		r.Log.Warn("the job works, and has found a problem: %v", failed)
		err = nil
	case err == nil && len(try.troubles()) > 0:
		r.Log.Warn("the job works, and has found a problem that will fail it if it lasts: %s", describeTroubles(try.troubles()))
	}
	if report.Trouble != "" && !isDraft {
		r.warnOfTrouble(s.name, try.Message)
	}
	if err == nil && s.kind == scheduler.Defrag {
		r.warnOfDefragRisks(ctx, s)
	}
	if state := r.stateOf(s.name); err == nil && isDraft {
		report.Warnings = append(try.Warnings, log.warnings...)
		raw, _ := json.Marshal(report)
		_ = cmp.Or(state.makeDirectory(), wholefile.Write(state.trialFile(), raw, 0o600)) // the test has passed all the same
	}
	return err
}

// checkMonitoring checks what a test run does not use.
func (d Directory) checkMonitoring(ctx context.Context, s jobSettings) error {
	if err := d.checkURLs(s); err != nil {
		return err
	}
	path := s.values.First(jobfile.KeyMetricsFile)
	if path == "" {
		return nil
	}
	probe, err := scratch.NewFile(ctx, filepath.Dir(path), "etcdkit-test-")
	if err != nil {
		return fmt.Errorf("%s: %w", jobfile.KeyMetricsFile, err)
	}
	return probe.Close()
}

// warnOfDefragRisks looks at a plan for all members, because each of them will need a defragmentation some day.
func (r runner) warnOfDefragRisks(ctx context.Context, s jobSettings) {
	plan := r.commandLine(s, "--dry-run", "--all")
	plan.IsSilent = true
	try := r.try(ctx, plan, time.Now().Add(s.timeLimit)) // a refused plan is complete, too
	outcome, hasPlan := try.Result.(*maintain.Outcome)
	if !hasPlan {
		r.Log.Warn("cannot find out which disks the job can check: %s", try.Message)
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
		r.Log.Warn("the cluster has a single member, and serves no requests while the job defragments it")
	}
	if len(unchecked) > 0 {
		r.Log.Warn("the job cannot check the free disk space of %s; a member needs room for a copy of its data", strings.Join(unchecked, ", "))
	}
}
