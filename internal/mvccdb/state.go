package mvccdb

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
)

// NeverCompacted is the compact revision of a database that was never compacted.
const NeverCompacted = -1

// State is the state of the member that wrote the file, from the small buckets.
type State struct {
	ConsistentIndex uint64 // index of the last applied log entry
	Term            uint64 // term of this entry
	StorageVersion  string // "" before etcd 3.6
	ClusterVersion  string

	ScheduledCompact int64 // revision of the last compaction that started, or NeverCompacted
	FinishedCompact  int64 // revision of the last compaction that finished, or NeverCompacted

	Members        []Member
	RemovedMembers []uint64
	Alarms         []Alarm
	AuthEnabled    bool
	AuthRevision   uint64
	Users, Roles   []string
	Leases         int

	Damage []*Damage // records that cannot be decoded
}

// CompactRevision returns the revision up to which the history is compacted or
// is being compacted, or NeverCompacted.
func (s *State) CompactRevision() int64 { return max(s.ScheduledCompact, s.FinishedCompact) }

// Auth identifies a state of users and roles. The zero value means that it is unknown.
type Auth struct {
	AuthRevision uint64 `json:"authRevision,omitempty"`
	AuthEnabled  bool   `json:"authEnabled,omitempty"`
}

// ChangedSince reports whether a is a later state. etcd raises the revision for every change, except when
// authentication is enabled (source: authStore.AuthEnable). The revision of a may be 0 for unknown: a user
// without the role root cannot read it, but the refusal shows that authentication is enabled.
func (a Auth) ChangedSince(before Auth) bool {
	if a.AuthRevision == 0 || a.AuthRevision == before.AuthRevision {
		return a.AuthEnabled && !before.AuthEnabled
	}
	return a.AuthRevision > before.AuthRevision
}

// MemberIDs returns the IDs of the present and the removed members.
func (s *State) MemberIDs() []uint64 {
	all := slices.Clone(s.RemovedMembers)
	for _, m := range s.Members {
		all = append(all, m.ID)
	}
	return all
}

// Auth returns the state of the users and roles.
func (s *State) Auth() Auth { return Auth{s.AuthRevision, s.AuthEnabled} }

// Member is a member of the cluster, as stored in the file.
type Member struct {
	ID         uint64
	Name       string
	PeerURLs   []string
	ClientURLs []string
	Learner    bool
}

// Alarm is an alarm that was active when the file was written.
type Alarm struct {
	MemberID uint64
	Type     string
}

// State reads the small buckets. It stores damaged records in State.Damage.
func (db *DB) State(ctx context.Context) (*State, error) {
	s := &State{ScheduledCompact: NeverCompacted, FinishedCompact: NeverCompacted}
	readers := s.readers()
	err := db.eachElement(ctx, slices.Sorted(maps.Keys(readers)), func(bucket string, e Element) error {
		if err := readers[bucket](e); err != nil {
			s.Damage = append(s.Damage, &Damage{Page: e.Page, Offset: e.Offset, Bucket: bucket, What: err.Error()})
		}
		return nil
	})
	if s.FinishedCompact > s.ScheduledCompact {
		s.Damage = append(s.Damage, &Damage{Page: NoPage, Bucket: MetaBucket, What: fmt.Sprintf(
			"a compaction at revision %d has finished, but the last one that started was at revision %d", s.FinishedCompact, s.ScheduledCompact)})
	}
	return s, err
}

// readers returns the function that adds an element to s, for each small bucket.
func (s *State) readers() map[string]func(Element) error {
	return map[string]func(Element) error{
		MetaBucket: s.readMeta, ClusterBucket: s.readCluster,
		MembersBucket: s.readMember, removedBucket: s.readRemoved,
		AlarmBucket: s.readAlarm,
		AuthBucket:  s.readAuth, UsersBucket: s.readUser, RolesBucket: s.readRole,
		LeaseBucket: s.readLease,
	}
}

// CheckElement returns an error if an element of one of etcd's small buckets is damaged.
func CheckElement(bucket string, e Element) error { return new(State).readers()[bucket](e) }

func (s *State) readMeta(e Element) (err error) {
	switch string(e.RawKey) {
	case "consistent_index":
		s.ConsistentIndex, err = numberOf(e)
	case "term":
		s.Term, err = numberOf(e)
	case "storageVersion":
		s.StorageVersion = string(e.RawValue)
		err = checkVersion(e)
	case "confState":
		err = checkConfState(e)
	case "scheduledCompactRev":
		s.ScheduledCompact, err = compactRevision(e)
	case "finishedCompactRev":
		s.FinishedCompact, err = compactRevision(e)
	default:
		err = checkName(e, metaNames())
	}
	return err
}

// checkConfState returns an error if raft could not find the voting members.
func checkConfState(e Element) error {
	var state struct {
		Voters []uint64 `json:"voters"`
	}
	if err := json.Unmarshal(e.RawValue, &state); err != nil {
		return fmt.Errorf("%q: %w", e.RawKey, err)
	}
	if len(state.Voters) == 0 {
		return fmt.Errorf("%q has no voters", e.RawKey)
	}
	return nil
}

