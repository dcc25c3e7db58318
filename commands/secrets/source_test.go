package secrets

import (
	"io"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

const nodeConfig = `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers: [{identity: {}}]
`

// kubeadmNode is a node whose API server was told where its configuration is.
func kubeadmNode(config string) fstest.MapFS {
	root := fstest.MapFS{
		"etc/kubernetes/pki/etcd/ca.crt": {}, "etc/kubernetes/pki/etcd/healthcheck-client.crt": {}, "etc/kubernetes/pki/etcd/healthcheck-client.key": {},
		"var/lib/etcd/member/snap/db": {},
		"etc/kubernetes/manifests/kube-apiserver.yaml": {Data: []byte(
			"spec: {containers: [{name: kube-apiserver, command: [kube-apiserver, --encryption-provider-config=/etc/kubernetes/enc.yaml, --etcd-prefix=kube]}]}")},
	}
	if config != "" {
		root["etc/kubernetes/enc.yaml"] = &fstest.MapFile{Data: []byte(config)}
	}
	return root
}

func TestTheConfigurationOfThisNodeIsTaken(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		source, discover string
		root             fstest.MapFS
		found, bad       bool
	}{
		"for the live cluster":                 {"", "auto", kubeadmNode(nodeConfig), true, false},
		"for the data directory":               {"/var/lib/etcd/", "auto", kubeadmNode(nodeConfig), true, false},
		"not for another directory":            {"/mnt/old", "auto", kubeadmNode(nodeConfig), false, false},
		"not for a file":                       {"backup.db", "auto", kubeadmNode(nodeConfig), false, false},
		"not when discovery is off":            {"/var/lib/etcd", "none", kubeadmNode(nodeConfig), false, false},
		"nothing when it cannot be read":       {"", "auto", kubeadmNode(""), false, false},
		"a usage error when it is broken":      {"", "auto", kubeadmNode("kind: x"), false, true},
		"nothing on a machine that is no node": {"", "auto", fstest.MapFS{}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			a := app.New("etcdkit", cli.Native, &cli.Env{Out: io.Discard, Err: io.Discard, Machine: machinetest.New(t, tc.root)})
			a.Global.Bind(pflag.NewFlagSet("scan", pflag.ContinueOnError), cli.Native)
			a.Global.Discover = tc.discover
			opts, _, err := (&secretsFlags{failOn: []string{"plain"}}).options(t.Context(), a, a.Machine.Path(tc.source))
			if (opts.Config != nil) != tc.found || (err != nil) != tc.bad {
				t.Errorf("got %v, %v; want found %v, bad %v", opts.Config, err, tc.found, tc.bad)
			}
			if (tc.found && !slices.Equal(opts.Known, []string{"/kube"})) || (!tc.found && tc.source != "" && opts.Known != nil) {
				t.Errorf("known prefixes %q", opts.Known)
			}
		})
	}
}

func TestTheScanKnowsThatItRunsOnMinikube(t *testing.T) {
	t.Parallel()
	const certs = "var/lib/minikube/certs/etcd/"
	root := machinetest.New(t, fstest.MapFS{certs + "ca.crt": {}, certs + "server.crt": {}, certs + "server.key": {}})
	a := app.New("etcdkit", cli.Native, &cli.Env{Out: io.Discard, Err: io.Discard, Machine: root})
	a.Global.Bind(pflag.NewFlagSet("scan", pflag.ContinueOnError), cli.Native)
	a.Global.Discover = "auto"
	opts, _, err := (&secretsFlags{failOn: []string{"plain"}}).options(t.Context(), a, "")
	if err != nil || opts.Distribution != "minikube" {
		t.Errorf("the steps are those of %q: %v", opts.Distribution, err)
	}
}
