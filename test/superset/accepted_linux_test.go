package superset

// A difference is a refusal of etcdkit where upstream succeeds.
type difference struct {
	cells  string // condition/command/program, as a pattern of path.Match
	code   int    // the exit code of etcdkit
	reason string
}

// accepted lists all cells that may differ from upstream.
var accepted = []difference{
	{"unknown-config-key/*/own", 2, "the key may be a misspelled safeguard"},
	{"write-only-user/del/own", 5, "the user cannot read the range, which may have Kubernetes objects"},
	{"tunnel/add-voter/own", 5, "the quorum after a change of voters cannot be checked"},
	{"tunnel/remove-voter/own", 5, "the quorum after a change of voters cannot be checked"},
	{"grpc-proxy/remove-learner/own", 4, "a proxy lists no members, so this may be a change of voters that cannot be checked"},
	{"files/save-over-fifo/own", 1, "the save would replace a FIFO that another program reads"},
	{"files/save-over-symlink/own", 1, "the save would replace the link, and leave its target outdated"},
	{"files/save-over-unknown-file/own", 5, "the file is not known to be a snapshot, and may be the only copy of its data"},
}
