package distro

import "github.com/etcdkit/etcdkit/internal/hint"

// The conditions that only the operator can check when a machine or its data is missing.
const (
	MachineIsUp       hint.Condition = "its machine is up"
	MachineIsGone     hint.Condition = "the machine is permanently gone"
	MachinesCanReturn hint.Condition = "the machines can be started or reconnected"
	DisksAreReadable  hint.Condition = "their disks can still be read"
	MachinesAreOff    hint.Condition = "they are certainly off, and not just cut off from this node"
	MemberIsLost      hint.Condition = "the member cannot be recovered"
	OthersHaveData    hint.Condition = "the other members still have the data"
	AllDataIsLost     hint.Condition = "no member has the data any more"
	RestoredElsewhere hint.Condition = "that cluster has the right data, as after a restore there"
	NoCommandRuns     hint.Condition = "the command is no longer running"
)

// The work that no command can do.
const (
	ProvideMachine hint.Chore = "provide-machine"
	StartMachines  hint.Chore = "start-machines"
	PasteCommand   hint.Chore = "paste-command" // that the previous step has printed
	FetchKey       hint.Chore = "fetch-key"
	DeleteFiles    hint.Chore = "delete-files"
	OpenPort       hint.Chore = "open-port"
	DeleteKeys     hint.Chore = "delete-keys"
)
