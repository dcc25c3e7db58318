package ctl

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/mirror"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

type mirrorOptions struct {
	prefix, destPrefix string
	noDestPrefix       bool
	rev                int64
	maxTxnOps          uint
	dest               etcd.Config // without the endpoint
	native             nativeMirror
}

func newMakeMirrorCmd(t *tree) *cobra.Command {
	var opts mirrorOptions
	cmd := &cobra.Command{
		Annotations: app.Changes(0, app.Guarded).Takes(app.ArgText).FlagTakes("prefix", app.ArgSourceKey).PrintsNoResult().
			CommonFlags("prefix dest-prefix checkpoint dest-cacert dest-cert dest-key"),
		Use:     "make-mirror [options] <destination>",
		Short:   "Copy keys to another cluster, then each change",
		Long:    t.details(mirrorHelp),
		GroupID: groupUtility,
	}
	opts.bind(cmd.Flags())
	run := runMakeMirror
	if !t.upstream() {
		opts.native.bind(cmd.Flags())
		run = runNativeMirror
	}
	cmd.RunE = t.run(func(ctx context.Context, args []string) error { return run(ctx, t, args, opts) })
	return t.offer(cmd)
}

func (o *mirrorOptions) bind(fs *pflag.FlagSet) {
	d := &o.dest
	fs.StringVar(&o.prefix, "prefix", "", "copy only keys that begin with this prefix")
	fs.Int64Var(&o.rev, "rev", 0, "copy only changes from this revision on, not the existing keys; 0 to copy all")
	fs.UintVar(&o.maxTxnOps, "max-txn-ops", 128, "maximum number of changes in one transaction at the destination")
	fs.StringVar(&o.destPrefix, "dest-prefix", "", "prefix that replaces --prefix at the destination")
	fs.BoolVar(&o.noDestPrefix, "no-dest-prefix", false, "remove --prefix from the keys at the destination")
	fs.StringVar(&d.TLS.Cert, "dest-cert", "", "client certificate file for the destination")
	fs.StringVar(&d.TLS.Key, "dest-key", "", "key file of the client certificate for the destination")
	fs.StringVar(&d.TLS.CACert, "dest-cacert", "", "CA certificate file to verify the destination's certificate")
	fs.BoolVar(&d.TLS.InsecureTransport, "dest-insecure-transport", true, "connect to the destination without TLS, unless a certificate or an https endpoint is given")
	fs.StringVar(&d.Auth.User, "dest-user", "", "user at the destination, as NAME or NAME:PASSWORD; a missing password is asked for on the terminal")
	fs.StringVar(&d.Auth.Password, "dest-password", "", "password of --dest-user")
}

func runMakeMirror(ctx context.Context, t *tree, args []string, opts mirrorOptions) error {
	if len(args) != 1 {
		return badArgs("make-mirror takes one destination argument")
	}
	dest, err := opts.destination(t, args[0])
	if err != nil {
		return err
	}
	to, err := t.dial(ctx, dest)
	if err != nil {
		return err
	}
	defer to.Close()
	from, err := t.client(ctx)
	if err != nil {
		return err
	}
	defer from.Close()
	if opts.noDestPrefix && opts.destPrefix != "" {
		return badArgs("`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one")
	}
	m := &upstreamMirror{mirrorOptions: opts, from: from, to: to}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go m.reportProgress(ctx, t)
	return m.copyAndFollow(ctx)
}

// destination returns the settings of the connection to endpoint. The timeouts are
// the source's, as they are before the environment is read.
func (o *mirrorOptions) destination(t *tree, endpoint string) (etcd.Config, error) {
	c, global := o.dest, t.Global.Conn
	c.Endpoints = []string{endpoint}
	c.DialTimeout, c.KeepAliveTime, c.KeepAliveTimeout = global.DialTimeout, global.KeepAliveTime, global.KeepAliveTimeout
	c.MaxRequestBytes, c.MaxRecvBytes = global.MaxRequestBytes, global.MaxRecvBytes
	c.FailFast, c.Patience = global.FailFast, etcd.NewPatience(t.Global.GivenTimeout(t.Env))
	c.Log = t.Logger()
	if t.upstream() {
		c.Log = t.upstreamLog().Named("etcd-client")
	}
	var err error
	c.Resolve, err = etcd.ParseResolve(t.Global.Resolve)
	if err != nil {
		return c, cli.Usage(err)
	}
	if !t.upstream() && c.Auth.Password != "" {
		c.Auth, _ = settings.SplitLogin(c.Auth)
	}
	c.Auth, err = settings.UpstreamAuth(c.Auth, "Destination Password: ", t.Env)
	return c, err
}

// upstreamMirror copies keys as upstream's make-mirror does.
type upstreamMirror struct {
	mirrorOptions
	from, to *clientv3.Client
	total    atomic.Int64
}

// reportProgress prints the number of copied keys every 30 seconds.
func (m *upstreamMirror) reportProgress(ctx context.Context, t *tree) {
	for sleep.For(ctx, 30*time.Second) == nil {
		fmt.Fprintln(t.Out, m.total.Load())
	}
}

func (m *upstreamMirror) copyAndFollow(ctx context.Context) error {
	rev := max(m.rev-1, 0)
	s := mirror.NewSyncer(m.from, m.prefix, rev)
	if rev == 0 {
		if err := m.base(ctx, s); err != nil {
			return err
		}
	}
	for resp := range s.SyncUpdates(ctx) {
		if resp.CompactRevision != 0 {
			return rpctypes.ErrCompacted
		}
		if err := m.apply(ctx, resp.Events); err != nil {
			return err
		}
	}
	return errors.New("<nil>") // upstream's text when a watch ends without an error
}

// base copies the existing keys. Only here does the destination's prefix default to
// the source's.
func (m *upstreamMirror) base(ctx context.Context, s mirror.Syncer) error {
	pages, failed := s.SyncBase(ctx)
	if !m.noDestPrefix && m.destPrefix == "" {
		m.destPrefix = m.prefix
	}
	for page := range pages {
		for _, kv := range page.Kvs {
			if _, err := m.to.Put(ctx, m.rename(kv.Key), string(kv.Value)); err != nil {
				return err
			}
			m.total.Add(1)
		}
	}
	return <-failed
}

// apply copies the changes of one watch response, in one transaction per revision,
// with at most maxTxnOps changes each.
func (m *upstreamMirror) apply(ctx context.Context, events []*clientv3.Event) error {
	var (
		ops []clientv3.Op
		rev int64
	)
	flush := func() error {
		if len(ops) == 0 {
			return nil
		}
		_, err := m.to.Txn(ctx).Then(ops...).Commit()
		ops = nil
		return err
	}
	for _, e := range events {
		if (e.Kv.ModRevision > rev && rev != 0) || len(ops) == int(m.maxTxnOps) {
			if err := flush(); err != nil {
				return err
			}
		}
		rev = e.Kv.ModRevision
		if e.Type == clientv3.EventTypeDelete {
			ops = append(ops, clientv3.OpDelete(m.rename(e.Kv.Key)))
		} else {
			ops = append(ops, clientv3.OpPut(m.rename(e.Kv.Key), string(e.Kv.Value)))
		}
		m.total.Add(1)
	}
	return flush()
}

func (m *upstreamMirror) rename(key []byte) string {
	return strings.Replace(string(key), m.prefix, m.destPrefix, 1)
}
