//go:build !linux

package cli

// LowerPriority only has an effect on Linux.
func LowerPriority() {}
