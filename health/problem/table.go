package problem

import "slices"

// Row describes a code.
type Row struct {
	Code    Code
	Check   string // the value of a Kind
	Meaning string
	Causes  []Cause // what the problem can follow from
}

// Check returns the check that reports the problem, or "" for an unknown code.
func (c Code) Check() string { return c.row().Check }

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
	braked := from(SameMember, MemoryHigh, CPULimit, IOLimit)
	return []Row{
		{NoAnswer, "reach", "a member does not answer; on its node, the evidence says why", slices.Concat(absent, from(SameRunningMember, MemoryHigh, CPULimit, IOLimit, CertificateNotYetValid))},
		{NeverStarted, "reach", "a member was added, but has never started", slices.Concat(absent, from(Always, PeerPortClosed))},
		{ServesNoClients, "reach", "a member runs, but serves no clients, usually because it waits for its peers", slices.Concat(noQuorum, from(SameRunningMember, CertificateNotYetValid, WrongPeerCertificate))},
		{WaitsBesideOtherCluster, "reach", "a member waits for its peers, and another cluster answers at the address of one", split},
		{OtherMemberAnswers, "reach", "another member answers in place of the one that was asked", split},
		{SharedURL, "reach", "a member answers at its own URL, and another one at a further URL that it advertises", split},
		{LoadBalancer, "reach", "an endpoint is a load balancer, through which no member can be checked", split},
		{OnlyOnItsNode, "reach", "a member can be asked only on its own node", split},
		{StaleEndpoint, "reach", "all members answer, but a given endpoint belongs to no member, as after a replacement", split},
		{LoginRefused, "reach", "etcd refuses the login, or requires one", split},
		{OnlyALearner, "reach", "only a learner answers", split},
		{LeaderReplaced, "reach", "the leader has failed during the check, and another one was elected", split},

		{QuorumLost, "quorum", "too few voters are alive, or they cannot elect a leader", noQuorum},
		{QuorumNeedsAll, "quorum", "a voter is down, and the next failure stops the cluster", slices.Concat(split, from(OnlyVoterDown, NoAnswer, NeverStarted, ServesNoClients, PeerPortClosed))},
		{QuorumHidden, "quorum", "the cluster has quorum, but this host sees too few voters", split},
		{TwoVoters, "quorum", "two voters tolerate no failure", voterLacking},
		{EvenVoters, "quorum", "one of the voters adds no tolerance", voterLacking},

		{NoLeader, "leader", "a member accepts clients, but has no leader", cutOff},
		{DifferentLeaders, "leader", "the members follow different leaders", split},

		{ReadFailed, "reads", "a linearizable read has failed", cutOff},
		{SlowReads, "reads", "linearizable reads are slow", slices.Concat(cutOff, braked)},

		{UnappliedEntries, "lag", "a member is slow to apply committed entries", nil},
		{MemberBehind, "lag", "a member is far behind the others", nil},

		{FaultyVersion, "version", "a member runs a patch release that can lose data", nil},
		{MixedVersions, "version", "the members run different minor versions", nil},
		{DowngradeEnabled, "version", "a downgrade is enabled", nil},

		{QuotaNearlyFull, "quota", "the database file nearly fills its quota", nil},

		{FreePages, "space", "much of the database file is unused", nil},
		{HistoryFills, "space", "old revisions fill the database", nil},
		{LiveKeysFill, "space", "live keys fill the database, so a compaction cannot make room", nil},

		{AlarmNoSpace, "alarms", "the alarm NOSPACE is active", nil},
		{AlarmCorrupt, "alarms", "the alarm CORRUPT is active", nil},
		{AlarmUnknown, "alarms", "an alarm of another kind is active", nil},

		{CertificateExpires, "certs", "a certificate that a connection has shown has expired, or expires soon", nil},
		{CertificateFileExpires, "certs", "a certificate or a CA in the files of the node has expired, or expires soon", nil},
		{CertificateNotYetValid, "certs", "a certificate in the files of the node begins in the future, as with a wrong clock", nil},
		{AutomaticCertificateExpired, "certs", "a certificate of --peer-auto-tls has expired, which etcd ignores", nil},
		{WrongPeerCertificate, "certs", "a peer certificate has the wrong host, CA or usages; under kubeadm, also a server certificate for another host", nil},
		{WrongClientCertificate, "certs", "etcd cannot accept the certificate of the API server", nil},
		{OldCA, "certs", "the CA in the files of the node has been replaced, but etcd still has the old one", nil},

		{SlowSyncs, "metrics", "the syncs of the WAL are slow", braked},
		{SlowCommits, "metrics", "the commits of the database are slow", braked},
		{SlowApplies, "metrics", "many requests were slow to apply during the check", braked},
		{LeaderChanges, "metrics", "the leader has changed during the check", nil},
		{FailedProposals, "metrics", "proposals have failed during the check", nil},

		{OpenFiles, "resources", "a member is about to run out of file descriptors", nil},
		{MemoryLimit, "resources", "etcd is close to the memory limit of its cgroup", nil},
		{CPULimit, "resources", "the CPU limit has throttled etcd during the check", nil},
		{CPULimitSinceStart, "resources", "the CPU limit has often throttled etcd since its start", nil},
		{MemoryHigh, "resources", "the kernel slows etcd down at the memory.high of its cgroup", nil},
		{MemoryHighSinceStart, "resources", "etcd's cgroup has reached its memory.high before", nil},
		{IOLimit, "resources", "the io.max of etcd's cgroup slows its disk down", nil},

		{LongRoundTrips, "network", "two members are too far apart for the timers of raft", nil},
		{LargePacketsLost, "network", "small answers of a member arrive, and large ones do not", nil},
		{PeerPortClosed, "network", "new connections from this node reach the client port of a member, but not its peer port", nil},

		{RecentElections, "history", "elections have changed the leader in the last 15 minutes", nil},
		{RecentStalls, "history", "etcd has stalled in the last 15 minutes", braked},
		{RecentRestarts, "history", "etcd has restarted in the last 15 minutes", nil},
		{CountedTrouble, "history", "a member has counted many leader changes, late heartbeats or slow requests since its start", braked},
		{ClocksDiffer, "history", "etcd has measured that the clock of a peer differs from its own", nil},

		{NoFsync, "settings", "etcd runs with --unsafe-no-fsync", nil},
		{OpenAccess, "settings", "clients on the network need neither TLS nor a login", nil},

		{DataLost, "members", "the cluster is at a lower revision than it has been, or has lost most of its keys. If only its backups show that, it is a warning, and its check is `node`", slices.Concat(during(OnlyCritical, Split), from(Always, DataDirReset))},
		{ClusterRestored, "members", "the cluster was restored while this command was watching it", split},
		{YetToJoin, "members", "this node has restored the cluster, and other nodes have yet to join it", split},
		{AnotherCluster, "members", "a second cluster runs, or has taken the place of this one", split},
		{UnrelatedCluster, "members", "an unrelated cluster answers at the address of a former peer", split},
		{OwnCluster, "members", "a member has begun a cluster of its own by accident", split},
		{CopiedData, "members", "a node has a copy of the data of another member, and runs as that member", split},
		{NotListed, "members", "an endpoint answers as a member that is not in the member list", split},
		{RoleDiffers, "members", "a member and the member list disagree on whether it is a learner", split},
		{Learner, "members", "a member is a learner", split},
		{SameName, "members", "several members have the same name", split},
		{SameClientURL, "members", "several members advertise the same client URL, and no other", split},
		{DeadPeerURL, "members", "a member does not answer at its peer URL", split},

		{DataDiffers, "hash", "the data of the members differs", nil},
		{NotCompared, "hash", "the data of the members could not be compared", nil},

		{DataDamaged, "node", "the data directory is damaged", nil},
		{DiskNotMounted, "node", "the filesystem for the data directory is not mounted", nil},
		{DataDirReset, "node", "kubeadm upgrade has reset the data directory, and the data is still in the former one", nil},
		{KubeadmConfigLacks, "node", "a manifest has a data directory or encryption flags that kubeadm-config lacks, so an upgrade drops them", nil},
		{DatabaseHidden, "node", "etcd runs with another database than the one in its data directory", nil},
		{NoVolume, "node", "the data directory is inside the container of etcd, so the next restart deletes it", nil},
		{DiskFull, "node", "the disk has no room for the next WAL file, or no free inodes", nil},
		{DiskNearlyFull, "node", "the disk has no room for a defragmentation", nil},
		{FilesDenied, "node", "etcd's user cannot open its files", nil},
		{DataIsNewer, "node", "the data needs a newer etcd than the manifest has", nil},
		{RemovedFlag, "node", "the settings have a flag that this version of etcd refuses", nil},
		{UnknownSetting, "node", "the configuration file of etcd has a key that no supported version knows", nil},
		{SecondManifest, "node", "a further file defines the pod of etcd, and the kubelet may run that one", nil},
		{ForcesNewCluster, "node", "the settings of etcd still have --force-new-cluster", nil},
		{ManifestNotApplied, "node", "etcd runs with other flags than its manifest has", nil},
		{KubeletDown, "node", "the kubelet is stopped, or ends at its start", nil},
		{NoContainerRuntime, "node", "the container runtime of the kubelet does not run", nil},
		{RecentFailure, "node", "etcd has failed just before its last start", nil},
		{NewAddress, "node", "the node no longer has the address in etcd's settings", nil},
		{PeerHandshakes, "node", "the TLS handshakes between the members fail", nil},
		{PeerScheme, "node", "the member listens for its peers with another scheme than the member list has", nil},
		{PeerPortForClients, "node", "the member advertises its peer URL to clients", nil},
		{RepeatedName, "node", "--initial-cluster has the name of the member several times", nil},
		{OutdatedController, "node", "a controller has not loaded its new kubeconfig file", nil},
		{APIServerAstray, "node", "the API server looks for etcd where nothing listens", nil},
		{APIServerRefused, "node", "etcd's authentication refuses the API server", nil},
		{APIServerCrashes, "node", "the API server has ended with an error; it is a warning if that happens at each start", nil},
		{APIServerCannotDecrypt, "node", "the API server lacks the key of stored objects", nil},
		{APIServerOlderThanRestore, "node", "the API server has run since before a restore, and can serve old objects", nil},
		{APIServerHeld, "node", "a node command holds the API server stopped", nil},
		{APIServerMoved, "node", "the manifest of the API server was moved away", nil},
		{SecondEtcdDown, "node", "a second etcd that the API server needs does not run", nil},
		{UnfinishedJob, "node", "a node command is unfinished, or its record is unreadable", nil},
		{BackupJobFailed, "node", "the last run of a backup job of this node has failed", nil},
		{OwnLearner, "node", "the member of this node is a learner that no command is going to promote", nil},
		{LockedOut, "node", "authentication refuses this command or the API server; the steps lead in without a password", nil},

		{UpgradeVersion, "upgrade", "the version of a member does not fit the upgrade, or is already the new one", nil},
		{UpgradeChangeInProgress, "upgrade", "a promotion, a downgrade or the last upgrade is not complete", nil},
		{UpgradeStoredMembers, "upgrade", "the members in the database differ from the member list", nil},
		{UpgradeV2Keys, "upgrade", "the cluster has keys of the v2 API", nil},
		{UpgradeBackup, "upgrade", "there is no recent good backup", nil},
		{UpgradeFlag, "upgrade", "the new version does not know a setting", nil},
		{UpgradeOldRequests, "upgrade", "the WAL has requests on which the new version, or an early release of it, crashes", nil},

		{LogFailure, "log", "the log shows the error with which etcd has ended", nil},
		{LogNoQuorum, "log", "the log shows a member that finds no leader", nil},
		{LogOtherCluster, "log", "the log shows a peer that belongs to another cluster", nil},
		{LogPeerUnreachable, "log", "the log shows a peer to which the member cannot connect", nil},
		{LogCertificate, "log", "the log shows a certificate that has expired", nil},
		{LogAlarm, "log", "the log shows the alarm NOSPACE or CORRUPT", nil},
		{LogLocked, "log", "the log shows that etcd waits for the lock of its database", nil},
		{LogNotAMember, "log", "the log shows that k3s or RKE2 does not find its server in the member list", nil},
		{LogSlow, "log", "the log ends while etcd is slow", nil},
		{LogMessage, "log", "the text has a known error, which any program may have logged", nil},
		{LogWarning, "log", "the log ends with a warning", nil},
		{LogStopped, "log", "the log ends with a signal that has stopped etcd", nil},
	}
}
