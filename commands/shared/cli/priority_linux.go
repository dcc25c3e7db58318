package cli

import (
	"os"
	"strconv"
	"syscall"
)

// backgroundNice gives a process a quarter of a core that one other process also needs.
const backgroundNice = 5

// LowerPriority lets other programs use the processor first. It keeps a priority that the user has chosen, and ignores errors.
func LowerPriority() {
	const normal = 20 // the system call returns 20 minus the nice value
	if priority, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0); err != nil || priority != normal {
		return
	}
	for range 2 { // each thread has its own priority, and new ones can start meanwhile
		threads, _ := os.ReadDir("/proc/self/task")
		for _, thread := range threads {
			if id, err := strconv.Atoi(thread.Name()); err == nil {
				_ = syscall.Setpriority(syscall.PRIO_PROCESS, id, backgroundNice)
			}
		}
	}
}
