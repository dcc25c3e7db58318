// Package sample has the keys and values of a small Kubernetes control plane, for the playground
// and for guides. They can be decoded, and contain no data of a real cluster.
package sample

// Prefix is the default prefix of kube-apiserver.
const Prefix = "/registry"

// Object is a key with its value.
type Object struct {
	Key   string
	Value []byte
	// Encryption is the provider that encrypted a Secret, or "" for an object in
	// clear text.
	Encryption string
}
