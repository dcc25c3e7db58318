//go:build compat

package compat_test

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func TestTheJobsOfAReleaseGoOn(t *testing.T) {
	t.Parallel()
	eachRelease(t, "machine.tar.gz", func(t *testing.T, release string) {
		machine := t.TempDir()
		mustOutput(t, machine, "tar", "-xzf", filepath.Join(release, "machine.tar.gz"))
		runOn(t, machine, today, "continue.sh")
	})
}

// recordMachine stores the files that snapshot init and an unfinished node restore leave on a machine.
func recordMachine(t *testing.T, b build, release string) {
	machine := t.TempDir()
	runOn(t, machine, b, "record.sh")
	mustOutput(t, machine, "tar", "--sparse", "--numeric-owner", "--exclude=var/lib/root/*", "-czf", filepath.Join(release, "machine.tar.gz"), "etc", "var")
}

// schedulers returns the folders of jobs.tar.gz, each of which is a machine.
func schedulers() []string { return []string{"cron", "systemd"} }

func TestTheJobsFileOfAReleaseGoesOn(t *testing.T) {
	t.Parallel()
	eachRelease(t, "jobs.tar.gz", func(t *testing.T, release string) {
		machines := t.TempDir()
		mustOutput(t, machines, "tar", "-xzf", filepath.Join(release, "jobs.tar.gz"))
		for _, scheduler := range schedulers() {
			machine := filepath.Join(machines, scheduler)
			runOn(t, machine, today, "continue-jobs.sh", "SCHEDULER="+scheduler)
			then, now := readListing(t, machine, "jobs-listed.json"), readListing(t, machine, "jobs-listed-today.json")
			if len(then) == 0 || !reflect.DeepEqual(now, then) {
				t.Errorf("under %s, job list shows\n%+v\nbut the release has shown\n%+v", scheduler, now, then)
			}
		}
	})
}

// listedJob is the part of a job in "job list" that does not depend on today's date.
type listedJob struct {
	Name, Kind, Schedule, Scheduler, MetricsFile string
	Managed                                      bool
	LastRun                                      struct {
		Start, Result, Error, ChatError, RetryCause string
		Tries                                       int
	}
}

func readListing(t *testing.T, machine, name string) []listedJob {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(machine, "var/lib", name))
	check(t, err)
	var listing struct{ Jobs []listedJob }
	check(t, json.Unmarshal(raw, &listing))
	return listing.Jobs
}

// recordJobs stores jobs.yaml, the state of its jobs, and their units or cron lines.
func recordJobs(t *testing.T, b build, release string) {
	machines := t.TempDir()
	tar := []string{"--sparse", "--numeric-owner", "--exclude=*/var/lib/root/.cache", "-czf", filepath.Join(release, "jobs.tar.gz")}
	for _, scheduler := range schedulers() {
		machine := filepath.Join(machines, scheduler)
		check(t, os.Mkdir(machine, 0o700))
		runOn(t, machine, b, "record-jobs.sh", "SCHEDULER="+scheduler)
		tar = append(tar, scheduler+"/etc", scheduler+"/var")
	}
	mustOutput(t, machines, "tar", tar...)
}

// runOn runs a script of testdata/machine in namespaces of its own, because the files of a machine contain
// absolute paths and fixed ports.
func runOn(t *testing.T, machine string, b build, script string, variables ...string) {
	t.Helper()
	need.Networks(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	scripts := abs(t, "testdata/machine")
	cmd := exec.CommandContext(ctx, "bash", filepath.Join(scripts, script))
	cmd.Dir = machine
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "SCRIPTS=" + scripts, "BIN=" + b.bin, "ETCD=" + reference.Path(t, reference.Etcd37)}
	cmd.Env = append(cmd.Env, variables...)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:   syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS,
		Unshareflags: syscall.CLONE_NEWNS,
	}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		need.Granted(t, need.Namespaces, err)
	}
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}
