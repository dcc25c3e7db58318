// Package examiner connects package examine to the settings of a run, and to the evidence of other domains.
package examiner

import (
	"context"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/commands/shared/peers"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/diagnosis"
	"github.com/etcdkit/etcdkit/health/examine"
	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/metricsfile"
	"github.com/etcdkit/etcdkit/node"
)

// DefaultSample is the time between two readings of the metrics, unless the user chooses another.
const DefaultSample = time.Second

// LongestSample is how long the default sample of a single examination can become if it has a slow sync.
const LongestSample = 5 * time.Second

// New returns an examiner of the selected cluster. store has the command's flags for the default repository. If it is
// nil, only variables and the configuration file apply.
func New(a *app.App, store *sources.RepoFlags) (*examine.Examiner, error) {
	conn, err := a.Connection()
	if err != nil {
		return nil, err
	}
	x := &examine.Examiner{
		Root: a.Machine, Node: a.Global.Found, Now: a.Now,
		MayBeOtherCluster:    a.Global.Typed("endpoints"),
		IsAnonymous:          conn.Auth == etcd.Auth{} && conn.TLS.Cert == "",
		ShowsNodeCertificate: conn.Auth == etcd.Auth{} && conn.TLS.Cert == a.Global.Found.TLS.Cert,
		CAFile:               conn.TLS.CACert,
		Sources:              &evidenceSources{a, store},
	}
	if a.DefaultEndpoint() != "" { // discovery may have failed
		x.UnreachedNext = a.Global.ReachNext()
		if hasKubelet := distro.KubeletOf(a.Machine).Manager != distro.Unmanaged; x.UnreachedNext == "" && hasKubelet && x.Node.Name == "" {
			x.UnreachedNext = "this node has a kubelet, but no etcd: run health on a control-plane node, or set --endpoints\n" + distro.IfNodeHasNothing
		}
	}
	return x, nil
}

// Once returns the report that the command health would print without flags, and its verdict as an error.
func Once(ctx context.Context, a *app.App) (health.Report, error) {
	doors, endpoints, err := a.Doors(ctx, nil)
	if err != nil {
		return health.Report{}, err
	}
	x, err := New(a, nil)
	if err != nil {
		return health.Report{}, err
	}
	opts := health.Options{Sample: DefaultSample, MaxSample: LongestSample, SlowSyncs: health.Warning, Timeout: a.Global.CommandTimeout}
	report, err := x.Examine(ctx, doors, endpoints, opts)
	a.AdviseNext(&report, endpoints)
	return report, err
}

// evidenceSources implements examine.Sources.
type evidenceSources struct {
	a     *app.App
	store *sources.RepoFlags
}

func (s *evidenceSources) Peers(ctx context.Context) []string { return peers.Endpoints(ctx, s.a) }

func (s *evidenceSources) Fetch(ctx context.Context, endpoint, path string) error {
	conn, _ := s.a.Connection() // New has used it
	cfg, err := conn.Client()
	if err != nil {
		return err
	}
	if !strings.Contains(endpoint, "://") {
		endpoint = "http://" + endpoint
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: cfg.TLS, DisableKeepAlives: true, DialContext: conn.DialContext}}
	page, err := metricsfile.Fetch(ctx, client, strings.TrimSuffix(endpoint, "/")+path)
	if err != nil {
		return err
	}
	defer page.Close()
	_, err = io.Copy(io.Discard, page)
	return err
}

func (s *evidenceSources) Data(ctx context.Context, n distro.Node) diagnosis.Data {
	return damage.Examine(ctx, s.a, n)
}

func (s *evidenceSources) Unfinished(ctx context.Context, known diagnosis.Known) []health.Problem {
	return s.machineOf(known.Node).Findings(ctx, known)
}

func (s *evidenceSources) Stored(ctx context.Context, n distro.Node) recovery.ThisNode {
	return s.machineOf(n).Stored(ctx)
}

func (s *evidenceSources) MissingWrite(ctx context.Context, n distro.Node, endpoint string) int64 {
	return s.machineOf(n).MissingWriteAt(ctx, endpoint)
}

func (s *evidenceSources) Position(ctx context.Context, n distro.Node) (diagnosis.Position, error) {
	return s.machineOf(n).StoredPosition(ctx)
}

// machineOf returns this machine as the node commands see it.
func (s *evidenceSources) machineOf(found distro.Node) *node.Machine {
	client := etcd.Config{DialTimeout: s.a.Global.Conn.DialTimeout, TLS: found.TLS, Log: s.a.Logger()}
	client.TLS.InsecureTransport = true // unless the endpoint or a certificate asks for TLS
	return &node.Machine{Root: s.a.Machine, Node: found, Client: client, Timeout: s.a.Global.CommandTimeout}
}
