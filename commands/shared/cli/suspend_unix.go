//go:build !windows

package cli

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// notifyContinued makes c receive a signal when the process continues after it was stopped.
func notifyContinued(c chan<- os.Signal) { signal.Notify(c, syscall.SIGCONT) }

// stopProcess stops the process and its group, as Ctrl-Z does. It returns when they continue. SIGTSTP must
// never be caught: Go's runtime would ignore it from then on.
func stopProcess() {
	const orphaned = 250 * time.Millisecond // the kernel does not stop a process that no shell could continue
	continued := make(chan os.Signal, 1)
	notifyContinued(continued)
	defer signal.Stop(continued)
	_ = syscall.Kill(0, syscall.SIGTSTP)
	select {
	case <-continued:
	case <-time.After(orphaned):
	}
}

// KeepRunningInBackground makes a read from the terminal fail while the process is a background job.
// Otherwise such a read stops the process.
func KeepRunningInBackground() { signal.Ignore(syscall.SIGTTIN) }

// notifyResized makes c receive a signal when the size of the terminal changes.
func notifyResized(c chan<- os.Signal) { signal.Notify(c, syscall.SIGWINCH) }
