package node

import (
	"context"
	"errors"
	"math"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	encrypt "github.com/etcdkit/etcdkit/node/encryption"
	"github.com/etcdkit/etcdkit/secrets"
)

// PlanEncrypt plans to encrypt the Secrets of the cluster, or to change their key. The caller does not hold the Lock: the
// plan takes it for each change. m.Client must lead to the cluster that the caller scans afterwards.
func (m *Machine) PlanEncrypt(ctx context.Context, opts encrypt.Options) (*encrypt.Plan, error) {
	h := encrypting{m}
	if m.files().IsHeld(m.Etcd) {
		return nil, hint.With(refuse("this node is stopped"), "start it:\n%s", hint.Indent+startCommand)
	}
	p, err := encrypt.NewPlan(ctx, m.Root, m.Node, h, opts)
	if err != nil {
		return nil, err
	}
	if err := h.checkEtcd(ctx); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// encrypting is the encrypt.Host of a machine.
type encrypting struct{ *Machine }

// checkEtcd refuses an unfinished job, and an etcd that would not grant the lock or the scan.
func (h encrypting) checkEtcd(ctx context.Context) error {
	job, _, err := h.openJob(ctx)
	if err != nil {
		return err
	}
	if err := job.refuseOtherCommand(); err != nil {
		return err
	}
	err = h.lock().checkFree(ctx)
	switch {
	case isDenied(err):
		return hint.With(refuse("etcd denies the maintenance lock and the scan: %v", err), "add --user with a user who has the role root")
	case err != nil && !errors.Is(err, maintain.ErrLocked):
		return hint.WithSteps(refuse("%v", err), checkHealth())
	}
	if alarm := h.alarm(ctx); alarm != "" {
		return hint.WithSteps(refuse("the alarm %s blocks writes", alarm), checkHealth())
	}
	return h.checkSameCluster(ctx)
}

// checkSameCluster refuses a context or a variable that selects the etcd of another cluster.
func (h encrypting) checkSameCluster(ctx context.Context) error {
	if slices.Equal(h.Client.Endpoints, h.Endpoints) {
		return nil
	}
	ids := atOnce([]etcd.Config{h.Client, h.Client.At(h.Endpoints...)}, func(c etcd.Config) uint64 {
		ctx, cancel := context.WithTimeout(ctx, h.Timeout)
		defer cancel()
		a, _ := listMembers(ctx, c) // one that does not answer is not known to be the same
		return a.Cluster
	})
	if ids[0] != ids[1] || ids[0] == 0 {
		return hint.With(refuse("the selected endpoints do not answer for the cluster of this node, %s", output.ID(ids[1])),
			"run the command without the context or the variable that selects them")
	}
	return nil
}

func (h encrypting) lock() *maintenanceLock {
	l := h.maintenanceLock(&Plan{}, "secrets encrypt")
	l.through = h.Client.At(h.Endpoints...)
	return l
}

func (h encrypting) Members(ctx context.Context) (members []encrypt.Member, err error) {
	if h.Etcd.Manager != distro.Kubelet || !h.Operable() {
		return nil, nil
	}
	own := h.ask(ctx, Peer{PeerURLs: h.PeerURLs})
	for _, p := range own.Members {
		if !h.owns(p.PeerURLs) {
			members = append(members, encrypt.Member{Name: p.Name, Host: p.Host()})
		}
	}
	return members, own.Err
}

func (h encrypting) Outdated(ctx context.Context, config *kube.EncryptionConfig) (map[encrypt.Secret]string, error) {
	opts := secrets.Options{Config: config, Prefixes: []string{h.keyPrefix("")}, Places: []secrets.Place{secrets.Live}, MostNamed: math.MaxInt}
	found := map[encrypt.Secret]string{}
	err := withClient(ctx, h.Client, func(client *clientv3.Client) error {
		report, err := secrets.ScanCluster(ctx, client, secrets.ClusterOptions{Options: opts, Timeout: h.Timeout})
		if err != nil {
			return err
		}
		for _, f := range report.Findings {
			found[encrypt.Secret{Namespace: f.Namespace, Name: f.Name}] = f.Key
		}
		return nil
	})
	return found, err
}

// alone calls work while no other node command runs on this machine. It waits for one that does.
func (h encrypting) alone(ctx context.Context, work func() error) error {
	var unlock func() error
	var failure error
	err := h.await(ctx, func(context.Context) error {
		unlock, failure = Lock(h.Root)
		if errors.Is(failure, ErrRefused) {
			return errors.New("another node command is running on this machine")
		}
		return nil
	})
	if unlock == nil {
		if err != nil {
			return err
		}
		return failure
	}
	if err == nil {
		err = work()
	}
	return errors.Join(err, unlock())
}

func (h encrypting) Locked(ctx context.Context, change func(context.Context) error) error {
	return h.alone(ctx, func() error {
		l := h.lock()
		l.releaseKilled(ctx)
		defer l.release(ctx)
		if err := h.await(ctx, l.hold); err != nil {
			return err
		}
		return change(ctx)
	})
}

func (h encrypting) CanRestart(ctx context.Context) error {
	_, err := h.planRestart(ctx, func(context.Context) error { return nil })
	return err
}

func (h encrypting) SharesKeys(ctx context.Context) error {
	p := &Plan{Job: &Job{root: h.Root, Procedure: Start}}
	err := p.require(ctx, h.sharesKeys(h.servingMembers))
	for _, warning := range p.Warnings {
		h.tell(warning)
	}
	return err
}

func (h encrypting) planRestart(ctx context.Context, edit func(context.Context) error) (*Plan, error) {
	return h.PlanRestart(ctx, RestartOptions{Change: Step{distro.Configure, "edit the manifest of the API server", edit}, OnlyAPIServer: true, NeedsQuorum: true})
}

func (h encrypting) Restart(ctx context.Context, check, edit func(context.Context) error) error {
	return h.alone(ctx, func() error {
		p, err := h.planRestart(ctx, edit)
		if err != nil {
			return err
		}
		afterLock := slices.IndexFunc(p.Steps, func(s Step) bool { return s.Action == distro.TakeLock }) + 1
		p.Steps = slices.Insert(p.Steps, afterLock, Step{distro.CheckSecrets, "check the other API servers", check})
		return h.Run(ctx, p)
	})
}
