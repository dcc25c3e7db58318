//go:build !full

package archiver_test

import "github.com/etcdkit/etcdkit/test/support/reference"

// The size of the proof, which is a sample here.
const (
	proofMembers  = 1
	proofKills    = 2
	proofCompared = 6
	hugeKeys      = 20_000
)

// archivedVersions returns the versions of etcd that are tested.
func archivedVersions() []reference.Program { return []reference.Program{reference.Etcd35} }
