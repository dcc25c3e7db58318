// Package stream has the readers that a snapshot passes through when it is saved, opened or
// verified: they check, count and hash its bytes.
package stream
