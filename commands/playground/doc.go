// Package playground is the playground command, which runs a throwaway cluster.
package playground
