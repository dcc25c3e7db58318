//go:build linux && !full

package everycommand_test

// hostileRounds is how often each command runs in a hostile folder.
const hostileRounds = 1
