// Package smalldisk gives a test a small filesystem of its own, with a real etcd on it. It works only on Linux.
package smalldisk
