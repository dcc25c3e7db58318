package node

import (
	"context"
	"errors"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

const (
	// kubeletLag is how long a container may still start after its manifest is gone.
	kubeletLag = 2 * time.Second
	// drainTime is how long an API server may finish its requests. A second SIGTERM ends its watches.
	drainTime = 5 * time.Second
	// gracePeriod is how long the kubelet would wait before it kills a container.
	gracePeriod = 30 * time.Second
)

// podEnd is the end of a static pod whose manifest is gone.
type podEnd struct {
	settled   time.Time // from then on, no container starts
	orphaned  time.Time // when a new kubelet took over; zero if the old one must end the pod
	signalled time.Time
}

// removePod moves the manifest of a pod away, and restarts the kubelet. One that has reached no API server
// since its start, as after a reboot during an outage, ignores the removal: it would go on starting etcd with
// the old flags, even from an empty directory. A new one does not know the pod, and leaves its process to us.
func (m *Machine) removePod(ctx context.Context, s distro.Service, address string) (end podEnd, err error) {
	if moved := s.MovedManifest(m.Root); moved != "" {
		if err := m.moveFile(moved, s.StoppedManifest()); err != nil {
			return end, err
		}
	}
	if m.has(s.Manifest()) {
		if m.ping(ctx, address) != listening { // a pod that crashes may be about to start
			end.settled = time.Now().Add(kubeletLag)
		}
		if err := m.moveManifest(s); err != nil {
			return end, err
		}
	}
	kubelet := distro.KubeletOf(m.Root)
	if kubelet.Manager != distro.Systemd {
		return end, nil
	}
	err = m.restartKubelet(ctx)
	now := time.Now()
	return podEnd{settled: now.Add(kubeletLag), orphaned: now, signalled: now}, err
}

// forgetFailedPod restarts the kubelet before the start of a pod that it may know, and that does not listen at its address.
// A kubelet that has reached no API server since its start keeps the old pod, and so ignores a corrected manifest. Any
// kubelet waits for minutes after a failure.
func (m *Machine) forgetFailedPod(ctx context.Context, s distro.Service, address string) error {
	kubelet := distro.KubeletOf(m.Root)
	wasForgotten := !m.has(s.Manifest()) && m.has(s.StoppedManifest()) // by removePod
	if s.Manager != distro.Kubelet || kubelet.Manager != distro.Systemd || wasForgotten {
		return nil
	}
	if m.ping(ctx, address) == listening {
		return nil
	}
	return m.restartKubelet(ctx)
}

// restartKubelet ignores a cancellation, because systemd finishes a restart in any case. If we ended before it, a repeated
// command would find no kubelet.
func (m *Machine) restartKubelet(ctx context.Context) error {
	kubelet := distro.KubeletOf(m.Root)
	return withLogs(kubelet, m.systemctl(context.WithoutCancel(ctx), "try-restart", kubelet.Unit()))
}

func (m *Machine) moveManifest(s distro.Service) error {
	if stale := s.StoppedManifest(); m.has(stale) { // somebody has written a new manifest since the last stop
		if err := m.moveFile(stale, stale+datadir.AsideInfix+m.Now().UTC().Format(ondisk.StampLayout)); err != nil {
			return err
		}
	}
	return m.moveFile(s.Manifest(), s.StoppedManifest())
}

// signal ends the processes of an orphaned pod, if it is time. The old kubelet may have sent a first SIGTERM.
func (e *podEnd) signal(pids []int, listens bool) {
	pause, signal := drainTime, syscall.SIGTERM
	if listens {
		pause = kubeletLag
	}
	if e.orphaned.IsZero() || time.Since(e.signalled) < pause {
		return
	}
	if time.Since(e.orphaned) > gracePeriod {
		signal = syscall.SIGKILL
	}
	for _, pid := range pids {
		if p, err := os.FindProcess(pid); err == nil {
			_ = errors.Join(p.Signal(signal), p.Release()) // the caller sees whether it ends
		}
		e.signalled = time.Now()
	}
}

// checkPods refuses to stop a pod that the kubelet would start again from another file.
func (m *Machine) checkPods(p *Plan) error {
	if m.Etcd.Manager != distro.Kubelet && m.APIServer.Manager != distro.Kubelet {
		return nil
	}
	if copies := thisnode.PodCopies(m.Root, m.Node); len(copies) > 0 {
		return hint.WithSteps(refuse("the kubelet would start the pod again from %s", strings.Join(copies, ", ")), distro.MoveCopies(copies))
	}
	if distro.KubeletOf(m.Root).Manager != distro.Systemd {
		p.warn("there is no kubelet.service to restart; if the kubelet has reached no API server since its start, it ignores a stop: then reboot after the stop")
	}
	return nil
}
