package rescue

import (
	"encoding/json"
	"fmt"
	"slices"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/raftlog"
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
		request, _ := raftlog.Decode(loaded) // such an entry changes no member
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
func publish(members []mvccdb.Member, request raftlog.Request) {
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

// follow sets how far the history continues a base, and the members at this point.
//
// An entry that is not known to be committed is applied only if the ends of the WALs of most voters are known. Then
// the newest WAL contains every committed entry, and its member could have won the next election.
func (r *rescue) follow(b *base) error {
	_, after := r.history.split(b.index)
	firstOpen := len(after)
	for firstOpen > 0 && !after[firstOpen-1].committed {
		firstOpen--
	}
	atCommit, err := membersAfter(b.state.Members, after[:firstOpen])
	if err != nil {
		return err
	}
	atTip, err := membersAfter(atCommit, after[firstOpen:])
	if err != nil {
		return err
	}
	b.hasMajority = b.file == nil || b.file.source.log != nil || b.index <= r.history.tip.Index // else a backup shows that the WALs are outdated
	b.isAlone = true
	for _, members := range [][]mvccdb.Member{atTip, atCommit} {
		voters := votersOf(members)
		b.unseen = slices.DeleteFunc(slices.Clone(voters), func(m mvccdb.Member) bool {
			return slices.ContainsFunc(r.sources, func(s *source) bool { return s.isOf(m, members) && r.knowsEnd(s, b) })
		})
		b.hasMajority = b.hasMajority && 2*len(b.unseen) < len(voters)
		b.isAlone = b.isAlone && len(voters) == 1
	}
	b.reach, b.steps = b.index, nil
	for i, s := range after {
		if s.Index != b.reach+1 || !b.mayApply(s) {
			break
		}
		b.reach, b.steps = s.Index, after[:i+1]
	}
	b.members, err = membersAfter(b.state.Members, b.steps)
	return err
}

func (b *base) mayApply(s step) bool { return s.committed || b.hasMajority || b.isAlone }

// isOf reports whether a source has the WAL of one of these members.
func (s *source) isOf(m mvccdb.Member, all []mvccdb.Member) bool {
	return s.log != nil && (s.log.MemberID == m.ID || (s.log.MemberID == 0 && len(all) == 1))
}

// knowsEnd reports whether the WAL of a source can have no entry that is newer than the history and than a base.
func (r *rescue) knowsEnd(s *source, b *base) bool {
	l, tip := s.log, r.history.tip
	end := l.Last.Index + uint64(l.Hidden)
	switch {
	case l.Hidden == raftlog.Uncounted:
		return false
	case l.Torn && s.appliedIndex() == end+1: // the record was whole once
		return end < max(tip.Index, b.index)
	case max(s.appliedIndex(), l.Commit()) > end:
		return false
	}
	return l.Hidden == 0 || (end <= max(tip.Index, b.index) && l.Term <= max(tip.Term, b.term))
}
