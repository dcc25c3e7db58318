package distro

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// Action is what a step does. Package node carries it out, and records it under this name.
type Action string

// The actions of the procedures.
const (
	ByHand         Action = "" // the operator follows the step
	StopAPIServer  Action = "stop-api-server"
	StopEtcd       Action = "stop-etcd"
	RestoreData    Action = "restore"
	AwaitLearner   Action = "await-learner"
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

// Step is an instruction, with a shell command if there is one.
type Step struct {
	Action       Action
	Why, Command string
}

// Steps are instructions in the order in which to follow them.
type Steps []Step

// At returns the steps of a restore with the path of the snapshot in their commands.
func (s Steps) At(snapshot string) Steps {
	paths := strings.NewReplacer("SNAPSHOT", hint.ShellLine(snapshot), "FOLDER", hint.ShellLine(filepath.Dir(snapshot)))
	s = slices.Clone(s)
	for i := range s {
		s[i].Command = paths.Replace(s[i].Command)
	}
	return s
}

// String returns the steps as a next step of package hint.
func (s Steps) String() string {
	lines := make([]string, len(s))
	for i, step := range s {
		lines[i] = step.Why
		if step.Command != "" {
			lines[i] += ":\n" + hint.Indent + step.Command
		}
	}
	return strings.Join(lines, "\n")
}

// Script returns the steps as commands with comments.
func (s Steps) Script() string {
	parts := make([]string, len(s))
	for i, step := range s {
		parts[i] = strings.TrimSpace("# " + step.Why + "\n" + step.Command)
	}
	return strings.Join(parts, "\n\n")
}