// numberOf decodes a record that contains a number.
func numberOf(e Element) (uint64, error) {
	n, err := bigEndian(e.RawValue)
	if err != nil {
		return 0, fmt.Errorf("%q %w", e.RawKey, err)
	}
	return n, nil
}

func bigEndian(b []byte) (uint64, error) {
	if len(b) != 8 {
		return 0, fmt.Errorf("has %d bytes, want 8", len(b))
	}
	return binary.BigEndian.Uint64(b), nil
}

func compactRevision(e Element) (int64, error) {
	rev, tombstone, err := ParseRevision(e.RawValue)
	if err == nil && (tombstone || rev.Sub != 0) {
		err = fmt.Errorf("%s is not the revision of a compaction", show(e.RawValue))
	}
	if err != nil {
		return NeverCompacted, fmt.Errorf("%q: %w", e.RawKey, err)
	}
	return rev.Main, nil
}

func (s *State) readCluster(e Element) error {
	switch string(e.RawKey) {
	case "clusterVersion":
		s.ClusterVersion = string(e.RawValue)
		return checkVersion(e)
	case "downgrade":
		if !json.Valid(e.RawValue) {
			return fmt.Errorf("%q is not JSON", e.RawKey)
		}
		return nil
	}
	return checkName(e, clusterNames())
}

func (s *State) readMember(e Element) error {
	id, err := memberID(e.RawKey)
	if err != nil {
		return err
	}
	var m struct {
		ID         uint64   `json:"id"`
		PeerURLs   []string `json:"peerURLs"`
		Learner    bool     `json:"isLearner"`
		Name       string   `json:"name"`
		ClientURLs []string `json:"clientURLs"`
	}
	if err := json.Unmarshal(e.RawValue, &m); err != nil {
		return fmt.Errorf("member %x: %w", id, err)
	}
	if m.ID != id {
		return fmt.Errorf("the record of member %x has the ID %x", id, m.ID)
	}
	s.Members = append(s.Members, Member{ID: id, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.Learner})
	slices.SortStableFunc(s.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return nil
}

func (s *State) readRemoved(e Element) error {
	id, err := memberID(e.RawKey)
	if err == nil {
		s.RemovedMembers = append(s.RemovedMembers, id)
	}
	return err
}

func memberID(key []byte) (id uint64, err error) {
	if _, err := fmt.Sscanf(string(key), "%x", &id); err != nil || fmt.Sprintf("%x", id) != string(key) {
		return 0, fmt.Errorf("%q is not a member ID", key)
	}
	return id, nil
}

func (s *State) readAlarm(e Element) error {
	var a etcdserverpb.AlarmMember
	err := decodeKnown(e.RawKey, &a)
	if _, known := etcdserverpb.AlarmType_name[int32(a.GetAlarm())]; err == nil && !known {
		err = fmt.Errorf("unknown type %d", a.GetAlarm())
	}
	if err != nil {
		return fmt.Errorf("alarm: %w", err)
	}
	s.Alarms = append(s.Alarms, Alarm{MemberID: a.GetMemberID(), Type: a.GetAlarm().String()})
	return nil
}

func (s *State) readLease(e Element) error {
	s.Leases++
	id, err := bigEndian(e.RawKey)
	if err != nil {
		return fmt.Errorf("lease: the ID %w", err)
	}
	var l leasepb.Lease
	switch err := decodeKnown(e.RawValue, &l); {
	case err != nil:
		return fmt.Errorf("lease %x: %w", id, err)
	case l.GetID() != int64(id):
		return fmt.Errorf("the record of lease %x has the ID %x", id, uint64(l.GetID()))
	case l.GetTTL() < 0 || l.GetTTL() > maxLeaseTTL:
		return fmt.Errorf("lease %x has a time to live of %d s", id, l.GetTTL())
	}
	return nil
}

// maxLeaseTTL is the longest time that etcd grants a lease, in seconds.
const maxLeaseTTL = 9_000_000_000

func (s *State) readAuth(e Element) (err error) {
	switch string(e.RawKey) {
	case "authEnabled":
		if len(e.RawValue) != 1 || e.RawValue[0] > 1 {
			return fmt.Errorf("%q is %x, want 00 or 01", e.RawKey, e.RawValue)
		}
		s.AuthEnabled = e.RawValue[0] == 1
	case "authRevision":
		s.AuthRevision, err = numberOf(e)
	default:
		err = checkName(e, authNames())
	}
	return err
}

func (s *State) readUser(e Element) error {
	var u authpb.User
	err := decodeKnown(e.RawValue, &u)
	if err == nil && !bytes.Equal(u.GetName(), e.RawKey) {
		err = errOtherName
	}
	if err != nil {
		return fmt.Errorf("user %q: %w", e.RawKey, err)
	}
	s.Users = append(s.Users, string(e.RawKey))
	return nil
}

func (s *State) readRole(e Element) error {
	var r authpb.Role
	err := decodeKnown(e.RawValue, &r)
	if err == nil && !bytes.Equal(r.GetName(), e.RawKey) {
		err = errOtherName
	}
	if err != nil {
		return fmt.Errorf("role %q: %w", e.RawKey, err)
	}
	s.Roles = append(s.Roles, string(e.RawKey))
	return nil
}

// errOtherName means that the record of a user or role contains another name.
var errOtherName = errors.New("the record has a different name")
