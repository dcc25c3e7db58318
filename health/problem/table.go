package problem

// Row describes a code.
type Row struct {
	Code    Code
	Check   string // the value of a Kind
	Meaning string
}

// Check returns the check that reports the problem, or "" for an unknown code.
func (c Code) Check() string {
	for _, row := range Table() {
		if row.Code == c {
			return row.Check
		}
	}
	return ""
}

// Table returns all codes. "make gen" writes the reference from it.
func Table() []Row {
	return []Row{
		{NoAnswer, "reach", "a member does not answer; on its node, the evidence says why"},
		{NeverStarted, "reach", "a member was added, but has never started"},
		{ServesNoClients, "reach", "a member runs, but serves no clients, usually because it waits for its peers"},
		{WaitsBesideOtherCluster, "reach", "a member waits for its peers, and another cluster answers at the address of one"},
		{OtherMemberAnswers, "reach", "another member answers in place of the one that was asked"},
		{SharedURL, "reach", "a member answers at its own URL, and another one at a further URL that it advertises"},
		{LoadBalancer, "reach", "an endpoint is a load balancer, through which no member can be checked"},
		{OnlyOnItsNode, "reach", "a member can be asked only on its own node"},
		{StaleEndpoint, "reach", "all members answer, but a given endpoint belongs to no member, as after a replacement"},
		{LoginRefused, "reach", "etcd refuses the login, or requires one"},
		{OnlyALearner, "reach", "only a learner answers"},
		{LeaderReplaced, "reach", "the leader has failed during the check, and another one was elected"},

		{QuorumLost, "quorum", "too few voters are alive, or they cannot elect a leader"},
		{QuorumNeedsAll, "quorum", "a voter is down, and the next failure stops the cluster"},
		{QuorumHidden, "quorum", "the cluster has quorum, but this host sees too few voters"},
		{TwoVoters, "quorum", "two voters tolerate no failure"},
		{EvenVoters, "quorum", "one of the voters adds no tolerance"},

		{NoLeader, "leader", "a member accepts clients, but has no leader"},
		{DifferentLeaders, "leader", "the members follow different leaders"},

		{ReadFailed, "reads", "a linearizable read has failed"},
		{SlowReads, "reads", "linearizable reads are slow"},

		{UnappliedEntries, "lag", "a member is slow to apply committed entries"},
		{MemberBehind, "lag", "a member is far behind the others"},

		{FaultyVersion, "version", "a member runs a patch release that can lose data"},
		{MixedVersions, "version", "the members run different minor versions"},
		{DowngradeEnabled, "version", "a downgrade is enabled"},

		{QuotaNearlyFull, "quota", "the database file nearly fills its quota"},

		{FreePages, "space", "much of the database file is unused"},
		{HistoryFills, "space", "old revisions fill the database"},
		{LiveKeysFill, "space", "live keys fill the database, so a compaction cannot make room"},

		{AlarmNoSpace, "alarms", "the alarm NOSPACE is active"},
		{AlarmCorrupt, "alarms", "the alarm CORRUPT is active"},
		{AlarmUnknown, "alarms", "an alarm of another kind is active"},

		{CertificateExpires, "certs", "a certificate that a connection has shown has expired, or expires soon"},
		{CertificateFileExpires, "certs", "a certificate or a CA in the files of the node has expired, or expires soon"},
		{AutomaticCertificateExpired, "certs", "a certificate of --peer-auto-tls has expired, which etcd ignores"},
		{WrongPeerCertificate, "certs", "a peer certificate has the wrong host, CA or usages"},
		{WrongClientCertificate, "certs", "etcd cannot accept the certificate of the API server"},
		{OldCA, "certs", "the CA in the files of the node has been replaced, but etcd still has the old one"},

		{SlowSyncs, "metrics", "the syncs of the WAL are slow"},
		{SlowCommits, "metrics", "the commits of the database are slow"},
		{SlowApplies, "metrics", "many requests were slow to apply during the check"},
		{LeaderChanges, "metrics", "the leader has changed during the check"},
		{FailedProposals, "metrics", "proposals have failed during the check"},

		{OpenFiles, "resources", "a member is about to run out of file descriptors"},
		{MemoryLimit, "resources", "etcd is close to the memory limit of its cgroup"},
		{CPULimit, "resources", "the CPU limit has throttled etcd during the check"},
		{CPULimitSinceStart, "resources", "the CPU limit has often throttled etcd since its start"},
		{MemoryHigh, "resources", "the kernel slows etcd down at the memory.high of its cgroup"},
		{MemoryHighSinceStart, "resources", "etcd's cgroup has reached its memory.high before"},
		{IOLimit, "resources", "the io.max of etcd's cgroup slows its disk down"},

		{LongRoundTrips, "network", "two members are too far apart for the timers of raft"},
		{LargePacketsLost, "network", "small answers of a member arrive, and large ones do not"},
		{PeerPortClosed, "network", "new connections from this node reach the client port of a member, but not its peer port"},

		{RecentElections, "history", "elections have changed the leader in the last 15 minutes"},
		{RecentStalls, "history", "etcd has stalled in the last 15 minutes"},
		{RecentRestarts, "history", "etcd has restarted in the last 15 minutes"},
		{CountedTrouble, "history", "a member has counted many leader changes, late heartbeats or slow requests since its start"},
		{ClocksDiffer, "history", "etcd has measured that the clock of a peer differs from its own"},

		{NoFsync, "settings", "etcd runs with --unsafe-no-fsync"},
		{OpenAccess, "settings", "clients on the network need neither TLS nor a login"},

		{DataLost, "members", "the cluster is at a lower revision than it has been, or has lost most of its keys. If only its backups show that, it is a warning, and its check is `node`"},
		{ClusterRestored, "members", "the cluster was restored while this command was watching it"},
		{YetToJoin, "members", "this node has restored the cluster, and other nodes have yet to join it"},
		{AnotherCluster, "members", "a second cluster runs, or has taken the place of this one"},
		{UnrelatedCluster, "members", "an unrelated cluster answers at the address of a former peer"},
		{OwnCluster, "members", "a member has begun a cluster of its own by accident"},
		{CopiedData, "members", "a node has a copy of the data of another member, and runs as that member"},
		{NotListed, "members", "an endpoint answers as a member that is not in the member list"},
		{RoleDiffers, "members", "a member and the member list disagree on whether it is a learner"},
		{Learner, "members", "a member is a learner"},
		{SameName, "members", "several members have the same name"},
		{SameClientURL, "members", "several members advertise the same client URL, and no other"},
		{DeadPeerURL, "members", "a member does not answer at its peer URL"},

		{DataDiffers, "hash", "the data of the members differs"},
		{NotCompared, "hash", "the data of the members could not be compared"},

		{DataDamaged, "node", "the data directory is damaged"},
		{DiskNotMounted, "node", "the filesystem for the data directory is not mounted"},
		{DatabaseHidden, "node", "etcd runs with another database than the one in its data directory"},
		{NoVolume, "node", "the data directory is inside the container of etcd, so the next restart deletes it"},
		{DiskFull, "node", "the disk has no room for the next WAL file, or no free inodes"},
		{DiskNearlyFull, "node", "the disk has no room for a defragmentation"},
		{FilesDenied, "node", "etcd's user cannot open its files"},
		{DataIsNewer, "node", "the data needs a newer etcd than the manifest has"},
		{RemovedFlag, "node", "the settings have a flag that this version of etcd refuses"},
		{UnknownSetting, "node", "the configuration file of etcd has a key that no supported version knows"},
		{SecondManifest, "node", "a further file defines the pod of etcd, and the kubelet may run that one"},
		{ForcesNewCluster, "node", "the settings of etcd still have --force-new-cluster"},
		{ManifestNotApplied, "node", "etcd runs with other flags than its manifest has"},
		{KubeletDown, "node", "the kubelet is stopped, or ends at its start"},
		{NoContainerRuntime, "node", "the container runtime of the kubelet does not run"},
		{RecentFailure, "node", "etcd has failed just before its last start"},
		{NewAddress, "node", "the node no longer has the address in etcd's settings"},
		{PeerHandshakes, "node", "the TLS handshakes between the members fail"},
		{PeerScheme, "node", "the member listens for its peers with another scheme than the member list has"},
		{PeerPortForClients, "node", "the member advertises its peer URL to clients"},
		{RepeatedName, "node", "--initial-cluster has the name of the member several times"},
		{OutdatedController, "node", "a controller has not loaded its new kubeconfig file"},
		{APIServerAstray, "node", "the API server looks for etcd where nothing listens"},
		{APIServerRefused, "node", "etcd's authentication refuses the API server"},
		{APIServerCrashes, "node", "the API server has ended with an error; it is a warning if that happens at each start"},
		{APIServerCannotDecrypt, "node", "the API server lacks the key of stored objects"},
		{APIServerOlderThanRestore, "node", "the API server has run since before a restore, and can serve old objects"},
		{APIServerHeld, "node", "a node command holds the API server stopped"},
		{APIServerMoved, "node", "the manifest of the API server was moved away"},
		{SecondEtcdDown, "node", "a second etcd that the API server needs does not run"},
		{UnfinishedJob, "node", "a node command is unfinished, or its record is unreadable"},
		{BackupJobFailed, "node", "the last run of a backup job of this node has failed"},
		{OwnLearner, "node", "the member of this node is a learner that no command is going to promote"},
		{LockedOut, "node", "authentication refuses this command or the API server; the steps lead in without a password"},

		{UpgradeVersion, "upgrade", "the version of a member does not fit the upgrade, or is already the new one"},
		{UpgradeChangeInProgress, "upgrade", "a promotion, a downgrade or the last upgrade is not complete"},
		{UpgradeStoredMembers, "upgrade", "the members in the database differ from the member list"},
		{UpgradeV2Keys, "upgrade", "the cluster has keys of the v2 API"},
		{UpgradeBackup, "upgrade", "there is no recent good backup"},
		{UpgradeFlag, "upgrade", "the new version does not know a setting"},
		{UpgradeOldRequests, "upgrade", "the WAL has requests on which the new version, or an early release of it, crashes"},

		{LogFailure, "log", "the log shows the error with which etcd has ended"},
		{LogNoQuorum, "log", "the log shows a member that finds no leader"},
		{LogOtherCluster, "log", "the log shows a peer that belongs to another cluster"},
		{LogPeerUnreachable, "log", "the log shows a peer to which the member cannot connect"},
		{LogCertificate, "log", "the log shows a certificate that has expired"},
		{LogAlarm, "log", "the log shows the alarm NOSPACE or CORRUPT"},
		{LogLocked, "log", "the log shows that etcd waits for the lock of its database"},
		{LogNotAMember, "log", "the log shows that k3s or RKE2 does not find its server in the member list"},
		{LogSlow, "log", "the log ends while etcd is slow"},
		{LogWarning, "log", "the log ends with a warning"},
		{LogStopped, "log", "the log ends with a signal that has stopped etcd"},
	}
}
