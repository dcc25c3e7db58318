package snapshot

import (
	"errors"
	"testing"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// Several clusters can be behind one endpoint. The status may then come from one, and the
// snapshot from another.
func TestASnapshotOfAnotherClusterIsRefused(t *testing.T) {
	t.Parallel()
	m := &repository.Manifest{MemberID: output.ID(1), Endpoint: "lb:2379", Quorum: true, RevisionBefore: 5}
	for name, tc := range map[string]struct {
		members []uint64
		refused bool
	}{"its own": {[]uint64{2, 1}, false}, "another's": {[]uint64{2, 3}, true}, "it names none": {nil, false}} {
		state := &mvccdb.State{}
		for _, n := range tc.members {
			state.Members = append(state.Members, mvccdb.Member{ID: n})
		}
		if err := checkContent(m, 5, nil, state); errors.Is(err, stream.ErrIncomplete) != tc.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
