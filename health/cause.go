package health

import (
	"errors"
	"strings"
	"syscall"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// A cause is the reason for a member's Error. Checks decide by the cause; the error and its hint are only shown.
type cause int

const (
	causeOther       cause = iota
	causeRefused           // nothing listens at the endpoint
	causeUnreachable       // the host does not answer at all
	causeHung              // the port accepts a new connection, but does not respond
	causeSilent            // a connection that has worked no longer responds
	causeBalanced          // the member advertises only a load balancer
	causeNoUser            // authentication is enabled, but the request had no user
	causeTLS               // one side has rejected the certificate of the other
)

func causeOf(err error) cause {
	switch {
	case errors.Is(err, etcd.ErrConnectionRefused):
		return causeRefused
	case errors.Is(err, etcd.ErrConnectionTimedOut), errors.Is(err, syscall.EHOSTUNREACH):
		return causeUnreachable
	case errors.Is(err, etcd.ErrHung):
		return causeHung
	case errors.Is(err, etcd.ErrFellSilent):
		return causeSilent
	case etcd.IsTLSError(err):
		return causeTLS
	case strings.HasSuffix(err.Error(), rpctypes.ErrUserEmpty.Error()): // gRPC delivers only etcd's text
		return causeNoUser
	}
	return causeOther
}

// refused reports whether no process listens at the member's endpoint.
func (m Member) refused() bool { return m.cause == causeRefused }

// hangs reports whether the member's process seems to exist, but does not respond.
func (m Member) hangs() bool { return m.cause == causeHung || m.cause == causeSilent }

// NotAsked is the error of members that do not belong to the given endpoints. It is a fixed value, not a
// message: programs read it in JSON, and set it in the facts that they pass to [Judge].
const NotAsked = "not asked"

// Asked reports whether the check has tried to reach the member.
func (m Member) Asked() bool { return m.Error != NotAsked }
