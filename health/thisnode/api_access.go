package thisnode

import (
	"context"
	"io/fs"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Lockout is an API server whose requests etcd refuses, because authentication is enabled.
type Lockout struct{ Evidence, Next string }

// FindLockout reads a key as the API server of the node would, and returns nil unless etcd refuses that. An API server
// has no password, so its user is the common name of its certificate.
func FindLockout(ctx context.Context, root fs.FS, n distro.Node, opts ...clientv3.OpOption) *Lockout {
	const patience = 2 * time.Second
	api := n.APIFlags
	endpoints := apiEndpoints(n)
	if !strings.HasPrefix(endpoints[0], "http") { // unknown, or the socket of another database
		return nil
	}
	if slices.Contains(endpoints, n.LocalURL) {
		endpoints = []string{n.LocalURL}
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	client, err := etcd.Dial(ctx, etcd.Config{
		Endpoints: endpoints, DialTimeout: patience, FailFast: true,
		TLS: etcd.TLS{CACert: api["etcd-cafile"], Cert: api["etcd-certfile"], Key: api["etcd-keyfile"], InsecureTransport: true},
	})
	if err != nil { // other checks report a fault of the certificate
		return nil
	}
	defer client.Close()
	_, err = client.Get(ctx, apiKey(n), append(opts, clientv3.WithCountOnly())...)
	if err == nil {
		return nil
	}
	const lead = "etcd refuses the API server, because authentication is enabled"
	disable := "turn authentication off:" + hint.Command("etcdkit", "auth", "disable", "--user", "root")
	certificates := certificatesIn(root, api["etcd-certfile"])
	switch {
	case etcd.Is(err, rpctypes.ErrUserEmpty):
		return &Lockout{lead + ", and etcd gets no user name from it: that takes a client certificate, and --client-cert-auth", disable}
	case etcd.Is(err, rpctypes.ErrPermissionDenied) && len(certificates) > 0:
		user := shown(certificates[0].Subject.CommonName)
		return &Lockout{
			lead + ", and the user " + user + " of its certificate is missing or lacks a role",
			"add the user if it is missing, and grant it the role root:" +
				hint.Command("etcdkit", "user", "add", user, "--no-password", "--user", "root") +
				hint.Command("etcdkit", "user", "grant-role", user, "root", "--user", "root") + "\nor " + disable,
		}
	}
	return nil
}

// stoppedOverrides returns the entries of --etcd-servers-overrides at whose servers nothing listens. An entry has the
// form GROUP/RESOURCE#URL;URL.
func stoppedOverrides(ctx context.Context, n distro.Node) (stopped []string) {
	mayWork := func(url string) bool { return !strings.HasPrefix(url, "http") || !refuses(ctx, etcd.HostPort(url)) }
	for override := range strings.SplitSeq(n.APIFlags["etcd-servers-overrides"], ",") {
		_, servers, _ := strings.Cut(override, "#")
		if !slices.ContainsFunc(strings.Split(servers, ";"), mayWork) {
			stopped = append(stopped, override)
		}
	}
	return stopped
}

// apiAccess reports an API server that cannot work, although the etcd of its node does.
func (f Facts) apiAccess() (all []problem.Problem) {
	if f.lockout != nil {
		all = find(problem.Critical, problem.APIServerRefused, f.lockout.Next, "%s", f.lockout.Evidence)
	}
	for _, override := range f.stoppedOverrides {
		resource, servers, _ := strings.Cut(override, "#")
		all = append(all, find(problem.Warning, problem.SecondEtcdDown, "start that etcd, or take it out of --etcd-servers-overrides; an API server is not ready without it",
			"the API server keeps %s in a second etcd at %s, where nothing listens", shown(strings.TrimPrefix(resource, "/")), shown(servers))...)
	}
	return all
}
