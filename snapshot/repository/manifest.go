package repository

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Schema is the version of the manifest format that this program writes. Manifests with a
// higher version are refused.
const Schema = 1

// MaxManifest is the maximum size of a manifest in bytes.
const MaxManifest = 1 << 20

// Manifest describes a backup. It is written last and never changed: a backup exists if its
// manifest exists.
type Manifest struct {
	Schema    int       `json:"schema"`
	Name      string    `json:"name"`
	Data      string    `json:"data"` // name of the data object in the same folder
	CreatedAt time.Time `json:"createdAt"`
	ClusterID string    `json:"clusterID"` // 16 hex digits, like all IDs
	Lineage   string    `json:"lineage,omitempty"`
	// Joined are other lineages with the same history. Apart are lineages that are known
	// to have a different history. Unproven is the backup that this lineage may continue,
	// without proof.
	Joined   []string `json:"joined,omitempty"`
	Apart    []string `json:"apart,omitempty"`
	Unproven string   `json:"unproven,omitempty"`
	// UndisputedSince is only set with Unproven. From the backup with this name up to this one, no backup contradicts the next.
	UndisputedSince string `json:"undisputedSince,omitempty"`
	// Supersedes are the lineages in Apart that the operator has replaced on purpose. They are not reported as lost data.
	Supersedes []string `json:"supersedes,omitempty"`
	// Overtaken is the lineage whose writes the cluster is proven to lack, although it has passed its revision.
	Overtaken string `json:"overtaken,omitempty"`
	// Continues are the clusters whose place this one claims, oldest first.
	Continues []timeline.Claim `json:"continues,omitempty"`
	// Ordered is set if clocks disagree. It is later than the times of all backups that
	// existed before this one.
	Ordered time.Time `json:"ordered,omitzero"`

	MemberID       string `json:"memberID"`
	MemberName     string `json:"memberName,omitempty"`
	Endpoint       string `json:"endpoint"`
	Quorum         bool   `json:"quorum"`
	EtcdVersion    string `json:"etcdVersion"`
	StorageVersion string `json:"storageVersion,omitempty"`
	// Corrupt means that the member had the alarm CORRUPT. Quorum is then false, so that the backup does not count as good.
	Corrupt bool `json:"corrupt,omitempty"`

	// Examined is true if every page and revision was checked when the backup was taken.
	// A manifest without the field counts as false.
	Examined bool `json:"examined"`

	// Revision and CompactRevision are known if the backup was examined. Otherwise the revision
	// lies between RevisionBefore and RevisionAfter. Keys, HashKV and HashRevision
	// are only set if the stored file was read.
	RevisionBefore int64 `json:"revisionBefore"`
	RevisionAfter  int64 `json:"revisionAfter"`
	Revision       int64 `json:"revision,omitempty"`
	// MemberLost means that the member stopped answering, or lost its data, after it had sent the whole snapshot.
	// RevisionAfter is then only the highest revision that is known.
	MemberLost bool `json:"memberLost,omitempty"`
	// AppliedIndex is the index of the last log entry in an examined backup. Every change
	// increases it, even one that creates no revision.
	AppliedIndex uint64 `json:"appliedIndex,omitempty"`
	// Auth is the state of users and roles in an examined backup.
	mvccdb.Auth
	// RaftTerm is the raft term of the member.
	RaftTerm        uint64  `json:"raftTerm,omitempty"`
	Keys            *int64  `json:"keys,omitempty"`
	HashKV          *uint32 `json:"hashKV,omitempty"`
	HashRevision    int64   `json:"hashRevision,omitempty"`
	CompactRevision *int64  `json:"compactRevision,omitempty"`

	Fingerprint *Fingerprint `json:"fingerprint,omitempty"`
	// Zeros is missing if the values were not searched for blocks of zeros.
	Zeros *Zeros `json:"zeros,omitempty"`

	SnapshotBytes  int64             `json:"snapshotBytes"`
	SnapshotSHA256 string            `json:"snapshotSHA256"` // of the complete file, as printed by sha256sum
	StoredBytes    int64             `json:"storedBytes"`
	StoredSHA256   string            `json:"storedSHA256"`
	Compression    string            `json:"compression,omitempty"`
	Recipients     []string          `json:"recipients,omitempty"`
	Files          *Files            `json:"files,omitempty"`
	Labels         map[string]string `json:"labels,omitempty"`
	Keep           bool              `json:"keep,omitempty"` // exempt from pruning
	Writer         Writer            `json:"writer"`
	ToolVersion    string            `json:"toolVersion,omitempty"`
	TookSeconds    float64           `json:"tookSeconds"`
}

