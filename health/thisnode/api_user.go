package thisnode

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// rootName is the name of etcd's user and role with all permissions.
const rootName = "root"

// apiKey returns a key of the API server of a node. Its own check reads that key.
func apiKey(n distro.Node) string {
	return path.Join("/", cmp.Or(n.APIFlags["etcd-prefix"], "registry"), "health")
}

// apiAccessOf returns the endpoints and the certificate with which the API server of a node reaches etcd.
func apiAccessOf(n distro.Node) (endpoints []string, certFile string) {
	if n.APIFlags == nil && n.Name == "k3s" { // the API server is a part of k3s, and has the certificate that discovery finds
		return n.Endpoints, n.TLS.Cert
	}
	endpoints = apiEndpoints(n)
	for override := range strings.SplitSeq(n.APIFlags["etcd-servers-overrides"], ",") {
		_, servers, _ := strings.Cut(override, "#")
		endpoints = append(endpoints, strings.Split(servers, ";")...)
	}
	return slices.DeleteFunc(endpoints, func(url string) bool { return !strings.HasPrefix(url, "http") }), n.APIFlags["etcd-certfile"]
}

// APIEndpointIn returns the endpoint through which the API server of a node uses the cluster of a client, or "".
func APIEndpointIn(ctx context.Context, client *clientv3.Client, n distro.Node) string {
	endpoints, _ := apiAccessOf(n)
	if len(endpoints) == 0 {
		return ""
	}
	ofCluster := client.Endpoints()
	isOnThisHost := slices.ContainsFunc(ofCluster, func(url string) bool { return isLoopback("http://" + etcd.HostPort(url)) })
	if list, err := client.MemberList(ctx, clientv3.WithSerializable()); err == nil { // otherwise the given endpoints decide
		for _, m := range list.Members {
			ofCluster = append(ofCluster, slices.DeleteFunc(m.GetClientURLs(), func(url string) bool { return isLoopback(url) && !isOnThisHost })...)
		}
	}
	own := ownURLs(n)
	for _, endpoint := range endpoints {
		if cluster.HasURL(ofCluster, endpoint) || (cluster.HasURL(own, endpoint) && cluster.SharesURL(ofCluster, own)) {
			return endpoint
		}
	}
	return ""
}

// ownURLs returns the client URLs of the member on a node.
func ownURLs(n distro.Node) []string {
	return strings.Split(n.LocalURL+","+n.EtcdFlags["advertise-client-urls"]+","+n.EtcdFlags["listen-client-urls"], ",")
}

// PredictLockout returns why etcd would refuse the API server of a node at an endpoint once authentication is enabled, or nil.
// It cannot see whether an etcd on another node accepts a certificate as a login.
func PredictLockout(ctx context.Context, client clientv3.Auth, root fs.FS, n distro.Node, endpoint string) (*Lockout, error) {
	_, certFile := apiAccessOf(n)
	ignoresCertificates := cluster.HasURL(ownURLs(n), endpoint) && n.EtcdFlags != nil && !n.EtcdFlags.IsOn("client-cert-auth")
	if certFile == "" || !strings.HasPrefix(endpoint, "https://") || ignoresCertificates {
		return &Lockout{
			"etcd gets no user name from it",
			"an API server can log in only with a certificate: give it one with --etcd-certfile, and serve https with --client-cert-auth",
		}, nil
	}
	certificates := certificatesIn(root, certFile)
	if len(certificates) == 0 || certificates[0].Subject.CommonName == rootName { // enabling gives root its role
		return nil, nil
	}
	name := certificates[0].Subject.CommonName
	grant := hint.Step{Why: "grant that user the role root", Command: hint.ShellLine("etcdkit", "user", "grant-role", shown(name), rootName)}
	user, err := client.UserGet(ctx, name)
	if etcd.Is(err, rpctypes.ErrUserNotFound) {
		add := hint.Step{Why: "first add the user", Command: hint.ShellLine("etcdkit", "user", "add", shown(name), "--no-password")}
		return &Lockout{"the user " + shown(name) + " of its certificate does not exist", hint.Steps{add, grant}.String()}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("look up the user of the API server: %w", err)
	}
	if isAllowed, err := mayReadAndWrite(ctx, client, user.Roles, []byte(apiKey(n))); isAllowed || err != nil {
		return nil, err
	}
	return &Lockout{"the user " + shown(name) + " of its certificate may not read and write its keys", hint.Steps{grant}.String()}, nil
}

// mayReadAndWrite reports whether some roles together permit both for a key.
func mayReadAndWrite(ctx context.Context, client clientv3.Auth, roles []string, key []byte) (bool, error) {
	if slices.Contains(roles, rootName) {
		return true, nil
	}
	reads, writes := false, false
	for _, name := range roles {
		role, err := client.RoleGet(ctx, name)
		if err != nil {
			return false, fmt.Errorf("look up the role %s: %w", shown(name), err)
		}
		for _, p := range role.Perm {
			isBeforeEnd := bytes.Equal(p.GetRangeEnd(), []byte{0}) || bytes.Compare(key, p.GetRangeEnd()) < 0
			if bytes.Compare(p.GetKey(), key) <= 0 && isBeforeEnd {
				reads, writes = reads || p.GetPermType() != authpb.Permission_WRITE, writes || p.GetPermType() != authpb.Permission_READ
			}
		}
	}
	return reads && writes, nil
}
