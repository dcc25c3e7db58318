package node

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/output"
	encrypt "github.com/etcdkit/etcdkit/node/encryption"
)

// CompareKeys compares the encryption configuration of this node with those of the other API servers that run.
func (m *Machine) CompareKeys(ctx context.Context) encrypt.Mismatch {
	found := encrypt.Compare(ctx, m.Root, m.Node, func() []encrypt.Member { return m.apiServerHosts(ctx, m.Endpoints) }, m.Timeout)
	if found.KeepsKeys { // a restart would not refuse an unknown configuration
		return found
	}
	return m.judgeUnknown(ctx, found, m.servingMembers)
}

// judgeUnknown reads the Secrets, but only if they decide. If they cannot be read, the keys remain not compared.
func (m *Machine) judgeUnknown(ctx context.Context, found encrypt.Mismatch, serving func(context.Context) []string) encrypt.Mismatch {
	if found.Evidence != "" || found.NotCompared == "" {
		return found
	}
	endpoints := serving(ctx)
	if endpoints == nil {
		return found
	}
	secrets, err := m.secretsAt(ctx, m.Client.At(endpoints...))
	if err != nil {
		found.NotCompared += "; cannot read the stored Secrets: " + output.Printable(err.Error())
		return found
	}
	return found.WithSecrets(ctx, secrets)
}

// sharesKeys refuses to start an API server that could not read the Secrets of a running one, or the reverse. serving
// returns the client URLs of the members that serve, or nil without quorum. It must be the last check of a plan, because
// it can advise --force, which also overrides the others.
func (m *Machine) sharesKeys(serving func(context.Context) []string) precondition {
	return func(ctx context.Context, p *Plan) error {
		var endpoints []string
		found := encrypt.Compare(ctx, m.Root, m.Node, func() []encrypt.Member {
			endpoints = serving(ctx)
			return m.apiServerHosts(ctx, endpoints)
		}, m.Timeout)
		if (found.Evidence == "" && found.NotCompared == "") || ctx.Err() != nil {
			return context.Cause(ctx)
		}
		changesNothing := (p.Job.Procedure == Restart && found.KeepsKeys) || (p.Job.Procedure == Start && m.ping(ctx, m.APIAddress) == listening)
		onlyWarns := m.Force || endpoints == nil || changesNothing || p.Job.hasChanged()
		if !onlyWarns {
			found = m.judgeUnknown(ctx, found, func(context.Context) []string { return endpoints })
		}
		if found.NotCompared != "" {
			p.warn("%s", found.NotCompared)
		}
		switch {
		case found.Evidence == "":
			return context.Cause(ctx)
		case onlyWarns:
			p.warn("%s\n%s", found.Evidence, slices.Concat(found.Repair, found.Afterward))
			return nil
		}
		again := hint.Steps{{Where: hint.On(hint.ThisNode), Why: "run the same command again"}}
		refusal := hint.WithSteps(refuse("%s", found.Evidence), slices.Concat(found.Repair, again, found.Afterward)...)
		switch {
		case p.isGuardDeferred:
			return refusal
		case found.MayHaveKey:
			return hint.Append(refusal, "if each of those API servers has loaded that key, --force of a node command is right")
		}
		return hint.Append(refusal, "--force of a node command goes on, but then an API server can fail to list the Secrets")
	}
}

// servingMembers returns the client URLs that confirm a read.
func (m *Machine) servingMembers(ctx context.Context) []string { return m.lookAtQuorum(ctx).serving }

// apiServerHosts returns the machines that may have an API server: those with a member in a static pod, and those whose
// API server keeps its key in etcd. If no endpoint serves, the data of this node names the members.
func (m *Machine) apiServerHosts(ctx context.Context, endpoints []string) (all []encrypt.Member) {
	var members []Peer
	var hosts []string
	if len(endpoints) > 0 {
		members, hosts = m.askForAPIServers(ctx, m.Client.At(endpoints...))
	}
	if m.Etcd.Manager == distro.Kubelet && m.Operable() {
		if members == nil {
			members = m.files().Peers(ctx)
		}
		for _, p := range m.others(members) {
			all = append(all, encrypt.Member{Name: p.Name, Host: p.Host()})
		}
	}
	for _, host := range hosts {
		all = append(all, encrypt.Member{Host: host})
	}
	return all
}

// askForAPIServers returns as much as the cluster tells this user.
func (m *Machine) askForAPIServers(ctx context.Context, through etcd.Config) (members []Peer, hosts []string) {
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	listed, _ := listMembers(ctx, through)
	_ = withClient(ctx, through, func(client *clientv3.Client) (err error) {
		hosts, err = apiServersIn(ctx, &keyspace.Cluster{Client: client, Timeout: m.Timeout}, m.keyPrefix(""))
		return err
	})
	return listed.Members, hosts
}
