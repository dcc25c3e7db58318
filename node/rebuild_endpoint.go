package node

import (
	"context"
	"errors"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/node/kubeadm"
)

// refuseTakenEndpoint returns an error if the API server of another machine answers at the endpoint of the control
// plane. That finds a cluster that was rebuilt elsewhere, at an address that the backup does not know.
func (m *Machine) refuseTakenEndpoint(ctx context.Context, plane *kubeadm.ControlPlane) error {
	limited, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	if !plane.IsEndpointTaken(limited) {
		return context.Cause(ctx)
	}
	if own := m.ask(ctx, Peer{PeerURLs: m.PeerURLs}); len(own.Members) > 1 { // it may be that of a node that has joined
		return nil
	}
	return hint.With(refuse("there could be two clusters: the API server of another machine answers at the control-plane endpoint %s", plane.Endpoint()),
		"if that control plane works, add this machine to it with \"kubeadm join --control-plane\" instead\n"+
			"otherwise, let the endpoint lead only to this machine, and run the command again")
}

// leaveTakenEndpoint is refuseTakenEndpoint for a control plane that may have started. It stops that first, also for
// the time after a reboot. Two rebuilds at once can see each other only then, and both may stop.
func (m *Machine) leaveTakenEndpoint(ctx context.Context, plane *kubeadm.ControlPlane) error {
	refusal := m.refuseTakenEndpoint(ctx, plane)
	if !errors.Is(refusal, ErrRefused) || !m.hasStartedPlane() {
		return refusal
	}
	if err := m.stopAgain(ctx); err != nil {
		return errors.Join(refusal, err)
	}
	return hint.Replace(refusal, "the API server and etcd of this machine are stopped again\n%s", hint.Of(refusal))
}

// hasStartedPlane reports whether the kubelet may run the etcd or the API server of a rebuild.
func (m *Machine) hasStartedPlane() bool {
	return !m.files().IsHeld(m.Etcd) || !m.files().IsHeld(m.APIServer)
}
