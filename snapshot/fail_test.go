package snapshot_test

import (
	"context"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

func fail(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// clean removes the leftovers in a repository.
func clean(ctx context.Context, repo store.Store, opts retention.CleanOptions) ([]retention.Leftover, error) {
	l, err := repository.ReadListing(ctx, repo, "")
	if err != nil {
		return nil, err
	}
	found, _, err := retention.Clean(ctx, l, opts)
	return found, err
}
