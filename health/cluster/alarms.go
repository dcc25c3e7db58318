package cluster

import (
	"encoding/json"
	"slices"

	"github.com/etcdkit/etcdkit/internal/output"
)

// The alarms of etcd.
const (
	AlarmNoSpace = "NOSPACE"
	AlarmCorrupt = "CORRUPT"
)

// Alarm is one alarm that a member reports.
type Alarm struct {
	Kind     string `json:"kind"` // NOSPACE, CORRUPT
	MemberID uint64 `json:"memberID"`
}

// MarshalJSON implements json.Marshaler. It adds the ID in hexadecimal, because jq rounds large
// numbers.
func (a Alarm) MarshalJSON() ([]byte, error) {
	type plain Alarm
	return json.Marshal(struct {
		plain
		MemberIDHex string `json:"memberIDHex"`
	}{plain(a), output.ID(a.MemberID)})
}

// Alarmed returns the IDs of the members whose alarm of this kind is armed, according to any
// member.
func (f Facts) Alarmed(kind string) []uint64 {
	var ids []uint64
	for _, m := range f.Members {
		if m.Status == nil {
			continue
		}
		for _, a := range m.Status.Alarms {
			if a.Kind == kind && !slices.Contains(ids, a.MemberID) {
				ids = append(ids, a.MemberID)
			}
		}
	}
	return ids
}
