package cluster

import "time"

// Status is a member's view of itself and of its leader.
type Status struct {
	Version        string   `json:"version"`
	StorageVersion string   `json:"storageVersion,omitempty"`
	LeaderID       uint64   `json:"leaderID"` // 0 without one
	LeaderIDHex    string   `json:"leaderIDHex"`
	Term           uint64   `json:"raftTerm"`
	Index          uint64   `json:"raftIndex"`
	Applied        uint64   `json:"raftAppliedIndex"`
	Revision       int64    `json:"revision"`
	Learner        bool     `json:"learner"`
	SizeBytes      int64    `json:"dbSizeBytes"`
	InUseBytes     int64    `json:"dbInUseBytes"`
	QuotaBytes     int64    `json:"quotaBytes"` // 0 if unknown, negative if disabled
	Alarms         []Alarm  `json:"alarms"`
	Errors         []string `json:"errors"` // errors in the status that are not alarms

	// QuotaAssumed means that QuotaBytes is that of another member, because this one does not report it.
	QuotaAssumed bool `json:"quotaAssumed,omitempty"`

	DowngradeTarget string `json:"downgradeTarget,omitempty"` // the version of an enabled downgrade

	ReadAt time.Time `json:"-"` // later than the time of the report if a silent member has delayed it
}

// Fragmented returns the unused share of the database file.
func (s Status) Fragmented() float64 {
	if s.SizeBytes <= 0 {
		return 0
	}
	return float64(s.SizeBytes-s.InUseBytes) / float64(s.SizeBytes)
}

// QuotaUsed returns the size of the database file as a share of the quota, or 0 if the quota is
// unknown or disabled.
func (s Status) QuotaUsed() float64 {
	if s.QuotaBytes <= 0 {
		return 0
	}
	return float64(s.SizeBytes) / float64(s.QuotaBytes)
}

// Unapplied returns the number of committed entries that the member has not applied.
func (s *Status) Unapplied() uint64 { return s.Index - min(s.Index, s.Applied) }
