//go:build full

package restore_test

import (
	"fmt"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

func TestARestoreToARevisionNeedsNoRoomForTwoCopies(t *testing.T) {
	t.Parallel()
	const values, valueSize, writeAheadLog = 400, 512 << 10, 160 << 20
	c := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	opts := snapshottest.Single("")
	for i := range values {
		put, err := c.Put(t.Context(), fmt.Sprint(i), fmt.Sprintf("%*d", valueSize, i))
		fail(t, err)
		opts.ToRevision = put.Header.Revision
	}
	b := snapshottest.Take(t, c)
	opts.DataDir = smallDisk(t, fmt.Sprint("size=", len(b)+writeAheadLog))
	if r := snapshottest.Restore(t, b, opts); r.Report.LiveKeys != values {
		t.Errorf("got %d keys, want %d", r.Report.LiveKeys, values)
	}
}
