// Package top is the top command. It feeds package screen from a cluster.
package top