// Writer identifies the run that saved a backup.
type Writer struct {
	Host    string `json:"host,omitempty"`
	Context string `json:"context,omitempty"` // name of the cluster in the configuration file of Host
	Run     string `json:"run"`               // random, 8 hex digits

	Base changelog.Role `json:"base,omitempty"`
	// Required means that an earlier base and the log cannot replace this base, for example because the keys for encryption have changed.
	Required bool `json:"required,omitempty"`
}

// EarliestRevision returns the lowest revision that the backup can have.
func (m *Manifest) EarliestRevision() int64 {
	if m.Revision > 0 {
		return m.Revision
	}
	return m.RevisionBefore
}

// LatestRevision returns the highest revision that the backup can have, unless it is OpenEnded.
func (m *Manifest) LatestRevision() int64 {
	if m.Revision > 0 {
		return m.Revision
	}
	return m.RevisionAfter
}

// OpenEnded reports whether only the lowest revision of the backup is known.
func (m *Manifest) OpenEnded() bool { return m.MemberLost && m.Revision == 0 }

// Encrypted reports whether the data can only be read with an identity.
func (m *Manifest) Encrypted() bool { return len(m.Recipients) > 0 }

// errManifest means that an object is not a manifest that this program can read.
var errManifest = errors.New("invalid manifest")

// ParseManifest decodes a manifest and checks the required fields.
func ParseManifest(raw []byte) (*Manifest, error) {
	var m Manifest
	if err := json.Unmarshal(raw, &m); err != nil {
		return nil, fmt.Errorf("%w: %w", errManifest, err)
	}
	switch {
	case m.Schema > Schema:
		return nil, fmt.Errorf("%w: it has format %d, but this binary only supports formats up to %d", errManifest, m.Schema, Schema)
	case m.Schema < 1, m.Name == "", m.Data == "", m.CreatedAt.IsZero(), m.StoredBytes <= 0, m.SnapshotBytes <= 0, len(m.StoredSHA256) != 64, len(m.SnapshotSHA256) != 64:
		return nil, fmt.Errorf("%w: required fields are missing", errManifest)
	}
	return &m, nil
}

// readSmall reads a small object. It retries after transient failures of a disk or a
// network file system.
func readSmall(ctx context.Context, s store.Store, key string) (raw []byte, err error) {
	const tries, wait = 3, 100 * time.Millisecond
	for try := range tries {
		raw, err = readOnce(ctx, s, key)
		if err == nil || !store.IsTransientRead(err) || try == tries-1 {
			return raw, err
		}
		if err := sleep.For(ctx, wait<<try); err != nil {
			return nil, err
		}
	}
	return raw, err
}

func readOnce(ctx context.Context, s store.Store, key string) ([]byte, error) {
	return readObject(ctx, s, key, MaxManifest)
}

// readObject reads an object of at most limit bytes.
func readObject(ctx context.Context, s store.Store, key string, limit int64) ([]byte, error) {
	body, size, err := s.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	return readBody(body, size, key, limit)
}

// bodyOf returns content like Store.Get.
func bodyOf(content []byte) (io.ReadCloser, int64, error) {
	return io.NopCloser(bytes.NewReader(content)), int64(len(content)), nil
}

