package embedded

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/wal"
)

// Reasons why a member without data cannot join.
var (
	ErrNoPeer   = errors.New("no other member is running")
	errNotAdded = errors.New("the cluster does not wait for a new member at this peer URL")
)

// Wipe stops the member and deletes its data directory in the cluster's folder, as the loss of a disk would.
func (m *Member) Wipe() error {
	m.Stop()
	return m.parent.RemoveAll(filepath.Base(m.cfg.Dir))
}

// HasData reports whether the member has a WAL to start from.
func (m *Member) HasData() bool { return wal.Exist(filepath.Join(m.cfg.Dir, "member", "wal")) }

// PrepareJoin sets up a stopped member without data, so that its next start joins the cluster of the peers.
// It blocks while one of the peers is starting.
//
// Every running peer must list a member that has never started at this member's peer URL. Otherwise the member could
// take its old ID from that peer, and would panic when the leader refers to entries that it has lost.
func (m *Member) PrepareJoin(peers []*Member) error {
	waitsForUs := func(listed *membership.Member) bool {
		return !listed.IsStarted() && slices.Contains(listed.PeerURLs, m.PeerURL())
	}
	var members []*membership.Member
	for _, peer := range peers {
		listed := peer.memberList()
		if listed == nil {
			continue
		}
		if !slices.ContainsFunc(listed, waitsForUs) {
			return errNotAdded
		}
		members = listed
	}
	if members == nil {
		return ErrNoPeer
	}
	var initial []string
	for _, listed := range members {
		name := listed.ID.String() // etcd matches the others by their URLs
		if waitsForUs(listed) {
			name = m.Name()
		}
		for _, url := range listed.PeerURLs {
			initial = append(initial, name+"="+url)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cfg.InitialCluster = strings.Join(initial, ",")
	m.cfg.ClusterState = embed.ClusterStateFlagExisting
	return nil
}

// WasRemoved reports whether the cluster has removed this member, as far as the member and its peers know.
// It blocks while one of them is starting.
func (m *Member) WasRemoved(peers []*Member) bool {
	if stoppedByItself := m.ID() != 0 && m.memberList() == nil; stoppedByItself {
		return true
	}
	id := m.LastID()
	return slices.ContainsFunc(peers, func(peer *Member) bool { return peer.knowsAsRemoved(id) })
}

// knowsAsRemoved reports whether this member runs, and has applied the removal of the member with that ID.
func (m *Member) knowsAsRemoved(id uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.server != nil && m.server.Server.IsIDRemoved(id)
}

// memberList returns the members that this one knows, or nil if it does not run.
func (m *Member) memberList() []*membership.Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.server == nil {
		return nil
	}
	select {
	case <-m.server.Server.StopNotify(): // a removed member stops by itself
		return nil
	default:
		return m.server.Server.Cluster().Members()
	}
}
