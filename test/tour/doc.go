// Package tour runs every command as a user types it, against real servers. It is the main part of
// "make test".
//
// The command lines are scripts for testscript, in one folder of testdata for each family of commands.
// They share one package, because each test program with all commands takes seconds to link. To run
// the scripts of one family:
//
//	go test ./test/tour -run TestScripts/snapshot
//
// A command that needs machines of its own has a test beside its rig instead, whose name begins with TestTourOf and has
// the command, such as TestTourOfNodeRestart. "make test" runs all tests with such a name.
package tour
