package cli

import "os"

// Windows cannot stop and continue a program.

func notifyContinued(chan<- os.Signal) {}
func stopProcess()                     {}

// KeepRunningInBackground does nothing.
func KeepRunningInBackground() {}
