package distro

// Action is what a step does. Package node carries it out, and records it under this name.
type Action string

// The actions of the procedures.
const (
	StopAPIServer  Action = "stop-api-server"
	StopEtcd       Action = "stop-etcd"
	RestoreData    Action = "restore"
	AwaitLearner   Action = "await-learner"
	TakeLock       Action = "take-lock"
	RemoveMember   Action = "remove-member"
	AddLearner     Action = "add-learner"
	Configure      Action = "configure"
	SetAside       Action = "set-aside"
	PlaceData      Action = "place-data"
	StartEtcd      Action = "start-etcd"
	Promote        Action = "promote"
	StartAPIServer Action = "start-api-server"
	Abandon        Action = "abandon"
	CheckMachine   Action = "check-machine"
	PlaceFiles     Action = "place-files"
	CheckSecrets   Action = "check-secrets"

	RestartControllers Action = "restart-controllers"
)
