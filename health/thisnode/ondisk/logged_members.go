package ondisk

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"github.com/etcdkit/etcdkit/health/peerports"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// memberLog is what the raft snapshots and the WAL of a member say about the members of its cluster.
type memberLog struct {
	byID    map[uint64]peerports.Peer // also has the members that were removed
	removed []uint64
}

func newMemberLog() *memberLog { return &memberLog{byID: map[uint64]peerports.Peer{}} }

// members returns all members in the order of their IDs.
func (l *memberLog) members() (all []peerports.Peer) {
	for _, id := range slices.Sorted(maps.Keys(l.byID)) {
		member := l.byID[id]
		member.ID = id
		all = append(all, member)
	}
	return all
}

// addRaftSnapshot adds the members in a .snap file, as far as it can be read.
func (l *memberLog) addRaftSnapshot(path string) {
	raw, _ := regular.ReadFile(path, maxFileBytes)
	// The v2 store in the snapshot is JSON, with values that are JSON.
	for _, found := range regexp.MustCompile(`"/0/members/(\w+)/\w+",[^{]*"Value":("\{.*?\}")`).FindAllSubmatch(raw, -1) {
		var value string
		if json.Unmarshal(found[2], &value) == nil {
			l.addV2Value(string(found[1]), value)
		}
	}
}

// addV2Value adds what one value of etcd's v2 store says about the member with a hexadecimal ID.
func (l *memberLog) addV2Value(hexID, value string) {
	id, err := strconv.ParseUint(hexID, 16, 64)
	member := l.byID[id]
	if err == nil && json.Unmarshal([]byte(value), &member) == nil {
		l.byID[id] = member
	}
}

// addWAL adds the changes of the membership, and the names. A member is added without a name, and publishes it in an
// ordinary entry when it starts.
func (l *memberLog) addWAL(wal *wal.Log) {
	const largestPublication = 400 // bytes: a name and a few URLs. Most writes of Kubernetes are larger, and need not be decoded.
	for _, entry := range wal.Entries {
		mayBeAboutMembers := entry.Type == raftpb.EntryConfChange || entry.Size <= largestPublication
		if entry.Replaced || !mayBeAboutMembers {
			continue
		}
		request, _ := entry.Request() // an unreadable entry changes nothing
		switch published := request.V3.GetClusterMemberAttrSet(); {
		case request.Change != nil:
			l.addChange(request.Change)
		case published != nil:
			member := l.byID[published.GetMember_ID()]
			member.Name = published.GetMemberAttributes().GetName()
			l.byID[published.GetMember_ID()] = member
		case request.V2 != nil: // up to etcd 3.5
			if found := regexp.MustCompile(`^/0/members/(\w+)/attributes$`).FindStringSubmatch(request.V2.Path); found != nil {
				l.addV2Value(found[1], request.V2.Value)
			}
		}
	}
}

func (l *memberLog) addChange(change *raftpb.ConfChange) {
	id := change.GetNodeId()
	var changed peerports.Peer
	switch {
	case change.GetType() == raftpb.ConfChangeRemoveNode:
		l.removed = append(l.removed, id)
	case json.Unmarshal(change.GetContext(), &changed) == nil && len(changed.PeerURLs) > 0:
		l.byID[id] = peerports.Peer{Name: cmp.Or(changed.Name, l.byID[id].Name), PeerURLs: changed.PeerURLs}
	}
}

// newestRaftSnapshot returns the members in the newest raft snapshot of this node.
func (f Files) newestRaftSnapshot() *memberLog {
	log := newMemberLog()
	if files, _ := f.data().RaftSnapshots(); len(files) > 0 { // they may be gone, too
		log.addRaftSnapshot(files[len(files)-1])
	}
	return log
}

// loggedMembers returns the present members according to the newest raft snapshot and the WAL, for a database that is destroyed.
func (f Files) loggedMembers(ctx context.Context) (members []mvccdb.Member) {
	log := f.newestRaftSnapshot()
	if wal, err := wal.Read(ctx, f.data().WAL(f.WALDir)); err == nil {
		defer wal.Close()
		log.addWAL(wal)
	}
	for _, member := range log.members() {
		if len(member.PeerURLs) > 0 && !slices.Contains(log.removed, member.ID) {
			members = append(members, mvccdb.Member(member))
		}
	}
	return members
}

// RecentMembers returns the members that one generation of the data has had lately, also those that were removed.
//
// The database keeps only the ID of a removed member, but the operator can restore a cluster on its machine. Its name
// and address stay in the raft snapshots, of which etcd keeps five. A young or quiet cluster has none yet, and has
// them in its WAL. Only the newest file of the WAL is read, because health asks for this list, too.
func (f Files) RecentMembers(ctx context.Context, dir datadir.Dir) []peerports.Peer {
	log := newMemberLog()
	snapshots, _ := dir.RaftSnapshots() // damaged data tells less
	for _, path := range snapshots {
		log.addRaftSnapshot(path)
	}
	if files, err := wal.Files(f.walOf(dir)); err == nil {
		if wal, err := wal.ReadFile(ctx, files[len(files)-1]); err == nil {
			defer wal.Close()
			log.addWAL(wal)
		}
	}
	return log.members()
}
