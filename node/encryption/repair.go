package encryption

import (
	"cmp"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// This file has the repairs of a Mismatch. "secrets encrypt" cannot make them, because it waits until all API servers run.

// installReceived replaces File with ReceivedFile, unless that lacks one of its lines.
const installReceived = "grep -qvxFf " + ReceivedFile + " " + File + " || mv " + ReceivedFile + " " + File

// shareKey repairs API servers that lack the key with which this one writes.
func (c comparison) shareKey(lacking []server) Mismatch {
	where := placeOf(lacking)
	first, hasEarlierStage := c.own.recognize(lacking[0].hash)
	switch {
	case len(lacking) == 1 && hasEarlierStage && !first.isEmpty(): // it may write with the key at once, because no other one lacks it
		return Mismatch{Repair: hint.Steps{
			{Where: hint.On(hint.ThisNode), Why: "copy the file to " + lacking[0].name, Command: copyCommand(lacking[0])},
			{Where: where, Why: "put it in place; this drops no key", Command: installReceived},
			{Where: where, Why: "load it; with automatic reload, you can wait a minute instead", Command: distro.RestartCommand},
		}}
	case c.own.isActive && c.canRead(lacking, c.own.staged()):
		return Mismatch{
			Repair:    hint.Steps{{Where: hint.On(hint.ThisNode), Why: "move that key to the end, where it only decrypts", Command: stageCommand(c.own)}},
			Afterward: hint.Steps{{Where: hint.On(hint.ThisNode), Why: "when all API servers run, bring the key to the others, and encrypt with it", Command: distro.EncryptCommand}},
		}
	}
	return Mismatch{Repair: hint.Steps{{
		Where: where, Command: distro.RestartCommand,
		Why: "add the providers in " + c.file + " of this node to the end of the API server's --" + flagFile + ", or after identity in a new file; then restart one node at a time",
	}}}
}

// checkKey says what to compare on API servers whose configurations are unknown.
func checkKey(unknown []server, file, key string) hint.Steps {
	where := placeOf(unknown)
	return hint.Steps{
		{Where: where, Why: "compare the file in --" + flagFile + " with " + cmp.Or(file, "the settings") + " of this node: the API server must have loaded " + key + ", with the same value"},
		{If: "an API server lacks it", Where: where, Why: "add it after the present keys, and restart one node at a time", Command: distro.RestartCommand},
	}
}

// stageCommand moves the first line with the name of the newest key behind identity. It only swaps two parts of File, so it
// drops no key, even if two have that name. Unless identity comes last, it changes nothing, so it can be repeated.
func stageCommand(r ring) string {
	return `sed -i -E ':a;N;$!ba;s/(\n[^\n]*name: ` + r.name() + `,[^\n]*)(\n.*identity: ..\r?)(\s*)$/\2\1\3/' ` + File
}

// canRead reports whether some API servers, whose configurations are known, have the key with which a ring writes.
func (c comparison) canRead(servers []server, r ring) bool {
	lacking, _ := c.known.without(r.keySet()[0], servers)
	return lacking == nil
}

// takeKey gives the API server of this node the key with which another one writes.
func (c comparison) takeKey(key kube.KeyID) hint.Steps {
	step := hint.Step{Where: hint.On(hint.ThisNode)}
	switch source := c.fileWith[key]; {
	case key.Provider == kube.Identity:
		step.Why = "add `- identity: {}` as the last provider for Secrets in " + c.file
	case c.file == "":
		step.Why = "give the API server --" + flagFile + "=" + source + ", and a mount of that directory"
	case source == ReceivedFile && !c.own.isEmpty() && c.received.covers(c.own):
		step.Why, step.Command = "put the received file in place; this drops no key", installReceived
	default:
		step.Why = "add that key, which is in " + source + ", to the end of " + c.file
	}
	return hint.Steps{step}
}
