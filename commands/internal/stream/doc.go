// Package stream prints a result of many elements while they are read.
package stream
