package snapshot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
)

// Causes of an incomplete snapshot.
var (
	ErrStalled = errors.New("the snapshot stream stalled")
	ErrCut     = errors.New("the snapshot stream was interrupted")
)

// receiver is the part of a snapshot stream that is used.
type receiver interface {
	Recv() (*pb.SnapshotResponse, error)
}

// download reads a snapshot from etcd. It fails with ErrStalled if etcd sends no data for the
// duration stall. Time between two reads does not count.
type download struct {
	recv   receiver
	cancel context.CancelCauseFunc // ends the stream
	ctx    context.Context         // of the stream
	stall  time.Duration
	update progress.Func

	rest  []byte
	got   int64
	total int64 // with the SHA-256 at the end, 0 until the first message
}

func (d *download) Read(p []byte) (int, error) {
	for len(d.rest) == 0 {
		timer := time.AfterFunc(d.stall, func() { d.cancel(ErrStalled) })
		resp, err := d.recv.Recv()
		timer.Stop()
		if err != nil {
			return 0, d.explain(err)
		}
		if d.total == 0 {
			d.total = int64(len(resp.GetBlob())) + int64(resp.GetRemainingBytes()) + sha256.Size
		}
		d.rest = resp.GetBlob()
		d.got += int64(len(d.rest))
		d.update(d.got, d.total)
	}
	n := copy(p, d.rest)
	d.rest = d.rest[n:]
	return n, nil
}

// explain returns io.EOF unchanged, and adds the number of received bytes to other errors.
func (d *download) explain(err error) error {
	if err == io.EOF { //nolint:errorlint // only the bare EOF is an end
		return io.EOF
	}
	if cause := context.Cause(d.ctx); cause != nil {
		err = cause
	}
	if errors.Is(err, ErrStalled) {
		return fmt.Errorf("%w: no data from etcd for %s, after %d bytes", ErrStalled, output.Duration(d.stall), d.got)
	}
	if context.Cause(d.ctx) != nil {
		return fmt.Errorf("snapshot stream failed after %d bytes: %w", d.got, err)
	}
	// A gRPC error would be treated like that of a request without an answer.
	text := err.Error()
	if answer, ok := status.FromError(err); ok {
		text = answer.Message()
	}
	if text == rpctypes.ErrPermissionDenied.Error() || text == "auth: permission denied" { // the text of etcd 3.5
		return hint.With(fmt.Errorf("%w after %d bytes: %s", ErrCut, d.got, text), "use a user with the role root, which a snapshot requires")
	}
	if text == rpctypes.ErrUserNotFound.Error() || text == "auth: user not found" {
		return hint.With(fmt.Errorf("%w after %d bytes: %s", ErrCut, d.got, text),
			"authentication is enabled, and no user has the common name of the client certificate: add that user with the role root, or set --user")
	}
	return hint.With(fmt.Errorf("%w after %d bytes: %s", ErrCut, d.got, text), "the member or the connection to it failed; check the cluster, then save again:\n  etcdkit health")
}

// startDownload opens the snapshot of the member. cancel ends ctx if the member stalls.
func (c *candidate) startDownload(ctx context.Context, cancel context.CancelCauseFunc, opts SaveOptions) (*download, error) {
	opening := time.AfterFunc(opts.StallTimeout, func() { cancel(ErrStalled) })
	recv, err := c.openStream(ctx)
	opening.Stop()
	if err != nil {
		return nil, &MemberError{c.endpoint, fmt.Errorf("open snapshot: %w", err)}
	}
	return &download{recv: recv, ctx: ctx, cancel: cancel, stall: opts.StallTimeout, update: opts.Progress}, nil
}
