package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/node/kubeadm"
)

// IsRebuilding reports whether a rebuild is unfinished. Until it has written the manifests, discovery finds no node.
func IsRebuilding(root machine.Root) bool {
	job, _ := unfinished(root) // the next command reports the error
	return job != nil && job.Procedure == Rebuild
}

// HostOfRebuild refuses a machine that is a node already, and returns its settings. They are fixed as soon as
// certificates may exist for them.
func (j *Job) HostOfRebuild(wanted kubeadm.Host) (kubeadm.Host, error) {
	if !j.IsDone(distro.PlaceFiles) {
		if file := kubeadm.Trace(j.root); file != "" {
			return wanted, hint.With(refuse("this machine is a node already: it has %s", file),
				"restore it instead:%s\nif it is not a working control-plane node, save its data, and empty it with \"kubeadm reset\"", hint.Command("etcdkit", "node", "restore", j.Source))
		}
		return wanted, nil
	}
	first := j.Host
	if cmp.Or(wanted.Name, first.Name) != first.Name || cmp.Or(wanted.Address, first.Address) != first.Address {
		return first, hint.With(refuse("the unfinished rebuild has another --node-name or --advertise-address"), "%s", j.alternatives())
	}
	first.CRISocket = cmp.Or(wanted.CRISocket, first.CRISocket)
	return first, nil
}

// PlanRebuild plans to make a new machine the only node of a control plane, and sets m.Node to what it will be.
// If only missing files or other nodes are in the way, it returns the plan with the error.
func (m *Machine) PlanRebuild(ctx context.Context, job *Job, source Source, plane *kubeadm.ControlPlane) (_ *Plan, err error) {
	m.Node, err = plane.Node()
	if err != nil {
		return nil, err
	}
	m.Client.TLS, job.Host = m.TLS, plane.Host()
	m.addPeers(ctx, job, source.Members)
	for _, old := range source.Members {
		if m.owns(old.PeerURLs) { // this machine has taken its address
			job.Lost = slices.DeleteFunc(job.Lost, func(name string) bool { return name == old.Name })
		}
	}
	p := &Plan{Job: job, Warnings: plane.Warnings, Next: m.afterRebuild(job)}
	if err := p.require(ctx, m.belongsHere(source), m.canHold(source)); err != nil {
		return nil, err
	}
	// The kubelet sees no manifest until the data is in place.
	p.Steps = []Step{
		{distro.CheckMachine, "let kubeadm check this machine and pull the images", plane.Preflight},
		{distro.PlaceFiles, "put the keys of the backup in place", func(context.Context) error { return plane.PlaceFiles() }},
		{distro.Configure, "write the certificates and manifests of this node", func(ctx context.Context) error { return m.configurePlane(ctx, job, plane) }},
		{distro.RestoreData, "restore the source as the only member of a new cluster", func(ctx context.Context) error { return m.restoreData(ctx, job, source) }},
		{distro.SetAside, "set old data aside, if there is any", func(context.Context) error { return m.setAside(job) }},
		{distro.PlaceData, "move the restored data into place", func(context.Context) error { return m.placeData(job) }},
		{distro.StartEtcd, "start the control plane with kubeadm init, without add-ons", func(ctx context.Context) error { return m.startPlane(ctx, p, plane) }},
	}
	if plane.HasEncryptedSecrets {
		checkSecrets := func(ctx context.Context) error {
			return withLogs(m.APIServer, withClient(ctx, m.Client.At(m.LocalURL), func(client *clientv3.Client) error {
				return plane.CheckSecrets(ctx, &keyspace.Cluster{Client: client, Timeout: m.Timeout})
			}))
		}
		p.Steps = append(p.Steps, Step{distro.CheckSecrets, "check that the API server reads and writes encrypted Secrets", checkSecrets})
	}
	if plane.Edits != nil {
		p.warn("these edits of the manifests are kept, but \"kubeadm upgrade\" drops them, and a node that joins lacks them; add them to the ConfigMap kubeadm-config:\n- %s",
			strings.Join(plane.Edits, "\n- "))
	}
	const missing = "the control plane needs what neither the backup nor this machine has: %s"
	switch {
	case plane.Missing == nil:
	case m.Force:
		p.warn(missing, strings.Join(plane.Missing, ", "))
	default:
		return p, hint.With(refuse(missing, strings.Join(plane.Missing, ", ")), "put each file there, and start each KMS plugin; if a static pod creates them, add --force")
	}
	if err := m.refuseOthersAndSource(ctx, p); err != nil {
		return p, err
	}
	if m.hasStartedPlane() { // a refusal would leave it running, so its step looks at the endpoint
		return p, nil
	}
	return p, m.refuseTakenEndpoint(ctx, plane)
}

func staticPod(program string) distro.Service {
	return distro.Service{Manager: distro.Kubelet, Program: program}
}

// configurePlane makes the machine a stopped node.
func (m *Machine) configurePlane(ctx context.Context, job *Job, plane *kubeadm.ControlPlane) error {
	if err := plane.IssueCertificates(ctx); err != nil {
		return err
	}
	stopped := m.Root.Path(distro.StoppedManifests)
	if old := job.aside(stopped); exists(stopped) && !exists(old) { // kubeadm reset leaves them
		if err := move(stopped, old); err != nil {
			return err
		}
	}
	for program, manifest := range plane.Manifests() {
		if err := writeFile(m.Root.Path(staticPod(program).StoppedManifest()), manifest, 0o600); err != nil {
			return err
		}
	}
	edited, err := m.WithFlags(m.Root, map[string]string{distro.FlagClusterState: existing})
	for path, content := range edited {
		err = errors.Join(err, rewrite(m.Root.Path(path), content))
	}
	return err
}

func (m *Machine) startPlane(ctx context.Context, p *Plan, plane *kubeadm.ControlPlane) error {
	if err := m.refuseOthersAndSource(ctx, p); err != nil { // the earlier steps can take long
		return err
	}
	if err := m.leaveTakenEndpoint(ctx, plane); err != nil {
		return err
	}
	for program := range plane.Manifests() {
		if err := m.start(ctx, staticPod(program)); err != nil {
			return err
		}
	}
	limited, cancel := context.WithTimeoutCause(ctx, m.Deadline, errors.New("kubeadm init was not done by --deadline"))
	defer cancel()
	failure := plane.Start(limited)
	// kubeadm fails if it reaches another control plane, and leaves this one running.
	if err := cmp.Or(m.leaveTakenEndpoint(ctx, plane), failure); err != nil {
		return err
	}
	if err := m.startEtcd(ctx, p.Job.ClusterID); err != nil {
		return err
	}
	if err := m.lookAfterStart(ctx, p, m.files().KnownPeers(ctx, p.Job.Peers), m.isAlone); err != nil {
		return err
	}
	return m.awaitKubernetes(ctx, p)
}

func (m *Machine) afterRebuild(job *Job) (next hint.Steps) {
	next = m.afterRestore(job, m.RejoinThroughThisNode())
	if gone := slices.DeleteFunc(slices.Clone(job.Lost), func(name string) bool { return name == m.MemberName }); len(gone) > 0 {
		line := append([]string{"kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", "delete", "node"}, gone...)
		next = append(next, hint.Step{Why: "on this node, delete the nodes that are gone, before new ones join with kubeadm", Command: hint.ShellLine(line...)})
	}
	return next
}
