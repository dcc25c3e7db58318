//go:build full

package archiver_test

import "github.com/etcdkit/etcdkit/test/support/reference"

// The size of the proof.
const (
	proofMembers  = 3
	proofKills    = 30
	proofCompared = 200
	hugeKeys      = 500_000
)

// archivedVersions returns the versions of etcd that are tested.
func archivedVersions() []reference.Program { return reference.Servers() }
