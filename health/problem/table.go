package problem

import "slices"

// Row describes a code.
type Row struct {
	Code    Code
	Group   Group
	Meaning string
	Causes  []Cause // what the problem can follow from
}

// Group returns the group of the problem, or "" for an unknown code.
func (c Code) Group() Group { return c.row().Group }

func (c Code) row() Row {
	for _, row := range Table() {
		if row.Code == c {
			return row
		}
	}
	return Row{}
}

// Table returns all codes. "make gen" writes the reference from it.
func Table() []Row {
	split := slices.Concat(during(AtLeastWarning, Split), from(AtLeastWarning, DataDirReset)) // whatever is wrong between the members follows from these
	absent := slices.Concat(split, during(SameMember, MemberAbsent, NoQuorum))
	noQuorum := slices.Concat(split, during(Always, NoQuorum))
	voterLacking := slices.Concat(split, during(Always, VoterLacking), from(Always, YetToJoin))
	cutOff := slices.Concat(split, from(SameMember, PeerPortClosed))
	throttled := from(SameMember, MemoryHigh, CPULimit, IOLimit)
	return []Row{
		{NoAnswer, GroupReach, "a member does not answer; on its node, the evidence says why", slices.Concat(absent, from(SameRunningMember, MemoryHigh, CPULimit, IOLimit, CertificateNotYetValid))},
		{NeverStarted, GroupReach, "a member was added, but has never started", slices.Concat(absent, from(Always, PeerPortClosed))},
		{ServesNoClients, GroupReach, "a member runs, but serves no clients, usually because it waits for its peers", slices.Concat(noQuorum, from(SameRunningMember, CertificateNotYetValid, WrongPeerCertificate))},
		{WaitsBesideOtherCluster, GroupReach, "a member waits for its peers, and another cluster answers at the address of one", split},
		{OtherMemberAnswers, GroupReach, "another member answers in place of the one that was asked", split},
		{SharedURL, GroupReach, "a member answers at its own URL, and another one at a further URL that it advertises", split},
		{LoadBalancer, GroupReach, "an endpoint is a load balancer, through which no member can be checked", split},
		{OnlyOnItsNode, GroupReach, "a member can be asked only on its own node", split},
		{StaleEndpoint, GroupReach, "all members answer, but a given endpoint belongs to no member, as after a replacement", split},
		{LoginRefused, GroupReach, "etcd refuses the login, or requires one", split},
		{OnlyALearner, GroupReach, "only a learner answers", split},
		{LeaderReplaced, GroupReach, "the leader has failed during the check, and another one was elected", split},

		{QuorumLost, GroupQuorum, "too few voters are alive, or they cannot elect a leader", noQuorum},
		{QuorumNeedsAll, GroupQuorum, "a voter is down, and the next failure stops the cluster", slices.Concat(split, from(OnlyVoterDown, NoAnswer, NeverStarted, ServesNoClients, PeerPortClosed))},
		{QuorumHidden, GroupQuorum, "the cluster has quorum, but this host sees too few voters", split},
		{TwoVoters, GroupQuorum, "two voters tolerate no failure", voterLacking},
		{EvenVoters, GroupQuorum, "one of the voters adds no tolerance", voterLacking},

		{NoLeader, GroupLeader, "a member accepts clients, but has no leader", cutOff},
		{DifferentLeaders, GroupLeader, "the members follow different leaders", split},

		{ReadFailed, GroupReads, "a linearizable read has failed", cutOff},
		{SlowReads, GroupReads, "linearizable reads are slow", slices.Concat(cutOff, throttled)},

		{UnappliedEntries, GroupLag, "a member is slow to apply committed entries", nil},
		{MemberBehind, GroupLag, "a member is far behind the others", nil},

		{FaultyVersion, GroupVersion, "a member runs a patch release that can lose data", nil},
		{MixedVersions, GroupVersion, "the members run different minor versions", nil},
		{DowngradeEnabled, GroupVersion, "a downgrade is enabled", nil},

		{QuotaNearlyFull, GroupQuota, "the database file nearly fills its quota", nil},

		{FreePages, GroupSpace, "much of the database file is unused", nil},
		{HistoryFills, GroupSpace, "old revisions fill the database", nil},
		{LiveKeysFill, GroupSpace, "live keys fill the database, so a compaction cannot make room", nil},

		{AlarmNoSpace, GroupAlarms, "the alarm NOSPACE is active", nil},
		{AlarmCorrupt, GroupAlarms, "the alarm CORRUPT is active", nil},
		{AlarmUnknown, GroupAlarms, "an alarm of another kind is active", nil},

		{CertificateExpires, GroupCerts, "a certificate that a connection has shown has expired, or expires soon", nil},
		{CertificateFileExpires, GroupCerts, "a certificate or a CA in the files of the node has expired, or expires soon", nil},
		{CertificateNotYetValid, GroupCerts, "a certificate in the files of the node begins in the future, as with a wrong clock", nil},
		{AutomaticCertificateExpired, GroupCerts, "a certificate of --peer-auto-tls has expired, which etcd ignores", nil},
		{WrongPeerCertificate, GroupCerts, "a peer certificate has the wrong host, CA or usages; under kubeadm, also a server certificate for another host", nil},
		{WrongClientCertificate, GroupCerts, "etcd cannot accept the certificate of the API server", nil},
		{OldCA, GroupCerts, "the CA in the files of the node has been replaced, but etcd still has the old one", nil},

		{SlowSyncs, GroupMetrics, "the syncs of the WAL are slow", throttled},
		{SlowCommits, GroupMetrics, "the commits of the database are slow", throttled},
		{SlowApplies, GroupMetrics, "many requests were slow to apply during the check", throttled},
		{LeaderChanges, GroupMetrics, "the leader has changed during the check", nil},
		{FailedProposals, GroupMetrics, "proposals have failed during the check", nil},

		{OpenFiles, GroupResources, "a member is about to run out of file descriptors", nil},
		{MemoryLimit, GroupResources, "etcd is close to the memory limit of its cgroup", nil},
		{CPULimit, GroupResources, "the CPU limit has throttled etcd during the check", nil},
		{CPULimitSinceStart, GroupResources, "the CPU limit has often throttled etcd since its start", nil},
		{MemoryHigh, GroupResources, "the kernel slows etcd down at the memory.high of its cgroup", nil},
		{MemoryHighSinceStart, GroupResources, "etcd's cgroup has reached its memory.high before", nil},
		{IOLimit, GroupResources, "the io.max of etcd's cgroup slows its disk down", nil},

		{LongRoundTrips, GroupNetwork, "two members are too far apart for the timers of raft", nil},
		{LargePacketsLost, GroupNetwork, "small answers of a member arrive, and large ones do not", nil},
		{PeerPortClosed, GroupNetwork, "new connections from this node reach the client port of a member, but not its peer port", nil},

		{RecentElections, GroupHistory, "elections have changed the leader in the last 15 minutes", nil},
		{RecentStalls, GroupHistory, "etcd has stalled in the last 15 minutes", throttled},
		{RecentRestarts, GroupHistory, "etcd has restarted in the last 15 minutes", nil},
		{CountedTrouble, GroupHistory, "a member has counted many leader changes, late heartbeats or slow requests since its start", throttled},
		{ClocksDiffer, GroupHistory, "etcd has measured that the clock of a peer differs from its own", nil},

		{NoFsync, GroupSettings, "etcd runs with --unsafe-no-fsync", nil},
		{OpenAccess, GroupSettings, "clients on the network need neither TLS nor a login", nil},

		{DataLost, GroupMembers, "the cluster is at a lower revision than it has been, or has lost most of its keys. If only its backups show that, it is a warning, and its check is `node`", slices.Concat(during(OnlyCritical, Split), from(Always, DataDirReset))},
		{ClusterRestored, GroupMembers, "the cluster was restored while this command was watching it", split},
		{YetToJoin, GroupMembers, "this node has restored the cluster, and other nodes have yet to join it", split},
		{AnotherCluster, GroupMembers, "a second cluster runs, or has taken the place of this one", split},
		{UnrelatedCluster, GroupMembers, "an unrelated cluster answers at the address of a former peer", split},
		{OwnCluster, GroupMembers, "a member has begun a cluster of its own by accident", split},
		{CopiedData, GroupMembers, "a node has a copy of the data of another member, and runs as that member", split},
		{NotListed, GroupMembers, "an endpoint answers as a member that is not in the member list", split},
		{RoleDiffers, GroupMembers, "a member and the member list disagree on whether it is a learner", split},
		{Learner, GroupMembers, "a member is a learner", split},
		{SameName, GroupMembers, "several members have the same name", split},
		{SameClientURL, GroupMembers, "several members advertise the same client URL, and no other", split},
		{DeadPeerURL, GroupMembers, "a member does not answer at its peer URL", split},

		{DataDiffers, GroupHash, "the data of the members differs", nil},
		{NotCompared, GroupHash, "the data of the members could not be compared", nil},

		{DataDamaged, GroupNode, "the data directory is damaged", nil},
		{DiskNotMounted, GroupNode, "the filesystem for the data directory is not mounted", nil},
		{DataDirReset, GroupNode, "kubeadm upgrade has reset the data directory, and the data is still in the former one", nil},
		{KubeadmConfigLacks, GroupNode, "a manifest has a data directory or encryption flags that kubeadm-config lacks, so an upgrade drops them", nil},
		{DatabaseHidden, GroupNode, "etcd runs with another database than the one in its data directory", nil},
		{CannotRestart, GroupNode, "the node works, but its data directory, a certificate or its encryption configuration would make the next start fail", nil},
		{NoVolume, GroupNode, "the data directory is inside the container of etcd, so the next restart deletes it", nil},
		{DiskFull, GroupNode, "the disk has no room for the next WAL file, or no free inodes", nil},
		{DiskNearlyFull, GroupNode, "the disk has no room for a defragmentation", nil},
		{FilesDenied, GroupNode, "etcd's user cannot open its files", nil},
		{DataIsNewer, GroupNode, "the data needs a newer etcd than the manifest has", nil},
		{RemovedFlag, GroupNode, "the settings have a flag that this version of etcd refuses", nil},
		{UnknownSetting, GroupNode, "the configuration file of etcd has a key that no supported version knows", nil},
		{SecondManifest, GroupNode, "a further file defines the pod of etcd or of the API server, and the kubelet may run that one", nil},
		{ForcesNewCluster, GroupNode, "the settings of etcd still have --force-new-cluster", nil},
		{ManifestNotApplied, GroupNode, "etcd runs with other flags than its manifest has", nil},
		{KubeletDown, GroupNode, "the kubelet is stopped, or ends at its start", nil},
		{NoContainerRuntime, GroupNode, "the container runtime of the kubelet does not run", nil},
		{RecentFailure, GroupNode, "etcd has failed just before its last start", nil},
		{NewAddress, GroupNode, "the node no longer has the address in etcd's settings", nil},
		{PeerHandshakes, GroupNode, "the TLS handshakes between the members fail, or something in between refuses their connections", nil},
		{PeerScheme, GroupNode, "the member listens for its peers with another scheme than the member list has", nil},
		{PeerPortForClients, GroupNode, "the member advertises its peer URL to clients", nil},
		{RepeatedName, GroupNode, "--initial-cluster has the name of the member several times", nil},
		{OutdatedController, GroupNode, "a controller has not loaded its new kubeconfig file", nil},
		{APIServerAstray, GroupNode, "the API server looks for etcd where nothing listens", nil},
		{APIServerRefused, GroupNode, "etcd's authentication refuses the API server", nil},
		{APIServerCrashes, GroupNode, "the API server has ended with an error; it is a warning if that happens at each start", nil},
		{APIServerCannotDecrypt, GroupNode, "the API server lacks the key of stored objects", nil},
		{APIServerKeysDiffer, GroupNode, "an API server lacks or may lack the encryption key with which that of this node writes, or the reverse", nil},
		{APIServerOlderThanRestore, GroupNode, "the API server or a controller has run since before a restore, and can have old objects", nil},
		{APIServerHeld, GroupNode, "a node command holds the API server stopped", nil},
		{APIServerMoved, GroupNode, "the manifest of the API server was moved away", nil},
		{SecondEtcdDown, GroupNode, "a second etcd that the API server needs does not run", nil},
		{UnfinishedJob, GroupNode, "a node command is unfinished, or its record is unreadable", nil},
		{BackupJobFailed, GroupNode, "the last run of a backup job of this node has failed", nil},
		{OwnLearner, GroupNode, "the member of this node is a learner that no command is going to promote", nil},
		{LockedOut, GroupNode, "authentication refuses this command or the API server; the steps lead in without a password", nil},

		{UpgradeVersion, GroupUpgrade, "the version of a member does not fit the upgrade, or is already the new one", nil},
		{UpgradeChangeInProgress, GroupUpgrade, "a promotion, a downgrade or the last upgrade is not complete", nil},
		{UpgradeStoredMembers, GroupUpgrade, "the members in the database differ from the member list", nil},
		{UpgradeV2Keys, GroupUpgrade, "the cluster has keys of the v2 API", nil},
		{UpgradeBackup, GroupUpgrade, "there is no recent good backup", nil},
		{UpgradeFlag, GroupUpgrade, "the new version does not know a setting", nil},
		{UpgradeOldRequests, GroupUpgrade, "the WAL has requests on which the new version, or an early release of it, crashes", nil},

		{LogFailure, GroupLog, "the log shows the error with which etcd has ended", nil},
		{LogNoQuorum, GroupLog, "the log shows a member that finds no leader", nil},
		{LogOtherCluster, GroupLog, "the log shows a peer that belongs to another cluster", nil},
		{LogPeerUnreachable, GroupLog, "the log shows a peer to which the member cannot connect", nil},
		{LogCertificate, GroupLog, "the log shows a certificate that has expired", nil},
		{LogAlarm, GroupLog, "the log shows the alarm NOSPACE or CORRUPT", nil},
		{LogLocked, GroupLog, "the log shows that etcd waits for the lock of its database", nil},
		{LogNotAMember, GroupLog, "the log shows that k3s or RKE2 does not find its server in the member list", nil},
		{LogSlow, GroupLog, "the log ends while etcd is slow", nil},
		{LogMessage, GroupLog, "the text has a known error, which any program may have logged", nil},
		{LogWarning, GroupLog, "the log ends with a warning", nil},
		{LogStopped, GroupLog, "the log ends with a signal that has stopped etcd", nil},
	}
}
