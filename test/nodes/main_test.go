//go:build nodes

package nodes_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/reference"
)

// project is the root folder of the source.
const project = "../../"

func TestMain(m *testing.M) {
	if err := withRig(func() { m.Run() }); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// withRig prepares the folder of the machines, and runs the tests.
func withRig(tests func()) (err error) {
	prepare := exec.Command("./prepare")
	prepare.Stderr = os.Stderr
	programs, err := prepare.Output()
	if err != nil {
		return fmt.Errorf("prepare: %w", err)
	}
	atExit := "./rig freeze"
	if os.Getenv("RIG") == "" {
		dir, err := os.MkdirTemp(filepath.Dir(string(programs)), "run-")
		if err != nil {
			return err
		}
		if err := os.Setenv("RIG", dir); err != nil {
			return err
		}
		atExit = `./rig down && rm -rf --one-file-system "$RIG"`
	}
	// The input of this shell also ends if the tests are killed.
	sweeper := exec.Command("setsid", "--wait", "sh", "-c", "cat; "+atExit)
	sweeper.Stderr = os.Stderr
	alive, err := sweeper.StdinPipe()
	if err != nil {
		return err
	}
	if err := sweeper.Start(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, alive.Close(), sweeper.Wait()) }()

	etcd, etcdErr := reference.Build(context.Background(), reference.Etcd36)
	s3, s3Err := reference.Build(context.Background(), reference.Versitygw)
	if err := errors.Join(etcdErr, s3Err); err != nil {
		return err
	}
	for _, args := range [][]string{{"init", etcd, s3}, {"install"}, {"thaw"}} {
		if out, err := exec.Command("./rig", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("rig %s: %w\n%s", args[0], err, out)
		}
	}
	tests()
	return nil
}

// beforeARelease marks a scenario for which CI has no time. Those without the mark must together run each node
// command, a timer, a cron line and the CronJobs.
func beforeARelease(t *testing.T) {
	t.Helper()
	if os.Getenv("INCIDENTS") != "all" {
		t.Skip("runs with INCIDENTS=all")
	}
}

// inRig returns a path in the folder of the machines.
func inRig(path ...string) string { return filepath.Join(os.Getenv("RIG"), filepath.Join(path...)) }

// rig runs a command of that script.
func rig(t *testing.T, args ...string) {
	t.Helper()
	start := time.Now()
	if out, err := exec.Command("./rig", args...).CombinedOutput(); err != nil {
		t.Fatalf("rig %s: %v\n%s", args, err, out)
	}
	t.Logf("rig %s: %.0f s", strings.Join(args, " "), time.Since(start).Seconds())
}

// bootNew starts machines with empty disks, and wipes them when the test ends, also after a failure. Otherwise the load
// balancer would send the requests of later tests to the cluster that one of them has.
func bootNew(t *testing.T, names ...string) {
	t.Helper()
	wipe := func() { rig(t, append([]string{"wipe"}, names...)...) }
	wipe()
	t.Cleanup(wipe)
	rig(t, append([]string{"boot"}, names...)...)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
