package settings_test

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func kubeadmNode(t *testing.T) machine.Root {
	node := fstest.MapFS{}
	for _, file := range []string{"ca.crt", "healthcheck-client.crt", "healthcheck-client.key"} {
		node["etc/kubernetes/pki/etcd/"+file] = &fstest.MapFile{}
	}
	return machinetest.New(t, node)
}

// withoutRoot returns a node whose private key cannot be read.
func withoutRoot(t *testing.T) machine.Root {
	root := kubeadmNode(t)
	machinetest.Forbid(t, root, "/etc/kubernetes/pki/etcd/healthcheck-client.key")
	return root
}

// connectOn returns what a command line prints while it finds its connection.
func connectOn(t *testing.T, f *settings.Flags, args string, environ ...string) (string, error) {
	t.Helper()
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.Bind(set, cli.Native)
	if err := set.Parse(strings.Fields(args)); err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	env := &cli.Env{Err: &stderr, Environ: append(environ, "ETCDKIT_CONFIG=none")}
	if err := f.Fill(set, env); err != nil {
		t.Fatal(err)
	}
	_, err := f.Connection(env)
	return stderr.String(), err
}

func TestTheNextStepLeadsToTheCertificatesOfTheNode(t *testing.T) {
	for name, tc := range map[string]struct {
		node       machine.Root
		args, want string
	}{
		"root":                         {kubeadmNode(t), "", ""},
		"no root":                      {withoutRoot(t), "", "with sudo"},
		"no root, by name":             {withoutRoot(t), "--discover kubeadm", "with sudo"},
		"another member":               {kubeadmNode(t), "--endpoints a:1", "add --discover kubeadm"},
		"another member, without root": {withoutRoot(t), "--endpoints a:1", "sudo and --discover kubeadm"},
		"an endpoint without TLS":      {kubeadmNode(t), "--endpoints http://a:1", ""},
		"certificates are set":         {kubeadmNode(t), "--endpoints a:1 --cacert x", ""},
		"not a node":                   {machinetest.New(t), "--endpoints a:1", ""},
	} {
		f := &settings.Flags{Root: tc.node}
		_, err := connectOn(t, f, tc.args)
		next := f.ReachNext()
		if err != nil {
			next = hint.Of(err)
		}
		if !strings.Contains(next, tc.want) || (next == "") != (tc.want == "") {
			t.Errorf("%s: got %q, want %q", name, next, tc.want)
		}
	}
}

func TestTheCertificatesOfTheNodeComeWithoutTheLoginOfAnotherCluster(t *testing.T) {
	for shell, want := range map[string]string{"lab:2379": "--discover kubeadm --user=", "127.0.0.1:2379": "--discover kubeadm"} {
		environ := []string{"ETCDCTL_ENDPOINTS=" + shell, "ETCDCTL_USER=root:secret"}
		f, advised := &settings.Flags{Root: kubeadmNode(t)}, &settings.Flags{Root: kubeadmNode(t)}
		if _, err := connectOn(t, f, "--endpoints a:1", environ...); err != nil || !strings.HasSuffix(f.ReachNext(), want) {
			t.Errorf("%s: got %q, %v", shell, f.ReachNext(), err)
		}
		if _, err := connectOn(t, advised, "--endpoints a:1 "+want, environ...); err != nil || (advised.Conn.Auth.User == "") != strings.HasSuffix(want, "=") {
			t.Errorf("%s: the advice has the wrong login, or fails: %v", shell, err)
		}
	}
}

func TestTheDiscoveryNoteIsOneLineOfTheOuterCommand(t *testing.T) {
	outer, inner := &settings.Flags{Root: kubeadmNode(t)}, &settings.Flags{Root: kubeadmNode(t)}
	if _, err := connectOn(t, outer, ""); err != nil || outer.Discovery == "" || strings.Contains(outer.Discovery, "\n") || len("etcdkit: "+outer.Discovery) >= 80 {
		t.Errorf("got %q, %v; want one line of at most 80 columns", outer.Discovery, err)
	}
	inner.Inherit(outer, etcd.Auth{})
	if notice, err := connectOn(t, inner, ""); err != nil || notice+inner.Discovery != "" || inner.Discovered.Name != "kubeadm" {
		t.Errorf("inside another command: found %q, printed %q, %v", inner.Discovered.Name, notice+inner.Discovery, err)
	}
}

func TestANamedLayoutReplacesTheClusterOfTheShell(t *testing.T) {
	t.Parallel()
	variable := func(text string) settings.Value {
		return settings.Value{Values: []string{text}, Origin: settings.Origin{Source: settings.FromVariable}}
	}
	for name, tc := range map[string]struct {
		variables settings.Layer
		wantUser  string
	}{
		"endpoints":    {settings.Layer{"endpoints": variable("staging:1"), "cacert": variable("ca"), "user": variable("staging")}, ""},
		"certificates": {settings.Layer{"cacert": variable("ca"), "user": variable("ops")}, "ops"},
	} {
		c, err := settings.MergeConnection(settings.Inputs{Variables: tc.variables, File: &settings.File{}, NamesLayout: true})
		if err != nil || c.HasCertificates() || c.EndpointSource() != "" || c.Conn.Auth.User != tc.wantUser {
			t.Errorf("%s: got the endpoints %q and the user %q, %v", name, c.Conn.Endpoints, c.Conn.Auth.User, err)
		}
	}
}
