package disk

import (
	"errors"
	"testing"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/test/support/smalldisk"
)

func TestAMeasurementKeepsTheReserveOfEtcd(t *testing.T) {
	t.Parallel()
	small := smalldisk.New(t)
	small.Leave(freespace.ReserveBytes + 1<<20)
	at, err := dirfd.Open(small.Dir)
	if err != nil {
		t.Fatal(err)
	}
	defer at.Close()
	opts, err := Options{Dir: small.Dir, at: at}.complete()
	if err != nil {
		t.Fatal(err)
	}
	ctx := freespace.WithReserve(t.Context(), &freespace.Reserve{EtcdOn: func(string) freespace.User { return freespace.Ordinary }})
	if err := newReport(opts, Filesystem{}).measure(ctx, opts); !errors.Is(err, freespace.ErrTooLittle) {
		t.Errorf("got %v, want a refusal", err)
	}
}
