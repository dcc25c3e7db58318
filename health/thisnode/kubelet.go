package thisnode

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"path"
	"syscall"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// kubelet is why the kubelet of a node starts no pod. In the zero value, it works, or nothing is known.
type kubelet struct {
	booted     time.Time // its machine
	isInactive bool
	failure    string // the message with which it has just ended
	deadSocket string // of its container runtime, if nothing listens there
}

func readKubelet(ctx context.Context, root machine.Root, now time.Time, isInactive bool) (k kubelet) {
	service := distro.KubeletOf(root)
	if service.Manager != distro.Systemd || !exists(root, "/run/systemd/system") { // a container may see only some files of its node
		return k
	}
	if socket := distro.RuntimeSocket(root); socket != "" && isDeadSocket(ctx, root.Path(socket)) {
		k.deadSocket = socket
	}
	k.booted, k.isInactive = machine.Booted(root), isInactive
	if !k.isInactive {
		return k
	}
	// kubeadm's unit starts it again every ten seconds.
	for _, r := range kubernetesRuns(ctx, root, service, now.Add(-30*time.Second)) {
		k.failure = cmp.Or(kubernetesFailure(r), k.failure)
	}
	return k
}

func isDeadSocket(ctx context.Context, socket string) bool {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "unix", socket)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, fs.ErrNotExist)
}

// kubeletFault reports a kubelet that a start would not cure.
func (f Facts) kubeletFault() []problem.Problem {
	k := f.Drift.kubelet
	then := hint.Steps{{Why: "then restart the kubelet", Command: restartKubelet}}
	if f.isBlockedByDrift() {
		f.isKubeletStopped = false // the step before has started it
		then = append(then, f.start("then ")...)
	}
	switch {
	case k.deadSocket != "":
		start := hint.Step{Why: "start the container runtime"}
		if unit := map[string]string{"containerd.sock": "containerd", "crio.sock": "crio", "cri-dockerd.sock": "cri-docker"}[path.Base(k.deadSocket)]; unit != "" {
			start.Command = "systemctl start " + unit
		}
		return advise(problem.Warning, problem.NoContainerRuntime, append(hint.Steps{start}, then...),
			"the kubelet has no container runtime, so it cannot start etcd: nothing listens at %s", shown(k.deadSocket))
	case k.failure != "":
		read := hint.Step{Why: "read its messages, and repair the cause", Command: "journalctl -n 50 -u kubelet"}
		return advise(problem.Warning, problem.KubeletDown, append(hint.Steps{read}, then...),
			"the kubelet ends at each start, so it cannot start etcd: %s", k.failure)
	}
	return nil
}

// stoppedKubelet does not hold up a script that waits for the verdict, because an upgrade stops the kubelet, too.
func (f Facts) stoppedKubelet() []problem.Problem {
	if !f.Drift.startFaults.IsKubeletInactive || f.State != Answers || f.kubeletFault() != nil {
		return nil
	}
	return advise(problem.Warning, problem.KubeletDown, hint.Steps{{Why: "start it", Command: "systemctl start kubelet"}},
		"the kubelet does not run, so nothing would start the static pods again")
}
