// Package etcdtest starts etcd clusters for tests: in the test's own process,
// which is fast, or as processes of upstream's programs, which can be killed,
// paused and be of another version.
package etcdtest

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"golang.org/x/crypto/bcrypt"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/process"
)

// wait bounds everything that a healthy machine does within seconds.
const wait = 90 * time.Second

// The timers of a calm cluster, in milliseconds. With etcd's election timeout of a second, a busy machine causes
// elections that no test has planned.
const (
	calmHeartbeat = 500
	calmElection  = 5000
)

// Start starts an embedded cluster that ends with the test. Several members are calm, unless they are configured with
// [Elections]. Passwords are cheap to check. A test that has failed shows the last warnings of the members.
func Start(t testing.TB, opts embedded.Options) *embedded.Cluster {
	t.Helper()
	need.FirstTier(t)
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()
	configure := opts.Configure
	opts.Configure = func(i int, cfg *embed.Config) {
		cfg.BcryptCost = uint(bcrypt.MinCost)
		if opts.Members > 1 {
			cfg.TickMs, cfg.ElectionMs = calmHeartbeat, calmElection
		}
		if configure != nil {
			configure(i, cfg)
		}
	}
	var log logEnd
	opts.Log = cmp.Or(opts.Log, log.logger())
	cluster, err := embedded.Start(ctx, opts)
	if err != nil {
		t.Fatalf("%v\n%s", err, process.Tail(log.String()))
	}
	hideDefragmentations()
	t.Cleanup(func() {
		log.showAfterFailure(t) // before the stop, which logs errors of its own
		if err := cluster.Close(); err != nil {
			t.Error(err)
		}
	})
	return cluster
}

// hideDefragmentations removes the gauge of a running defragmentation. All embedded members of a process share it, so
// the maintenance of one test would be refused for that of another. A test of this gauge needs StartServers.
func hideDefragmentations() {
	prometheus.Unregister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "etcd_disk_defrag_inflight"}))
}

// Client returns a client of the endpoints that is closed with the test.
func Client(t testing.TB, endpoints ...string) *clientv3.Client {
	t.Helper()
	return ClientOf(t, clientv3.Config{Endpoints: endpoints})
}

// ClientTLS returns a client that trusts the authority and shows the pairs.
func ClientTLS(t testing.TB, ca *certs.CA, pairs []certs.Pair, endpoints ...string) *clientv3.Client {
	t.Helper()
	return ClientOf(t, clientv3.Config{Endpoints: endpoints, TLS: ca.ClientConfig(t, pairs...)})
}

// ClientOf returns a client that is closed with the test. It logs nothing.
func ClientOf(t testing.TB, cfg clientv3.Config) *clientv3.Client {
	t.Helper()
	if cfg.Logger == nil {
		cfg.Logger = zap.NewNop()
	}
	if cfg.DialTimeout == 0 {
		cfg.DialTimeout = wait
	}
	c, err := clientv3.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// Fill writes n keys, prefix + a number of six digits, with values of the size.
func Fill(t testing.TB, c *clientv3.Client, prefix string, n, size int) {
	t.Helper()
	value := make([]byte, size)
	for i := range value {
		value[i] = 'a' + byte(i%26)
	}
	PutEach(t, c, n, string(value), func(i int) string { return fmt.Sprintf("%s%06d", prefix, i) })
}

// User is an account for EnableAuth, with rights on the keys under Prefix
// alone.
type User struct{ Name, Password, Prefix string }

// EnableAuth turns authentication on: with a root user of that password, and
// the users given.
func EnableAuth(t testing.TB, c *clientv3.Client, rootPassword string, users ...User) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, u := range users {
		role := "role-" + u.Name
		end := clientv3.GetPrefixRangeEnd(u.Prefix)
		must(c.UserAdd(ctx, u.Name, u.Password))
		must(c.RoleAdd(ctx, role))
		must(c.RoleGrantPermission(ctx, role, u.Prefix, end, clientv3.PermissionType(clientv3.PermReadWrite)))
		must(c.UserGrantRole(ctx, u.Name, role))
	}
	must(c.UserAdd(ctx, "root", rootPassword))
	must(c.UserGrantRole(ctx, "root", "root"))
	must(c.AuthEnable(ctx))
}

// TLS returns what embedded.Options.Configure needs to serve clients over
// TLS. With clientCerts, clients must show a certificate of the authority.
func TLS(t testing.TB, ca *certs.CA, clientCerts bool) func(int, *embed.Config) {
	t.Helper()
	pair := ca.Server(t)
	return func(_ int, cfg *embed.Config) {
		cfg.ListenClientUrls[0].Scheme = "https"
		cfg.AdvertiseClientUrls[0].Scheme = "https"
		cfg.ClientTLSInfo = transport.TLSInfo{CertFile: pair.CertFile, KeyFile: pair.KeyFile}
		if clientCerts { // etcd takes a trusted authority alone as the wish, too
			cfg.ClientTLSInfo.TrustedCAFile, cfg.ClientTLSInfo.ClientCertAuth = ca.File, true
		}
	}
}

// Elections gives an embedded cluster etcd's default timers, for a test that stops a member or needs an election.
// Such a test must also pass if the leader changes at any other time.
func Elections(_ int, cfg *embed.Config) {
	defaults := embed.NewConfig()
	cfg.TickMs, cfg.ElectionMs = defaults.TickMs, defaults.ElectionMs
}

// Until polls the condition until it holds, and fails the test if it does not
// within a generous time. It says what was waited for.
func Until(t testing.TB, what string, holds func(context.Context) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		if holds(ctx) {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("waited %s for %s: %v", wait, what, context.Cause(ctx))
		case <-tick.C:
		}
	}
}

// AwaitStorageVersion waits until the member at the client's first endpoint reports a storage version, such as 3.7.0,
// and returns that status. etcd writes the version by itself, some seconds after its start, and may report 3.5.0 before.
func AwaitStorageVersion(t testing.TB, c *clientv3.Client, version string) (status *clientv3.StatusResponse) {
	t.Helper()
	Until(t, "the storage version "+version, func(ctx context.Context) bool {
		var err error
		status, err = c.Status(ctx, c.Endpoints()[0])
		return err == nil && status.StorageVersion == version
	})
	return status
}
