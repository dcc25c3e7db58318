// Package everycommand has the tests of what holds for all commands, and of the commands of etcdctl as a user runs them.
package everycommand