// readBody reads and closes an object of at most limit bytes.
func readBody(body io.ReadCloser, size int64, key string, limit int64) ([]byte, error) {
	if size > limit {
		return nil, errors.Join(tooLarge(key, limit), body.Close())
	}
	raw, err := io.ReadAll(io.LimitReader(body, limit+1))
	if err == nil && int64(len(raw)) > limit { // the store reported a smaller size
		err = tooLarge(key, limit)
	}
	return raw, errors.Join(err, body.Close())
}

func tooLarge(key string, limit int64) error {
	return fmt.Errorf("%w: %s is larger than %d bytes", errManifest, key, limit)
}

// WriteRecord stores a value as an indented JSON object.
func WriteRecord(ctx context.Context, s store.Store, key string, v any) error {
	raw, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	_, err = s.Put(ctx, key, bytes.NewReader(append(raw, '\n')), store.PutOptions{Size: int64(len(raw))})
	return err
}

// Order returns the time by which backups are sorted: when the backup was taken, or a later
// time if a clock was wrong. All code that selects the newest backup uses it.
func (m *Manifest) Order() time.Time {
	if m.Ordered.After(m.CreatedAt) {
		return m.Ordered
	}
	return m.CreatedAt
}

// Agrees returns ErrIncomplete if the content of a snapshot differs from its manifest:
// another cluster, another revision or other keys. A matching SHA-256 proves nothing if an
// attacker wrote both the snapshot and the manifest.
func (m *Manifest) Agrees(found *mvccdb.Report) error {
	if wrong := m.Contradiction(found); wrong != "" {
		return fmt.Errorf("%w: %s", stream.ErrIncomplete, wrong)
	}
	return nil
}

// Contradiction describes the first difference between the file and the manifest. It
// returns "" if they match.
func (m *Manifest) Contradiction(found *mvccdb.Report) string {
	if m == nil {
		return ""
	}
	switch {
	case found.Revision < m.EarliestRevision() || (found.Revision > m.LatestRevision() && !m.OpenEnded()):
		return fmt.Sprintf("the file has revision %d, but the manifest says %d to %d", found.Revision, m.EarliestRevision(), m.LatestRevision())
	case m.Keys != nil && *m.Keys != int64(found.LiveKeys):
		return fmt.Sprintf("the file has %s, but the manifest says %d", output.Count(found.LiveKeys, "key"), *m.Keys)
	case m.HashKV != nil && m.HashRevision == found.Revision && *m.HashKV != found.HashKV.Hash:
		return fmt.Sprintf("the file has the hash %d, but the manifest says %d", found.HashKV.Hash, *m.HashKV)
	}
	return m.ForeignMember(&found.State)
}

// ForeignMember returns a message if the snapshot comes from another cluster, because its
// member list lacks the member in the manifest. It returns "" if the member is listed, or
// if the snapshot has no member list.
func (m *Manifest) ForeignMember(state *mvccdb.State) string {
	for _, member := range state.Members {
		if output.ID(member.ID) == m.MemberID {
			return ""
		}
	}
	if len(state.Members) == 0 {
		return ""
	}
	return fmt.Sprintf("the manifest names member %s, which is not in the snapshot (%s)", m.MemberID, output.Count(len(state.Members), "member"))
}

// Flaw says how a backup without Quorum was taken.
func (m *Manifest) Flaw() string {
	if m.Corrupt {
		return "taken from a corrupt member"
	}
	return "taken without quorum"
}

// Doubt continues a sentence about a backup with what it may lack. It is "" for one with Quorum, and if m is nil.
func (m *Manifest) Doubt() string {
	switch {
	case m == nil || m.Quorum:
		return ""
	case m.Corrupt:
		return "was taken from a corrupt member and may have wrong data"
	}
	return "was taken from a member without quorum and may be old"
}
