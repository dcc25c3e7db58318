package archiver_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// The watch of etcd's gRPC proxy continues silently after the cluster was restored, so the log would mix two histories.
func TestLongAGRPCProxyIsRefused(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for _, program := range archivedVersions() {
		r := newRigOf(t, etcdtest.ServerOptions{Program: program})
		address, dir := porttest.Reserve(t), t.TempDir()
		proxy := process.Start(t, process.Command{Path: reference.Path(t, program), Log: filepath.Join(dir, "log"), Args: []string{
			"grpc-proxy", "start", "--endpoints", r.servers.Endpoints()[0], "--listen-addr", address, "--advertise-client-url", address, "--data-dir", dir,
		}})
		proxy.Await(func(context.Context) bool { return strings.Contains(proxy.Log(), "started gRPC proxy") })
		r.Source.Endpoints, r.Once = []string{address}, true
		if err := archiver.Run(t.Context(), r.Options); !strings.Contains(fmt.Sprint(err), "proxy") || r.reported("saving a base") {
			t.Errorf("%s: %v, %q; want a refusal before the first base", program, err, r.events)
		}
	}
}

// etcd reports a denied watch only as text, and version 3.5 has its own text for a denied snapshot.
func TestLongMissingRightsAreNamed(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigOf(t, etcdtest.ServerOptions{Program: reference.Etcd35})
	r.once()
	r.write(1)
	etcdtest.EnableAuth(t, r.client, "secret", etcdtest.User{Name: "app", Password: "secret", Prefix: "etcdkit"})
	connect := func() (*clientv3.Client, error) {
		return clientv3.New(clientv3.Config{Endpoints: r.servers.Endpoints(), Username: "app", Password: "secret"})
	}
	r.Dial = func(context.Context, string) (archiver.Client, error) { return connect() }
	r.Source.Dial = func(context.Context, string) (snapshot.Client, error) { return connect() }
	r.Once, r.Connect = true, nil
	if err := archiver.Run(t.Context(), r.Options); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		t.Errorf("the watch: %v, want ErrPermissionDenied", err)
	}
	if _, err := snapshot.Save(t.Context(), r.Source, r.Repository, r.Save); !strings.Contains(hint.Of(err), "role root") {
		t.Errorf("the base: %v, %q; want a hint at the role root", err, hint.Of(err))
	}
}
