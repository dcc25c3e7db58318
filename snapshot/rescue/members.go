package rescue

import (
	"encoding/json"
	"fmt"
	"slices"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// largestMemberRequest is a size in bytes. Larger entries are not read to find changes of members.
const largestMemberRequest = 1024

// membersAfter returns the members after some steps.
func membersAfter(members []mvccdb.Member, steps []step) ([]mvccdb.Member, error) {
	members = slices.Clone(members)
	for _, s := range steps {
		isUnnamed := slices.ContainsFunc(members, func(m mvccdb.Member) bool { return m.Name == "" || len(m.ClientURLs) == 0 })
		if s.Type != raftpb.EntryConfChange && (!isUnnamed || s.Size > largestMemberRequest) {
			continue
		}
		loaded, err := s.Load()
		if err != nil {
			return nil, err
		}
		request, _ := wal.Decode(loaded) // such an entry changes no member
		members = changeMembers(members, request.Change)
		publish(members, request)
	}
	return members, nil
}

// changeMembers applies a change, unless etcd would refuse it.
func changeMembers(members []mvccdb.Member, change *raftpb.ConfChange) []mvccdb.Member {
	i := slices.IndexFunc(members, func(m mvccdb.Member) bool { return m.ID == change.GetNodeId() })
	if i >= 0 && change.GetType() == raftpb.ConfChangeRemoveNode {
		return slices.Delete(members, i, i+1)
	}
	var m membership.ConfigChangeContext
	if change == nil || json.Unmarshal(change.GetContext(), &m) != nil {
		return members
	}
	isURLTaken := slices.ContainsFunc(members, func(other mvccdb.Member) bool {
		return other.ID != change.GetNodeId() && slices.ContainsFunc(m.PeerURLs, func(url string) bool { return slices.Contains(other.PeerURLs, url) })
	})
	isUpdate := change.GetType() == raftpb.ConfChangeUpdateNode
	switch {
	case isURLTaken:
	case i >= 0 && m.IsPromote:
		members[i].Learner = false
	case i >= 0 && isUpdate:
		members[i].PeerURLs = m.PeerURLs
	case i < 0 && !m.IsPromote && !isUpdate:
		return append(members, mvccdb.Member{ID: change.GetNodeId(), Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.IsLearner})
	}
	return members
}

// publish sets the name and the client URLs that a member announces when it starts.
func publish(members []mvccdb.Member, request wal.Request) {
	for i := range members {
		m := &members[i]
		if set := request.V3.GetClusterMemberAttrSet(); set != nil && set.GetMember_ID() == m.ID {
			m.Name, m.ClientURLs = set.GetMemberAttributes().GetName(), set.GetMemberAttributes().GetClientUrls()
		}
		var attributes membership.Attributes
		if v2 := request.V2; v2 != nil && v2.Path == fmt.Sprintf("/0/members/%x/attributes", m.ID) && json.Unmarshal([]byte(v2.Value), &attributes) == nil {
			m.Name, m.ClientURLs = attributes.Name, attributes.ClientURLs
		}
	}
}

func votersOf(members []mvccdb.Member) []mvccdb.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m mvccdb.Member) bool { return m.Learner })
}
