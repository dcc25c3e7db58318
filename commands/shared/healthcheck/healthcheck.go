// Package healthcheck connects package examine to the settings of a run, and to the evidence of other domains.
package healthcheck

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/examine"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/node"
	"github.com/etcdkit/etcdkit/node/encryption"
)

// DefaultSample is the time between two readings of the metrics, unless the user chooses another.
const DefaultSample = time.Second

// LongestSample is how long the default sample of a single examination can become if it has a slow sync.
const LongestSample = 5 * time.Second

// An Examiner adds to each examination the evidence that package examine cannot read.
type Examiner struct {
	*examine.Examiner
	a     *app.App
	store *sources.RepoFlags
}

// New returns an examiner of the selected cluster. store has the command's flags for the default repository. If it is
// nil, only variables and the configuration file apply.
func New(ctx context.Context, a *app.App, store *sources.RepoFlags) (*Examiner, error) {
	conn, err := a.Connection()
	if err != nil {
		return nil, err
	}
	cfg, err := conn.Client()
	lacksFiles := err != nil && a.Global.Tolerates(conn.CheckFiles())
	if err != nil && !lacksFiles {
		return nil, err
	}
	relation := a.Relation(ctx)
	x := &examine.Examiner{
		Root: a.Machine, Node: relation.Own, Now: a.Now, IsJob: a.IsJob,
		Unread:               describeUnread(relation.Unread),
		IsAnonymous:          conn.Auth == etcd.Auth{} && conn.TLS.Cert == "",
		ShowsNodeCertificate: conn.Auth == etcd.Auth{} && conn.TLS.Cert == relation.Own.TLS.Cert,
		CAFile:               conn.TLS.CACert,
		UsesEtcdOfNode:       relation.UsesEtcdOfNode(),
		HTTP:                 app.HTTPClient(conn, cfg.TLS),
	}
	if lacksFiles && errors.Is(relation.Unread, distro.ErrMissingFile) {
		x.UnreachedNext = relation.Unread.Error() + "; " + hint.Of(relation.Unread)
	}
	if a.DefaultEndpoint() != "" { // discovery may have failed
		x.UnreachedNext = a.Global.ReachNext()
		if hasKubelet := distro.KubeletOf(a.Machine).Manager != distro.Unmanaged; x.UnreachedNext == "" && hasKubelet && x.Node.Name == "" {
			x.UnreachedNext = "this node has a kubelet, but no etcd: run health on a control-plane node, or set --endpoints\n" + distro.IfNodeHasNothing
		}
	}
	return &Examiner{x, a, store}, nil
}

func describeUnread(err error) string {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, fs.ErrPermission):
		return "the etcd of this node, whose files only root can read: run health with sudo"
	}
	return "the etcd of this node: " + output.Printable(err.Error())
}

// Examine returns the report and its verdict as an error. App.AdviseNext renders its advice.
func (x *Examiner) Examine(ctx context.Context, access ask.Access, endpoints []string, opts cluster.Options) (verdict.Report, error) {
	given := examine.Inputs{Job: x.machine().Unfinished(ctx), Backups: x.backups(), FailedBackups: x.failedBackups(), CompareKeys: x.compareKeys}
	given.HasOwnEncryption = encryption.IsSetUp(x.Root, x.Node)
	if given.Backups.Repository != "" && !x.IsDeciding {
		given.OpenBackups = x.storeOpener(given.Backups.Repository)
	}
	return x.Examiner.Examine(ctx, access, endpoints, opts, given)
}

func (x *Examiner) compareKeys(ctx context.Context) examine.KeyMismatch {
	found := x.machine().CompareKeys(ctx)
	return examine.KeyMismatch{Evidence: found.Evidence, Repair: slices.Concat(found.Repair, found.Afterward), NotCompared: found.NotCompared}
}

// machine returns this machine as the node commands see it.
func (x *Examiner) machine() *node.Machine {
	client := etcd.Config{DialTimeout: x.a.Global.Conn.DialTimeout, TLS: x.Node.TLS, Log: x.a.Logger()}
	client.TLS.InsecureTransport = true // unless the endpoint or a certificate asks for TLS
	return &node.Machine{Root: x.Root, Node: x.Node, Client: client, Timeout: x.a.Global.CommandTimeout}
}

// Once returns the report that the command health would print without flags, and its verdict as an error.
func Once(ctx context.Context, a *app.App) (verdict.Report, error) {
	access, endpoints, err := a.Access(ctx, nil)
	if err != nil {
		return verdict.Report{}, err
	}
	x, err := New(ctx, a, nil)
	if err != nil {
		return verdict.Report{}, err
	}
	opts := cluster.Options{Sample: DefaultSample, MaxSample: LongestSample, SlowSyncs: problem.Warning, Timeout: a.Global.CommandTimeout}
	report, err := x.Examine(ctx, access, endpoints, opts)
	a.AdviseNext(&report, endpoints)
	return report, err
}
