// Package problem names the problems that health can report.
//
// A code is the identity of a problem, both for programs that read the JSON and for this one. The wording of a problem
// may change. A released code keeps its spelling and its meaning.
package problem

// Code says which problem was found.
type Code string

// The codes. Table has their meanings.
const (
	NoAnswer                Code = "no-answer"
	NeverStarted            Code = "never-started"
	ServesNoClients         Code = "serves-no-clients"
	WaitsBesideOtherCluster Code = "waits-beside-other-cluster"
	OtherMemberAnswers      Code = "other-member-answers"
	SharedURL               Code = "shared-url"
	LoadBalancer            Code = "load-balancer"
	OnlyOnItsNode           Code = "only-on-its-node"
	StaleEndpoint           Code = "stale-endpoint"
	LoginRefused            Code = "login-refused"
	OnlyALearner            Code = "only-a-learner"
	LeaderReplaced          Code = "leader-replaced"

	QuorumLost     Code = "quorum-lost"
	QuorumNeedsAll Code = "quorum-needs-all"
	QuorumHidden   Code = "quorum-hidden"
	TwoVoters      Code = "two-voters"
	EvenVoters     Code = "even-voters"

	NoLeader         Code = "no-leader"
	DifferentLeaders Code = "different-leaders"

	ReadFailed Code = "read-failed"
	SlowReads  Code = "slow-reads"

	UnappliedEntries Code = "unapplied-entries"
	MemberBehind     Code = "member-behind"

	FaultyVersion    Code = "faulty-version"
	MixedVersions    Code = "mixed-versions"
	DowngradeEnabled Code = "downgrade-enabled"

	QuotaNearlyFull Code = "quota-nearly-full"

	FreePages    Code = "free-pages"
	HistoryFills Code = "history-fills"
	LiveKeysFill Code = "live-keys-fill"

	AlarmNoSpace Code = "alarm-no-space"
	AlarmCorrupt Code = "alarm-corrupt"
	AlarmUnknown Code = "alarm-unknown"

	CertificateExpires          Code = "certificate-expires"
	CertificateFileExpires      Code = "certificate-file-expires"
	AutomaticCertificateExpired Code = "automatic-certificate-expired"
	WrongPeerCertificate        Code = "wrong-peer-certificate"
	WrongClientCertificate      Code = "wrong-client-certificate"
	OldCA                       Code = "old-ca"

	SlowSyncs       Code = "slow-syncs"
	SlowCommits     Code = "slow-commits"
	SlowApplies     Code = "slow-applies"
	LeaderChanges   Code = "leader-changes"
	FailedProposals Code = "failed-proposals"

	OpenFiles            Code = "open-files"
	MemoryLimit          Code = "memory-limit"
	CPULimit             Code = "cpu-limit"
	CPULimitSinceStart   Code = "cpu-limit-since-start"
	MemoryHigh           Code = "memory-high"
	MemoryHighSinceStart Code = "memory-high-since-start"
	IOLimit              Code = "io-limit"

	LongRoundTrips   Code = "long-round-trips"
	LargePacketsLost Code = "large-packets-lost"
	PeerPortClosed   Code = "peer-port-closed"

	RecentElections Code = "recent-elections"
	RecentStalls    Code = "recent-stalls"
	RecentRestarts  Code = "recent-restarts"
	CountedTrouble  Code = "counted-trouble"
	ClocksDiffer    Code = "clocks-differ"

	NoFsync    Code = "no-fsync"
	OpenAccess Code = "open-access"

	DataLost         Code = "data-lost"
	ClusterRestored  Code = "cluster-restored"
	YetToJoin        Code = "nodes-yet-to-join"
	AnotherCluster   Code = "another-cluster"
	UnrelatedCluster Code = "unrelated-cluster"
	OwnCluster       Code = "own-cluster"
	CopiedData       Code = "copied-data"
	NotListed        Code = "not-listed"
	RoleDiffers      Code = "role-differs"
	Learner          Code = "learner"
	SameName         Code = "same-name"
	SameClientURL    Code = "same-client-url"
	DeadPeerURL      Code = "dead-peer-url"

	DataDiffers Code = "data-differs"
	NotCompared Code = "not-compared"

	DataDamaged               Code = "data-damaged"
	DiskNotMounted            Code = "disk-not-mounted"
	DatabaseHidden            Code = "database-hidden"
	NoVolume                  Code = "data-on-no-volume"
	DiskFull                  Code = "disk-full"
	DiskNearlyFull            Code = "disk-nearly-full"
	FilesDenied               Code = "files-denied"
	DataIsNewer               Code = "data-is-newer"
	RemovedFlag               Code = "removed-flag"
	UnknownSetting            Code = "unknown-setting"
	SecondManifest            Code = "second-manifest"
	ForcesNewCluster          Code = "forces-new-cluster"
	ManifestNotApplied        Code = "manifest-not-applied"
	KubeletDown               Code = "kubelet-down"
	NoContainerRuntime        Code = "no-container-runtime"
	RecentFailure             Code = "recent-failure"
	NewAddress                Code = "new-address"
	PeerHandshakes            Code = "peer-handshakes"
	PeerScheme                Code = "peer-scheme"
	PeerPortForClients        Code = "peer-port-for-clients"
	RepeatedName              Code = "repeated-name"
	OutdatedController        Code = "outdated-controller"
	APIServerAstray           Code = "api-server-astray"
	APIServerRefused          Code = "api-server-refused"
	APIServerCrashes          Code = "api-server-crashes"
	APIServerCannotDecrypt    Code = "api-server-cannot-decrypt"
	APIServerOlderThanRestore Code = "api-server-older-than-restore"
	APIServerHeld             Code = "api-server-held"
	APIServerMoved            Code = "api-server-moved"
	SecondEtcdDown            Code = "second-etcd-down"
	UnfinishedJob             Code = "unfinished-job"
	BackupJobFailed           Code = "backup-job-failed"
	OwnLearner                Code = "own-learner"
	LockedOut                 Code = "locked-out"

	UpgradeVersion          Code = "upgrade-version"
	UpgradeChangeInProgress Code = "upgrade-change-in-progress"
	UpgradeStoredMembers    Code = "upgrade-stored-members"
	UpgradeV2Keys           Code = "upgrade-v2-keys"
	UpgradeBackup           Code = "upgrade-backup"
	UpgradeFlag             Code = "upgrade-flag"
	UpgradeOldRequests      Code = "upgrade-old-requests"

	LogFailure         Code = "log-failure"
	LogNoQuorum        Code = "log-no-quorum"
	LogOtherCluster    Code = "log-other-cluster"
	LogPeerUnreachable Code = "log-peer-unreachable"
	LogCertificate     Code = "log-certificate"
	LogAlarm           Code = "log-alarm"
	LogLocked          Code = "log-locked"
	LogNotAMember      Code = "log-not-a-member"
	LogSlow            Code = "log-slow"
	LogWarning         Code = "log-warning"
	LogStopped         Code = "log-stopped"
)
