package cli

import "os"

// Windows cannot stop and continue a program.

func notifyContinued(chan<- os.Signal) {}
func stopProcess()                     {}
func inBackground(*os.File) bool       { return false }
func awaitInput(*os.File)              {}

// KeepRunningInBackground does nothing.
func KeepRunningInBackground() {}

func notifyResized(chan<- os.Signal) {}
