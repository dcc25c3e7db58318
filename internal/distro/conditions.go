package distro

import "github.com/etcdkit/etcdkit/internal/hint"

// The conditions that only the operator can check when a machine or its data is missing.
const (
	MachineIsGone        hint.Condition = "the machine is permanently gone"
	MachinesCanReturn    hint.Condition = "the machines can be started or reconnected"
	MachinesAreOff       hint.Condition = "the quorum cannot return that way, and those machines are certainly off, not just cut off from this node"
	OthersHaveData       hint.Condition = "the other members still have the data"
	OthersHaveNewerData  hint.Condition = "another node has data that you need"
	AllDataIsLost        hint.Condition = "no member has the data any more, not even on a disk that is not mounted"
	OnlyThisNodeHasData  hint.Condition = "no other member has the data any more"
	RestoreWasMeant      hint.Condition = "the restore was intended"
	RestoreWasMistake    hint.Condition = "the restore was a mistake"
	EnoughCanStart       hint.Condition = "enough members can start with their data"
	TooFewCanStart       hint.Condition = "the quorum cannot return that way"
	MemberIsComing       hint.Condition = "the member is meant to start"
	MemberIsNotComing    hint.Condition = "the member is not going to start"
	MemberCanStart       hint.Condition = "the member can start with its data"
	MemberIsLost         hint.Condition = "the member cannot be recovered"
	RestoredHere         hint.Condition = "this node has the right data, as after a restore"
	ClusterRunsElsewhere hint.Condition = "the cluster runs on other nodes"
	ClusterHadData       hint.Condition = "the cluster has had data"
	ClusterIsNew         hint.Condition = "the cluster is new"
	InitialPeerRuns      hint.Condition = "etcd runs on another node of --initial-cluster"
	NodeWasStopped       hint.Condition = "you have stopped the node"
	NodeIsOnlyStopped    hint.Condition = "you have only stopped the node"
	NodeHasSettings      hint.Condition = "the node still has the settings of etcd"
	NodeIsNew            hint.Condition = "the node is new, or was reset"
	NodeIsLeaving        hint.Condition = "the node is to leave the cluster"
	NodeWasReset         hint.Condition = "a node was reset"
	NodeStartedEmpty     hint.Condition = "a node has started empty"
	ManifestIsLost       hint.Condition = "the manifest is lost"
	DiskExists           hint.Condition = "the disk still exists"
	DiskIsGone           hint.Condition = "the disk is permanently gone"
	IsRestoring          hint.Condition = "you are restoring the cluster"
	NoCommandRuns        hint.Condition = "the command is no longer running"
)

// WasReset holds for a node that has neither the settings nor the data of etcd. From another node, that looks like a restart.
func WasReset(node string) hint.Condition { return hint.Condition(node + " was reset or reinstalled") }

// WasNotReset holds for a node that still has the settings of etcd.
func WasNotReset(node string) hint.Condition { return hint.Condition(node + " was not reset") }

// HasItsData holds for a node whose data directory is as its member has left it. A reset, a restore, a copy, and a start
// with force-new-cluster all change that.
func HasItsData(node string) hint.Condition {
	return hint.Condition("the data of " + node + " was not deleted or changed")
}

// HasLostItsData is the opposite of HasItsData.
func HasLostItsData(node string) hint.Condition {
	return hint.Condition("the data of " + node + " was deleted or changed")
}

// HasRightData holds for the one of several clusters that the operator wants to keep.
func HasRightData(cluster string) hint.Condition {
	return hint.Condition(cluster + " has the right data")
}

// StillHasEtcd holds for a node that was once a peer, and still has the settings with which etcd could start there.
func StillHasEtcd(node string) hint.Condition {
	return hint.Condition("the former member at " + node + " still has etcd")
}

// StartedEmpty holds for a node whose etcd has begun a new cluster because it found no data.
func StartedEmpty(node string) hint.Condition { return hint.Condition(node + " has started empty") }

// StartedWithData holds for a node whose cluster comes from the old data, or from a backup of it.
func StartedWithData(node string) hint.Condition {
	return hint.Condition(node + " has not started empty")
}

// The work that no command can do.
const (
	ProvideMachine hint.Chore = "provide-machine"
	StartMachines  hint.Chore = "start-machines"
	PasteCommand   hint.Chore = "paste-command" // that the previous step has printed
	FetchKey       hint.Chore = "fetch-key"
	DeleteFiles    hint.Chore = "delete-files"
	OpenPort       hint.Chore = "open-port"
	CopyData       hint.Chore = "copy-data" // of each node, before a repair by hand
	deleteKeys     hint.Chore = "delete-keys"
)
