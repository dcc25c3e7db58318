package job

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/backupjob"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/config/jobfile"
	"github.com/etcdkit/etcdkit/internal/scratch"
)

// testRun runs a job without its lasting effects, except that a backup is stored. job set repeats its warnings.
func (d Directory) testRun(ctx context.Context, s settings) error {
	if err := d.checkMonitoring(s); err != nil {
		return cli.Usage(err)
	}
	if err := d.exportVariables(s); err != nil {
		return err
	}
	harmless := map[backupjob.Kind][]string{backupjob.Backup: {backupjob.NoPrune}, backupjob.Defrag: {"--dry-run"}}
	err := d.execute(ctx, s, harmless[s.kind]...)
	if failed, ok := errors.AsType[*commandError](err); ok && failed.exit.Code == app.ExitVerdict && s.kind != backupjob.Backup {
		d.a.Warn("the job works, and has found a problem: %v", failed)
		err = nil
	}
	if err == nil && s.kind == backupjob.Defrag {
		d.warnOfDefragRisks(ctx, s)
	}
	return err
}

// checkMonitoring checks what a test run does not use.
func (d Directory) checkMonitoring(s settings) error {
	if url := s.values.First(jobfile.KeyPingURL); url != "" {
		if _, err := pingTarget(d.environmentOf(s), url); err != nil {
			return fmt.Errorf("%s: %w", jobfile.KeyPingURL, err)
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
func (d Directory) warnOfDefragRisks(ctx context.Context, s settings) {
	var printed transcript
	var outcome maintain.Outcome
	err := d.call(ctx, s, &printed, io.Discard, "--dry-run", "--all", "--write-out=json") // a refused plan is complete, too
	if jsonErr := json.Unmarshal([]byte(printed.String()), &outcome); jsonErr != nil {
		d.a.Warn("cannot find out which disks the job can check: %v", errors.Join(err, jsonErr))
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
