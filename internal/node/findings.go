package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/etcdkit/etcdkit/internal/diagnosis"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Findings returns what a node command has left undone, for health. It needs no Lock, and changes nothing.
func (m *Machine) Findings(ctx context.Context) []diagnosis.Finding {
	warning := func(evidence, next string) []diagnosis.Finding {
		return []diagnosis.Finding{{Severity: diagnosis.Warning, Check: diagnosis.CheckNode, Evidence: evidence, Next: next}}
	}
	if m.Etcd.Manager == distro.Unmanaged && m.APIServer.Manager == distro.Unmanaged {
		return nil
	}
	const held = "the API server of this node is held stopped"
	isStopped := exists(m.APIServer.StoppedManifest()) || exists(m.APIServer.StopFile())
	apiServerIsHeld := isStopped && isHeld(m.APIServer)
	job, _, err := m.openJob(ctx)
	switch {
	case err != nil && !errors.Is(err, fs.ErrPermission):
		return warning("the job of a node command is unreadable: "+err.Error(), hint.Of(err))
	case job != nil:
		evidence := fmt.Sprintf("the %s is unfinished", job)
		if apiServerIsHeld {
			evidence += ", and " + held
		}
		return warning(evidence, "unless the command is still running, "+job.ways().String())
	case apiServerIsHeld && !isHeld(m.Etcd): // a stopped etcd is a problem of its own, with the same next step
		return warning(held, distro.Steps{{Why: "on this node, start it", Command: startCommand}}.String())
	}
	return nil
}
