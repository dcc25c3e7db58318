package node

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Inspect completes the machine with what its settings do not show, before any plan is made. It changes no file, and
// returns what the operator should know before a procedure.
func (m *Machine) Inspect(ctx context.Context, procedure Procedure) (warnings []string) {
	if missing := thisnode.FindMissingDisk(m.Root, m.Node); missing.Point != "" && procedure != Stop {
		warnings = append(warnings, missing.Evidence+"; this command would leave etcd on another disk, so first follow the advice of:"+hint.Command("etcdkit", "health"))
	}
	warnings = append(warnings, m.MovedManifests(m.Root)...)
	if !m.Operable() {
		return warnings
	}
	configured := m.PeerURLs
	m.Node = m.WithStoredPeerURLs(m.storedPeerURLs(ctx), func(host string, listener net.IP) bool { return m.leadsTo(ctx, host, listener) })
	if !slices.Equal(configured, m.PeerURLs) {
		warnings = append(warnings, fmt.Sprintf("the cluster knows this member at %s, so this command uses that peer URL, and not %s from the settings of etcd",
			strings.Join(m.PeerURLs, ","), strings.Join(configured, ",")))
	}
	return warnings
}

// AdviseMount corrects the next step of a failed start that would give up data, if that data is on a disk that is not mounted.
func (m *Machine) AdviseMount(procedure Procedure, err error) error {
	if (procedure != Start && procedure != Restart) || !strings.Contains(hint.Of(err), distro.RejoinCommand) {
		return err
	}
	missing := thisnode.FindMissingDisk(m.Root, m.Node)
	if missing.Point == "" {
		return err
	}
	return hint.Replace(fmt.Errorf("%s: %w", missing.Unmounted, err), "%s", missing.ToMount(m.Node))
}

// storedPeerURLs returns the peer URLs of this node according to its data, or nil. It goes by the name, because the
// WAL with the ID may be lost. Members can share a name; then it returns nil.
func (m *Machine) storedPeerURLs(ctx context.Context) []string {
	named := slices.DeleteFunc(ondisk.PeersOf(m.files().Members(ctx)), func(p Peer) bool { return p.Name != m.MemberName })
	if len(named) != 1 {
		return nil
	}
	return named[0].PeerURLs
}

// leadsTo reports whether connections to a host reach a listener on this machine.
func (m *Machine) leadsTo(ctx context.Context, host string, listener net.IP) bool {
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	targets, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // an unknown name leads nowhere
	if !listener.IsUnspecified() {
		return slices.ContainsFunc(targets, listener.Equal)
	}
	return slices.ContainsFunc(targets, distro.IsAddressOfHost)
}
