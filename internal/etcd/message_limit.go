package etcd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// refusedBytes returns the size of a message that gRPC has refused, and its limit. Both are 0 for another error.
func refusedBytes(err error) (size, limit int64) {
	_, sizes, _ := strings.Cut(status.Convert(err).Message(), "larger than max ")
	_, _ = fmt.Sscanf(sizes, "(%d vs. %d)", &size, &limit) // fails for another error
	return size, limit
}

type pageKey struct{}

// ForPage returns the context for a request of a [Pager]. A client of [Config] then refuses a page that would take much memory.
func ForPage(ctx context.Context) context.Context { return context.WithValue(ctx, pageKey{}, true) }

func (c Config) limitPage(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if r, _ := req.(*pb.RangeRequest); r.GetLimit() > headPairs && ctx.Value(pageKey{}) != nil {
		opts = append(slices.Clip(opts), recvLimit(maxPageBytes, c.MaxRecvBytes))
	}
	return invoke(ctx, method, req, reply, conn, opts...)
}

// recvLimit bounds a message by the smaller of limit and the user's, which is 0 if there is none.
func recvLimit(limit, ofUser int) grpc.CallOption {
	if ofUser > 0 {
		limit = min(limit, ofUser)
	}
	return grpc.MaxCallRecvMsgSize(limit)
}
