// Package listing prints a result of many elements while they are read.
package listing
