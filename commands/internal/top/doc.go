// Package top is the top command. It feeds the screens of commands/top from a cluster.
package top
