package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// stop stops a service that listens at an address, also for the time after a reboot, and waits until it has ended.
func (m *Machine) stop(ctx context.Context, s distro.Service, address string) (err error) {
	var pod podEnd
	if s.Manager == distro.Systemd {
		err = m.stopUnit(ctx, s)
	} else {
		pod, err = m.removePod(ctx, s, address)
	}
	if err != nil {
		return err
	}
	return m.await(ctx, func(ctx context.Context) error {
		// The API server serves its watches after it has closed the port.
		listens, pids := m.ping(ctx, address) == listening, m.PIDs(m.Root, s)
		pod.signal(pids, listens)
		if listens || len(pids) > 0 || time.Now().Before(pod.settled) || (s == m.Etcd && m.isDataInUse()) {
			return withLogs(s, fmt.Errorf("%s still runs", s.Program))
		}
		return nil
	})
}

// stopUnit uses an assertion, because a disabled unit starts when another one wants it, and a unit in /etc cannot be masked.
func (m *Machine) stopUnit(ctx context.Context, s distro.Service) error {
	text := "# Written by etcdkit, whose \"node start\" removes this file.\n[Unit]\nAssertPathExists=!" + s.StopFile() + "\n"
	if err := writeFile(m.Root.Path(s.StopFile()), []byte(text), 0o644); err != nil {
		return err
	}
	if err := m.systemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	return m.systemctl(ctx, "stop", s.Unit())
}

// start tells the manager of a service to start it, and does not wait.
func (m *Machine) start(ctx context.Context, s distro.Service) error {
	if s.Manager == distro.Kubelet {
		if m.has(s.Manifest()) {
			return nil
		}
		return m.moveFile(cmp.Or(s.MovedManifest(m.Root), s.StoppedManifest()), s.Manifest())
	}
	if file := m.Root.Path(s.StopFile()); exists(file) {
		if err := errors.Join(os.Remove(file), wholefile.SyncDir(filepath.Dir(file))); err != nil {
			return err
		}
	}
	if err := m.systemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	// A unit that has crashed too often does not start. The reset fails for a unit that is not loaded.
	_ = m.systemctl(ctx, "reset-failed", s.Unit())
	return m.systemctl(ctx, "start", "--no-block", s.Unit()) // etcd reports its start only when it has quorum
}

func (m *Machine) systemctl(ctx context.Context, args ...string) error {
	out, err := m.Root.Command(ctx, "systemctl", args...).CombinedOutput()
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return context.Cause(ctx)
}

// withLogs says where to find out why a service does not start or stop.
func withLogs(s distro.Service, err error) error {
	if s.Manager == distro.Systemd {
		return hint.With(err, "read its messages:%s", hint.Command("journalctl", "-n", "50", "-u", s.Unit()))
	}
	return hint.With(err, "check that the kubelet runs, and that %s has no copy of the manifest; the messages of the pod are in /var/log/pods:%s",
		filepath.Dir(s.Manifest()), hint.Command("systemctl", "status", "kubelet"))
}

// has and moveFile are exists and move for the system paths of the machine.
func (m *Machine) has(path string) bool { return exists(m.Root.Path(path)) }

func (m *Machine) moveFile(from, to string) error { return move(m.Root.Path(from), m.Root.Path(to)) }

func (m *Machine) readFile(path string) ([]byte, error) {
	return regular.ReadFile(m.Root.Path(path), maxFileBytes)
}

func (m *Machine) stopAPIServer(ctx context.Context) error {
	return m.stop(ctx, m.APIServer, m.APIAddress)
}

func (m *Machine) stopEtcd(ctx context.Context) error {
	return m.stop(ctx, m.Etcd, etcd.HostPort(m.PeerURLs[0]))
}

// startEtcd starts etcd, and waits until it answers its peers, for which it needs no quorum. A clusterID of 0 accepts any cluster.
func (m *Machine) startEtcd(ctx context.Context, clusterID uint64) error {
	complaint := m.watchStarter()
	if err := m.forgetFailedPod(ctx, m.Etcd, etcd.HostPort(m.PeerURLs[0])); err != nil {
		return err
	}
	if err := m.start(ctx, m.Etcd); err != nil {
		return err
	}
	return m.awaitEtcd(ctx, func(ctx context.Context) error {
		own := m.ask(ctx, Peer{PeerURLs: m.PeerURLs})
		if own.Err == nil && clusterID != 0 && own.Cluster != clusterID {
			err := refuse("etcd has started in cluster %s instead of %s", output.ID(own.Cluster), output.ID(clusterID))
			return hint.With(deadEnd{err}, "stop it at once, and check its settings:\n%s", hint.Indent+AbandonCommand)
		}
		if own.Err == nil {
			return nil
		}
		if err := complaint(ctx); err != nil {
			return err
		}
		return hint.Append(withLogs(m.Etcd, own.Err), "if etcd ends at each start, find the cause:"+hint.Command("etcdkit", "health"))
	})
}

func (m *Machine) awaitQuorum(ctx context.Context) error { return m.awaitEtcd(ctx, m.checkQuorum) }

// checkQuorum returns nil if this member serves a linearizable request. It needs no user, because etcd
// checks that only afterwards.
func (m *Machine) checkQuorum(ctx context.Context) error {
	local := m.Client.At(m.LocalURL)
	local.Auth = etcd.Auth{}
	_, err := listMembers(ctx, local)
	if err == nil || isDenied(err) || etcd.RefusedByLearner(err) {
		return nil
	}
	return withLogs(m.Etcd, fmt.Errorf("etcd serves no requests: %w", err))
}

// alarm returns an alarm of the cluster, or "".
func (m *Machine) alarm(ctx context.Context) (name string) {
	if m.LocalURL == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	_ = withClient(ctx, m.Client.At(m.LocalURL), func(client *clientv3.Client) error { // without an answer, the caller waits as usual
		resp, err := client.AlarmList(ctx)
		if err == nil && len(resp.Alarms) > 0 {
			name = resp.Alarms[0].Alarm.String()
		}
		return err
	})
	return name
}

func isDenied(err error) bool {
	denials := []error{rpctypes.ErrUserEmpty, rpctypes.ErrPermissionDenied, rpctypes.ErrUserNotFound, rpctypes.ErrAuthFailed}
	return slices.ContainsFunc(denials, func(denial error) bool { return etcd.Is(err, denial) })
}
