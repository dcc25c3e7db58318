// Package disk is the disk commands, which measure a disk.
package disk
