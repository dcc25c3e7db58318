package problem

// Kind names a kind of evidence.
type Kind string

// The checks. Evidence for reach, leader, quota and alarms is required from every member that
// answers, the others only with Options.Require.
const (
	KindReach   Kind = "reach"
	KindLeader  Kind = "leader"
	KindQuota   Kind = "quota"
	KindAlarms  Kind = "alarms"
	KindQuorum  Kind = "quorum"
	KindReads   Kind = "reads"
	KindLag     Kind = "lag"
	KindVersion Kind = "version"
	KindSpace   Kind = "space"
	KindCerts   Kind = "certs"
	KindMetrics Kind = "metrics"
	KindHash    Kind = "hash"
	KindMembers Kind = "members"

	KindResources Kind = "resources"
	KindHistory   Kind = "history"
	KindSettings  Kind = "settings"

	KindFsync Kind = "fsync" // only of gaps; requiring the metrics does not require writes
)
