// Package health is the commands that check and maintain a running cluster: health, defrag-all, alarm recover,
// check consistency and member replace.
package health
