package cli

import (
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
)

func TestOnlyTheNormalPriorityIsLowered(t *testing.T) {
	t.Parallel()
	const inChild = "ETCDKIT_TEST_PRIORITY" // a priority cannot be raised again
	if os.Getenv(inChild) == "" {
		for _, nice := range []string{"0", "2"} {
			child := exec.CommandContext(t.Context(), "nice", "-n", nice, os.Args[0], "-test.run", t.Name())
			child.Env = append(os.Environ(), inChild+"=1")
			if out, err := child.CombinedOutput(); err != nil {
				t.Errorf("nice %s: %v: %s", nice, err, out)
			}
		}
		return
	}
	want, _ := syscall.Getpriority(syscall.PRIO_PROCESS, 0)
	if want == 20 {
		want -= backgroundNice
	}
	LowerPriority()
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if got, err := syscall.Getpriority(syscall.PRIO_PROCESS, id); err != nil || got != want {
			t.Errorf("thread %d has the priority %d, want %d: %v", id, got, want, err)
		}
	}
}
