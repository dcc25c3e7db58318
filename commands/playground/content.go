package playground

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/objects/sample"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// playgroundContent is what a playground contains at its start.
type playgroundContent interface {
	// prepare adds files to the folder of the cluster before its members start.
	prepare(ctx context.Context, dir string) error
	// fill writes to the cluster once.
	fill(ctx context.Context, client *clientv3.Client) error
	// simulate writes to the cluster until ctx is done.
	simulate(ctx context.Context, client *clientv3.Client)
	// advice returns further lines for the user. dir is the folder of the cluster.
	advice(dir string) string
}

func (o *playgroundOptions) content() (playgroundContent, error) {
	switch {
	case o.from != "":
		return &restoredContent{options: o}, nil
	case o.kubernetes:
		cluster, err := sample.NewCluster(o.App.Now())
		return &kubernetesContent{Cluster: cluster}, err
	}
	return emptyContent{}, nil
}

// startContent fills the cluster, and writes to it until stop is called.
func startContent(ctx context.Context, content playgroundContent, conn etcd.Config) (stop func() error, err error) {
	client, err := etcd.Dial(ctx, conn)
	if err != nil {
		return nil, err
	}
	if err := content.fill(ctx, client); err != nil {
		return nil, errors.Join(err, client.Close())
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		content.simulate(ctx, client)
	}()
	return func() error {
		cancel()
		<-done
		return client.Close()
	}, nil
}

type emptyContent struct{}

func (emptyContent) prepare(context.Context, string) error { return nil }

func (emptyContent) fill(context.Context, *clientv3.Client) error { return nil }

func (emptyContent) simulate(context.Context, *clientv3.Client) {}

func (emptyContent) advice(string) string { return "" }

// kubernetesContent is an invented Kubernetes cluster.
type kubernetesContent struct {
	*sample.Cluster
	whole int64 // last revision with the deleted namespace
}

func (c *kubernetesContent) prepare(_ context.Context, dir string) error {
	return os.WriteFile(filepath.Join(dir, playgroundConfig), c.EncryptionConfig(), 0o600)
}

func (c *kubernetesContent) fill(ctx context.Context, client *clientv3.Client) error {
	if err := c.Fill(ctx, client); err != nil {
		return err
	}
	var err error
	c.whole, err = c.Delete(ctx, client)
	return err
}

func (c *kubernetesContent) simulate(ctx context.Context, client *clientv3.Client) {
	c.Run(ctx, client)
}

func (c *kubernetesContent) advice(dir string) string {
	secrets := hint.ShellLine("etcdkit", "kube", "get", "secrets", "-A", "--encryption-config", filepath.Join(dir, playgroundConfig))
	restore := hint.ShellLine("etcdkit", "kube", "extract", sample.Deleted+"-files", "-n", sample.Deleted, "--clean", "--rev", strconv.FormatInt(c.whole, 10))
	return "  etcdkit kube get pods -A\n  " + secrets + "\n\nThe namespace " + sample.Deleted + " was deleted by mistake. To recover it, first write its objects to files:\n\n  " + restore + "\n"
}

// restoredContent is the data of a SOURCE.
type restoredContent struct {
	options *playgroundOptions
}

func (c *restoredContent) prepare(ctx context.Context, dir string) error {
	o := c.options
	return o.With(ctx, o.from, func(f *dbfile.File, update progress.Func) error {
		from := restore.FromFile(f)
		from.Reader = io.NewSectionReader(f.Handle, 0, f.Size)
		from.Database = true // a file without a SHA-256 at its end works, too
		into := restore.Throwaway(dir)
		into.Now, into.Progress = o.App.Now, update
		_, err := restore.Run(ctx, from, into)
		return err
	})
}

// leaseTimeout is how long the list of leases may take.
const leaseTimeout = 10 * time.Second

// fill renews all leases from now on, because the keys of the SOURCE would otherwise
// expire. If the data has authentication enabled, the client certificate logs in as root.
func (c *restoredContent) fill(ctx context.Context, client *clientv3.Client) error {
	listCtx, cancel := context.WithTimeout(ctx, leaseTimeout)
	defer cancel()
	found, err := client.Leases(listCtx)
	if err != nil {
		return fmt.Errorf("list the leases: %w", err)
	}
	for _, lease := range found.Leases {
		renewed, err := client.KeepAlive(ctx, lease.ID)
		if err != nil {
			return fmt.Errorf("renew a lease: %w", err)
		}
		go func() {
			for range renewed { // the client requires that somebody reads the answers
			}
		}()
	}
	return nil
}

func (c *restoredContent) simulate(ctx context.Context, _ *clientv3.Client) { <-ctx.Done() }

func (c *restoredContent) advice(string) string { return "" }
