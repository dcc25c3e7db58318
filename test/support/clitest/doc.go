// Package clitest runs command lines of etcdkit in tests: in this process, as a process, on a terminal, from
// scripts and from guides.
package clitest
