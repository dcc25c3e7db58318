package ctl

import (
	"context"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// request makes one request within --command-timeout. The timeout starts before the
// environment is read, so under upstream's name only the flag sets it.
func (t *tree) request(ctx context.Context, do func(context.Context, *clientv3.Client) error) error {
	bounded, cancel := t.Timeout(ctx)
	defer cancel()
	client, err := t.client(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	return do(bounded, client)
}

// write makes one request that changes keys. Natively, guard runs first, to have
// a dangerous request confirmed.
func (t *tree) write(ctx context.Context, op clientv3.Op, guard func(*clientv3.Client) error) (resp clientv3.OpResponse, err error) {
	reqCtx, cancel := t.Timeout(ctx)
	defer cancel()
	client, err := t.client(ctx)
	if err != nil {
		return resp, err
	}
	defer client.Close()
	if !t.upstream() {
		if err := guard(client); err != nil {
			return resp, err
		}
		reqCtx, cancel = t.Timeout(ctx) // the confirmation may have taken a while
		defer cancel()
	}
	return client.Do(reqCtx, op)
}

// unbounded makes requests without a deadline under upstream's name. Natively, each
// has --command-timeout.
func (t *tree) unbounded(ctx context.Context, do func(context.Context, *clientv3.Client) error) error {
	if !t.upstream() {
		return t.request(ctx, do)
	}
	client, err := t.client(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	return do(ctx, client)
}

// nativeTable is a table that upstream does not offer.
func (t *tree) nativeTable(table func() ([]string, [][]string)) func() ([]string, [][]string) {
	if t.upstream() {
		return nil
	}
	return table
}

// clusterFlag defines --cluster.
func (t *tree) clusterFlag(cmd *cobra.Command, cluster *bool, verb string) {
	cmd.PersistentFlags().BoolVar(cluster, "cluster", false, verb+" all members, not only the given endpoints")
}
