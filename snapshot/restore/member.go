package restore

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

// firstTerm is the raft term in which a new cluster begins.
const firstTerm = 1

// newMember is the member that a restore creates. It belongs to a new cluster in
// which all members vote.
type newMember struct {
	log      *zap.Logger
	name     string
	cluster  types.URLsMap
	mmapSize uint64
}

// describeMember returns the member that opts describe. It makes the checks that
// etcd makes when it starts a new cluster.
func describeMember(opts Options) (*newMember, error) {
	peers, err := types.NewURLs(opts.PeerURLs)
	if err != nil {
		return nil, err
	}
	cluster, err := types.NewURLsMap(opts.InitialCluster)
	if err != nil {
		return nil, err
	}
	cfg := config.ServerConfig{Logger: opts.Log, Name: opts.Name, PeerURLs: peers, InitialPeerURLsMap: cluster}
	if err := cfg.VerifyBootstrap(); err != nil {
		return nil, err
	}
	return &newMember{log: opts.Log, name: opts.Name, cluster: cluster, mmapSize: opts.MmapSize}, nil
}

// replaceBy makes the member that choose returns the only one of the new cluster.
func (m *newMember) replaceBy(choose func(old []Member) Member, r *Restored) error {
	var old []Member
	for _, stored := range r.Report.State.Members {
		old = append(old, Member{stored.Name, stored.PeerURLs})
	}
	only := choose(old)
	peers, err := types.NewURLs(only.PeerURLs)
	if err != nil {
		return fmt.Errorf("peer URLs of member %q: %w", only.Name, err)
	}
	m.name, m.cluster = only.Name, types.URLsMap{only.Name: peers}
	r.Name, r.PeerURLs = only.Name, only.PeerURLs
	return nil
}

// build turns the copied database in the target into a member. It returns a
// panic as an error, because etcd's packages panic on some failures. The
// database was checked before, so this is rare.
func (m *newMember) build(t *stagedDir, r *Restored) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("build the member: %v", p)
		}
	}()
	cl, err := membership.NewClusterFromURLsMap(m.log, r.Token, m.cluster)
	if err != nil {
		return err
	}
	member := cl.MemberByName(m.name)
	r.MemberID, r.ClusterID = uint64(member.ID), uint64(cl.ID())

	if err := m.rewriteDatabase(t.database(), cl, r); err != nil || t.noWAL {
		return err
	}
	return m.writeLog(t, cl, r)
}

// writeLog writes the write-ahead log and the raft snapshot of a new cluster
// with the members of cl.
func (m *newMember) writeLog(t *stagedDir, cl *membership.RaftCluster, r *Restored) (err error) {
	metadata, err := proto.Marshal(&etcdserverpb.Metadata{NodeID: &r.MemberID, ClusterID: &r.ClusterID})
	if err != nil {
		return fmt.Errorf("write the write-ahead log: %w", err)
	}
	entries, voters, err := joinEntries(cl)
	if err != nil {
		return err
	}
	commit, term := uint64(len(entries)), uint64(firstTerm)
	conf := &raftpb.ConfState{Voters: voters}
	err = snap.New(m.log, t.snapDir()).SaveSnap(&raftpb.Snapshot{
		Data:     etcdserver.GetMembershipInfoInV2Format(m.log, cl),
		Metadata: &raftpb.SnapshotMetadata{Index: &commit, Term: &term, ConfState: conf},
	})
	if err != nil {
		return fmt.Errorf("write the raft snapshot: %w", err)
	}
	removePublicAccess(t.snapDir())
	// A child that is forked now would share the lock of the WAL until its exec, and keep a drill from starting.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	// This comes last, because it also tries to allocate the next file, which may fill the disk.
	w, err := wal.Create(m.log, t.stagedWAL(), metadata)
	if err != nil {
		return fmt.Errorf("create the write-ahead log: %w", err)
	}
	defer func() {
		err = errors.Join(err, w.Close())
		_ = os.Remove(filepath.Join(t.stagedWAL(), "0.tmp")) // the next file remains only if it did not fit
	}()
	if err := w.Save(&raftpb.HardState{Term: &term, Vote: &voters[0], Commit: &commit}, entries); err != nil {
		return fmt.Errorf("write the write-ahead log: %w", err)
	}
	if err := w.SaveSnapshot(&walpb.Snapshot{Index: &commit, Term: &term, ConfState: conf}); err != nil {
		return fmt.Errorf("write the write-ahead log: %w", err)
	}
	return nil
}

// removePublicAccess makes the files in dir readable and writable only for their
// owner. etcd creates its raft snapshots with a mode that depends on the umask.
func removePublicAccess(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		_ = os.Chmod(filepath.Join(dir, e.Name()), 0o600) // a share may have fixed modes, and these files hold only the members
	}
}

// joinEntries returns a log entry that adds each member of cl, and the IDs of
// these members.
func joinEntries(cl *membership.RaftCluster) (entries []*raftpb.Entry, voters []uint64, err error) {
	for i, id := range cl.MemberIDs() {
		member, err := json.Marshal(cl.Member(id))
		if err != nil {
			return nil, nil, fmt.Errorf("write the write-ahead log: %w", err)
		}
		node, index, term := uint64(id), uint64(i+1), uint64(firstTerm)
		change, err := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: &node, Context: member})
		if err != nil {
			return nil, nil, fmt.Errorf("write the write-ahead log: %w", err)
		}
		voters = append(voters, node)
		entries = append(entries, &raftpb.Entry{Type: raftpb.EntryConfChange.Enum(), Term: &term, Index: &index, Data: change})
	}
	return entries, voters, nil
}
