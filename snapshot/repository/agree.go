package repository

import (
	"fmt"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/stream"
)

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
// returns "" if there is none.
func (m *Manifest) Contradiction(found *mvccdb.Report) string {
	if m == nil {
		return ""
	}
	switch {
	case found.Revision < m.EarliestRevision() || found.Revision > m.LatestRevision():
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
