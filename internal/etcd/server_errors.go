package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// lockedOutNext ends the next step for a caller who has no user.
const lockedOutNext = "\nif you are locked out, a client certificate with the common name root gets in; see \"You are locked out\" in:\n  etcdkit help recovery"

const unknownCallerNext = "no user has the common name of your client certificate: set --user and a password" + lockedOutNext

// BlameCaller explains the error of a request that names no user. If etcd does not find one, it means the caller.
func BlameCaller(err error) error {
	if !Is(err, rpctypes.ErrUserNotFound) {
		return err
	}
	return hint.Replace(err, "%s", unknownCallerNext)
}

// isCallerUnknown reports whether etcd has refused a request because no user belongs to the client certificate. The same errors
// can be about a user or a key in the request, so it sends one that names neither.
func (c Config) isCallerUnknown(ctx context.Context, err error) bool {
	isRefused := Is(err, rpctypes.ErrUserNotFound) || Is(err, rpctypes.ErrPermissionDenied)
	if !isRefused || c.TLS.Cert == "" || c.Auth != (Auth{}) {
		return false
	}
	ctx, cancel := Bound(context.WithoutCancel(ctx), probeTimeout)
	defer cancel()
	client, err := Dial(ctx, c)
	if err != nil {
		return false
	}
	defer client.Close()
	_, err = client.UserList(ctx)
	return Is(err, rpctypes.ErrUserNotFound)
}

// hintFor returns the next step for an error that a server returned, or "".
func (c Config) hintFor(err error) string {
	switch {
	case errors.Is(err, rpctypes.ErrAuthFailed), Is(err, rpctypes.ErrAuthFailed):
		return "check --user and --password"
	case Is(err, rpctypes.ErrUserEmpty):
		return "authentication is enabled: set --user and a password, or use a client certificate whose common name is a user" + lockedOutNext
	case Is(err, rpctypes.ErrPermissionDenied):
		return c.deniedNext()
	case Is(err, rpctypes.ErrInvalidAuthToken):
		return "the token is invalid or has expired: set a new one with --auth-jwt-token, or use --user and --password"
	case Is(err, rpctypes.ErrAuthNotEnabled):
		return "authentication is disabled in this cluster: omit --user and --password"
	case Is(err, rpctypes.ErrNoSpace):
		return "alarm NOSPACE is active; free space and disarm it:\n  etcdkit alarm recover --dry-run"
	case Is(err, rpctypes.ErrCorrupt):
		return "alarm CORRUPT is active; find the member and the next step:\n  etcdkit health"
	case Is(err, rpctypes.ErrNoLeader):
		return "the cluster has no leader, so it has lost quorum; find out which members to start:\n  etcdkit health"
	}
	next := cmp.Or(memberHint(err), argumentHint(err), versionHint(err))
	if _, reason, found := strings.Cut(err.Error(), " desc = "); found && next == "" { // a watch ends with only the text of an error
		return c.hintFor(errors.New(reason))
	}
	return next
}

// deniedNext returns the next step after a denied request. etcd lets every user read its own roles.
func (c Config) deniedNext() string {
	name, who := "USER", "your user"
	if known := c.UserName(); known != "" {
		name, who = known, "user "+output.Printable(known)
	}
	return who + " has no role that permits this key or request; list its permissions:" + hint.Command("etcdkit", "user", "get", name, "--detail")
}

// UserName returns the user of the requests, or "" if it is unknown, as with a token.
func (c Config) UserName() string {
	if c.Auth != (Auth{}) || c.TLS.Cert == "" {
		return c.Auth.User
	}
	pair, err := tls.LoadX509KeyPair(c.TLS.Cert, c.TLS.Key)
	if err != nil {
		return ""
	}
	return pair.Leaf.Subject.CommonName
}

// argumentHint returns the next step if the server refuses an argument.
func argumentHint(err error) string {
	switch {
	case Is(err, rpctypes.ErrEmptyKey), Is(err, rpctypes.ErrRoleEmpty):
		return "an argument is empty: check that the shell variable is set"
	case Is(err, rpctypes.ErrLeaseNotFound):
		return "the lease may have expired; list the leases:\n  etcdkit lease list"
	case Is(err, rpctypes.ErrUserNotFound):
		return "list the users:\n  etcdkit user list"
	case Is(err, rpctypes.ErrRootUserNotExist):
		return "authentication requires the user root; add it, and then enable authentication:\n  etcdkit user add root\n  etcdkit auth enable"
	case Is(err, rpctypes.ErrRoleNotFound):
		return "list the roles:\n  etcdkit role list"
	case Is(err, rpctypes.ErrWrongDowngradeVersionFormat), Is(err, rpctypes.ErrInvalidDowngradeTargetVersion):
		return "name the minor version before the one that the cluster runs, such as 3.6 for 3.7"
	}
	return ""
}

// memberHint returns the next step if the server refuses a membership change.
func memberHint(err error) string {
	switch {
	case Is(err, rpctypes.ErrMemberExist), Is(err, rpctypes.ErrPeerURLExist):
		return "find the member with this peer URL; if it was never started, remove it:\n  etcdkit member list\n  etcdkit member remove URL"
	case Is(err, rpctypes.ErrMemberLearnerNotReady):
		return "add --wait, which waits until the learner has started and caught up"
	case RefusedByLearner(err):
		return "a learner has answered: pass the address of a voter with --endpoints, and keep learners out of a load balancer"
	case Is(err, rpctypes.ErrTooManyLearners):
		return "promote or remove the existing learner first:\n  etcdkit member list"
	}
	return ""
}

// Is reports whether err is one of the errors in rpctypes. It may have lost its type on the way.
func Is(err, want error) bool {
	return errors.Is(err, want) || rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(want)
}

// ExceedsLimit reports whether a request or its response has more bytes or operations than etcd or the client accepts.
func ExceedsLimit(err error) bool {
	size, _ := refusedBytes(err)
	return size > 0 || Is(err, rpctypes.ErrTooManyOps) || Is(err, rpctypes.ErrRequestTooLarge)
}

// RefusesWrites reports whether err means that etcd refuses writes because of an alarm.
func RefusesWrites(err error) bool {
	return Is(err, rpctypes.ErrNoSpace) || Is(err, rpctypes.ErrCorrupt)
}

// RefusedByLearner reports whether a learner refused a request that only voters accept.
func RefusedByLearner(err error) bool {
	return err != nil && strings.Contains(err.Error(), rpctypes.ErrorDesc(rpctypes.ErrGRPCNotSupportedForLearner))
}

// versionHint names the version of etcd that has introduced a request which the server does not know.
func versionHint(err error) string {
	for method, since := range map[string]string{"AuthStatus": "3.5", "Downgrade": "3.5", "RangeStream": "3.7"} {
		if strings.Contains(err.Error(), "unknown method "+method+" ") {
			return "this request needs etcd " + since + " or later"
		}
	}
	return ""
}
