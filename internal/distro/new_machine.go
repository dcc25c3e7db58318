package distro

import (
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// OnNewMachine returns the steps of a join, with what a new machine needs before and after them. Without the encryption
// configuration, a join adds a voter, and then leaves an API server that crashes.
func (n Node) OnNewMachine(join hint.Steps) hint.Steps {
	var before hint.Steps
	if n.EncryptionConfig != "" {
		before = hint.Steps{{
			Why:     "copy the encryption configuration to the new node",
			Command: hint.ShellLine("tar", "-chPf", "-", n.EncryptionConfig) + " | ssh root@NEW_NODE tar -xPf -",
		}}
	}
	return slices.Concat(before, join, hint.Steps{{
		Where:   hint.On(hint.NewNode),
		Why:     "install etcdkit, copy /etc/etcdkit from a node with jobs, and apply them; then update the endpoints of clients",
		Command: "etcdkit job apply",
	}})
}

// ToReplaceMachine returns how the distribution replaces a whole node.
func (n Node) ToReplaceMachine() hint.Steps {
	if n.Advice.Join == nil {
		return n.OnNewMachine(n.Advice.Replace)
	}
	return slices.Concat(n.Advice.Replace, n.OnNewMachine(n.Advice.Join))
}
