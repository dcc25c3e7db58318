package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

const (
	// rolesLoadTime is how long an API server that has just started may deny an anonymous request for its readiness.
	rolesLoadTime = 10 * time.Second
	// controllerTime is how long a command waits for a controller. After repeated crashes, the kubelet waits for minutes.
	controllerTime = time.Minute
)

// apiServerSteps end a procedure that has started etcd.
func (m *Machine) apiServerSteps(p *Plan) []Step {
	return stepFor(m.APIServer, Step{distro.StartAPIServer, "start the API server", func(ctx context.Context) error {
		if err := m.forgetFailedPod(ctx, m.APIServer, m.APIAddress); err != nil {
			return err
		}
		if err := m.start(ctx, m.APIServer); err != nil {
			return err
		}
		if p.lacksQuorum {
			p.warn("the API server was not checked, because it gets ready only when etcd has quorum")
			return nil
		}
		alarm := m.alarm(ctx)
		if alarm == "" {
			return m.awaitKubernetes(ctx, p)
		}
		p.warn("the API server was not checked, because of the alarm %s", alarm)
		why := "the API server may not become ready while the alarm " + alarm + " blocks writes; on this node, follow the advice of"
		p.Next = slices.Insert(p.Next, 0, hint.Step{Why: why, Command: checkHealth().Command})
		return nil
	}})
}

// awaitKubernetes waits until the API server is ready and reads Secrets. It warns of what it cannot check.
func (m *Machine) awaitKubernetes(ctx context.Context, p *Plan) error {
	var verdict apiserver.Verdict
	patience := time.Now().Add(m.Deadline / 2) // a denial must not make the step fail
	var firstDenial time.Time
	err := m.awaitAPIServer(ctx, func(ctx context.Context) (err error) {
		verdict, err = apiserver.Check(ctx, m.APIAddress, m.readFile)
		if apiserver.StatusOf(err) != 0 && m.APIServer.Manager == distro.Kubelet { // the kubelet has done its part
			return hint.With(err, "the API server runs; its messages are in /var/log/pods")
		}
		if err != nil || !verdict.MayBeStarting {
			return withLogs(m.APIServer, err)
		}
		if firstDenial.IsZero() {
			firstDenial = time.Now()
		}
		if time.Since(firstDenial) < rolesLoadTime && time.Now().Before(patience) {
			return errors.New("the API server is starting")
		}
		return nil
	})
	if err != nil {
		return err
	}
	switch {
	case !verdict.IsReady:
		p.warnUnchecked("is ready, and reads Secrets", verdict.Obstacle)
	case !verdict.ReadsSecrets:
		p.warnUnchecked("reads Secrets", verdict.Obstacle)
	}
	p.KubernetesWorks = verdict.ReadsSecrets
	return m.awaitControllers(ctx, p)
}

func (p *Plan) warnUnchecked(what, obstacle string) {
	p.warn("it was not checked whether the API server %s, because %s; check it as an administrator:%s",
		what, obstacle, hint.Command("kubectl", "get", "secrets", "--all-namespaces"))
}

// controllerSteps restart the controller manager and the scheduler, which would otherwise act on the objects that
// they remember from before a restore. They must do so before the API server starts. Without leader election, they do
// not end by themselves while it is away.
func (m *Machine) controllerSteps(p *Plan) []Step {
	controllers := distro.ControllersOf(m.Root)
	if len(controllers) == 0 {
		return nil
	}
	return []Step{{distro.RestartControllers, "restart the controller manager and the scheduler", func(ctx context.Context) error {
		for _, s := range controllers {
			if err := m.restartController(ctx, p, s); err != nil {
				return err
			}
		}
		return nil
	}}}
}

// outdatedControllerSteps restart the controllers if a renewal or a new address has changed their kubeconfig files,
// or if another command than "node restore" has restored the data.
func (m *Machine) outdatedControllerSteps(p *Plan) []Step {
	if distro.OutdatedControllers(m.Root, m.Now()) == nil && !m.ControllersMissedRestore(m.Root) {
		return nil
	}
	return m.controllerSteps(p)
}

// restartController ends the process of a static pod, which the kubelet then starts again. Its manifest stays, so no
// interruption can leave the controller stopped.
func (m *Machine) restartController(ctx context.Context, p *Plan, s distro.Service) error {
	if s.Manager == distro.Systemd {
		return withLogs(s, m.systemctl(ctx, "try-restart", s.Unit()))
	}
	old := distro.ControllerPIDs(m.Root, s)
	if len(old) == 0 {
		return nil
	}
	p.restarting = append(p.restarting, s)
	end := podEnd{orphaned: time.Now()}
	return m.await(ctx, func(context.Context) error {
		left := slices.DeleteFunc(distro.ControllerPIDs(m.Root, s), func(pid int) bool { return !slices.Contains(old, pid) })
		if len(left) == 0 {
			return nil
		}
		end.signal(left, false)
		return fmt.Errorf("%s still runs", s.Program)
	})
}

// awaitControllers waits until the controllers that this run has ended run again, and warns of those that do not.
func (m *Machine) awaitControllers(ctx context.Context, p *Plan) error {
	limited, cancel := context.WithTimeout(ctx, controllerTime)
	defer cancel()
	for _, s := range p.restarting {
		isDown := func() bool { return len(distro.ControllerPIDs(m.Root, s)) == 0 }
		_ = m.await(limited, func(context.Context) error { // the look below decides
			if isDown() {
				return fmt.Errorf("%s has not started again", s.Program)
			}
			return nil
		})
		if isDown() {
			p.warn("the kubelet has not started %s again yet; if it does not within 5 minutes, read its messages in /var/log/pods", s.Program)
		}
	}
	return context.Cause(ctx)
}
