package problem

// Group names the evidence that a problem or a gap is about. Users see it as "check".
type Group string

// The groups. Evidence for reach, leader, quota and alarms is required from every member that
// answers, the others only with Options.Require.
const (
	GroupReach     Group = "reach"
	GroupQuorum    Group = "quorum"
	GroupLeader    Group = "leader"
	GroupReads     Group = "reads"
	GroupLag       Group = "lag"
	GroupVersion   Group = "version"
	GroupQuota     Group = "quota"
	GroupSpace     Group = "space"
	GroupAlarms    Group = "alarms"
	GroupCerts     Group = "certs"
	GroupMetrics   Group = "metrics"
	GroupResources Group = "resources"
	GroupNetwork   Group = "network"
	GroupHistory   Group = "history"
	GroupSettings  Group = "settings"
	GroupMembers   Group = "members"
	GroupHash      Group = "hash"
	GroupNode      Group = "node"    // the machine of a member
	GroupUpgrade   Group = "upgrade" // reasons against an upgrade, only on request
	GroupLog       Group = "log"

	GroupFsync Group = "fsync" // only of gaps; requiring the metrics does not require writes
)
