package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Diagnose returns the cause of err that the client library hides behind
// "deadline exceeded". It connects to the endpoints once more to find that, and
// hints at the flag that is probably wrong. An error that is not about a
// connection is returned unchanged, with a hint if one is known.
func Diagnose(ctx context.Context, c Config, err error) error {
	return c.Writes.explain(c.diagnose(ctx, err))
}

func (c Config) diagnose(ctx context.Context, err error) error {
	switch {
	case err == nil, isDiagnosed(err), ctx.Err() != nil && !errors.Is(ctx.Err(), context.DeadlineExceeded):
		return err
	case Is(err, rpctypes.ErrAuthFailed) && text.SpaceIn(c.Auth.Password) != "":
		return hint.With(err, "%s", text.SpaceIn(c.Auth.Password))
	case c.isCallerUnknown(ctx, err):
		return hint.With(err, "%s", unknownCallerNext)
	case c.hintFor(err) != "":
		return hint.With(err, "%s", c.hintFor(err))
	case strings.Contains(err.Error(), webAnswer):
		return c.explainWebServer(err)
	case !couldBeConnection(err):
		return err
	}
	// The caller's deadline may be what ended the request, so probing has its own.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*probeTimeout)
	defer cancel()
	causes := c.probeAll(ctx)
	for i, cause := range causes {
		if cause == nil && strings.Contains(err.Error(), http1Answer) {
			return hint.With(&endpointError{c.Endpoints[i], errors.New("the server speaks HTTP/1.1, not gRPC")},
				"use the client port (usually 2379), not the peer port (2380) or the metrics port (2381)")
		}
		if _, failed := errors.AsType[*NoConnectionError](err); cause == nil && failed && strings.Contains(err.Error(), ErrConnectionRefused.Error()) {
			return &UnreachableError{hint.With(&endpointError{c.Endpoints[i], ErrConnectionRefused}, "the port is open again, so etcd is probably starting: retry in a few seconds")}
		}
		if cause == nil {
			// This endpoint is reachable, so it is the cluster that does not respond.
			return hint.With(&silentError{c.Endpoints[i], withoutGRPCWrapping(err)}, silentNext, "--command-timeout")
		}
	}
	if len(causes) == 0 {
		return err
	}
	return &UnreachableError{JoinByCause(c.Endpoints, causes)}
}

// silentNext is the next step after a reachable endpoint did not answer a request.
const silentNext = "the server accepts connections but does not respond: raise %s, or check whether the cluster has a leader:\n  etcdkit health"

// explainLogin is Diagnose for a login, which has the time limit of a connection. If that is long, etcd gives up first.
func (c Config) explainLogin(ctx context.Context, err error) error {
	if Is(err, rpctypes.ErrTimeout) {
		return hint.With(&silentError{strings.Join(Shown(c.Endpoints), ", "), err}, "a login needs quorum; check whether the cluster has a leader:\n  etcdkit health")
	}
	err = Diagnose(ctx, c, err)
	if !IsSilent(err) {
		return err
	}
	return hint.Replace(err, silentNext, "--dial-timeout")
}

// http1Answer is part of grpc's error if a server responded in HTTP/1.1.
const http1Answer = "looked like an HTTP/1.1 header"

// webAnswer is part of grpc's error if a server does not speak gRPC, or if a proxy answered in its place.
const webAnswer = "unexpected HTTP status code received from server: "

func (c Config) explainWebServer(err error) error {
	_, code, _ := strings.Cut(err.Error(), webAnswer)
	code, _, _ = strings.Cut(code, ";")
	return hint.With(&endpointError{strings.Join(Shown(c.Endpoints), ", "), fmt.Errorf("a web server or a proxy answered, not etcd: HTTP status %s", code)},
		"check --endpoints: etcd usually listens on port 2379")
}

// isDiagnosed reports whether the error already names its endpoint and cause. A
// second probe could blame another endpoint.
func isDiagnosed(err error) bool {
	_, unreachable := errors.AsType[*UnreachableError](err)
	return unreachable || IsSilent(err)
}

// IsSilent reports whether Diagnose has found that an endpoint is reachable, but has not answered the request.
func IsSilent(err error) bool {
	_, silent := errors.AsType[*silentError](err)
	return silent
}

// AcceptsConnections reports whether Diagnose has found an endpoint that accepts connections, but has not answered.
func AcceptsConnections(err error) bool { return IsSilent(err) || errors.Is(err, ErrHung) }

// silentError is the error of a request to an endpoint that is reachable.
type silentError struct {
	endpoint string
	cause    error
}

func (e *silentError) Error() string { return e.endpoint + ": " + e.cause.Error() }
func (e *silentError) Unwrap() error { return e.cause }

// UnreachableError means that all endpoints are unreachable, and says why.
type UnreachableError struct{ Cause error }

func (e *UnreachableError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause.
func (e *UnreachableError) Unwrap() error { return e.Cause }

// couldBeConnection reports whether a failing connection may have caused err.
func couldBeConnection(err error) bool {
	if errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	if _, ok := errors.AsType[*NoConnectionError](err); ok {
		return true
	}
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded:
		return true
	}
	return false
}

// withoutGRPCWrapping strips what grpc wraps around a message.
func withoutGRPCWrapping(err error) error {
	if s, ok := status.FromError(err); ok {
		return errors.New(s.Message())
	}
	return err
}
