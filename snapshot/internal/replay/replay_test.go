package replay

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Changes of the membership are counted but not applied, in both forms that
// raft has.
func TestMembershipChangesOfALogAreDropped(t *testing.T) {
	a := &Applier{}
	for _, kind := range []raftpb.EntryType{raftpb.EntryConfChange, raftpb.EntryConfChangeV2} {
		if err := a.Apply(&raftpb.Entry{Type: kind.Enum(), Index: proto.Uint64(1), Data: []byte{1}}); err != nil {
			t.Error(err)
		}
	}
	if a.memberships != 2 {
		t.Errorf("%d changes of the membership, want 2", a.memberships)
	}
	if err := a.Apply(&raftpb.Entry{Type: raftpb.EntryType(9).Enum(), Index: proto.Uint64(1)}); err == nil {
		t.Error("an entry of an unknown type was accepted")
	}
}
