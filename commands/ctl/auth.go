package ctl

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

func newAuthCmd(t *tree) *cobra.Command {
	return t.group("auth <enable or disable>", "Enable or disable authentication", groupAuth,
		newAuthEnableCmd(t), newAuthDisableCmd(t), newAuthStatusCmd(t))
}

func newAuthEnableCmd(t *tree) *cobra.Command {
	return t.offer(&cobra.Command{
		Annotations: app.Changes(0, app.Guarded),
		Use:         "enable", Short: "Enable authentication",
		Long: t.details(`Turns authentication on. From then on, every request needs a user. The user root
must exist ("user add root"). If it lacks the role root, the role is created and
granted.

On a control-plane node, the command refuses if etcd would lock the API server
out. The API server needs a user with the common name of its certificate.

  etcdkit auth enable

Exit codes: 0 enabled; 1 failed; 2 wrong usage; 3 enabled, but etcd refuses the
API server for a cause that the command could not see before; 5 refused (--force
overrides).`),
		RunE: t.run(func(ctx context.Context, args []string) error { return runAuthEnable(ctx, t, args) }),
	})
}

func runAuthEnable(ctx context.Context, t *tree, args []string) error {
	var node distro.Node
	apiEndpoint := "" // if the API server of this node uses the cluster
	err := t.switchAuth(ctx, args, "enable", "Authentication Enabled", func(ctx context.Context, client *clientv3.Client) error {
		if !t.upstream() {
			node = t.Global.Node() // its API server may also use a cluster of which it has no member
			apiEndpoint = thisnode.APIEndpointIn(ctx, client, node)
		}
		if apiEndpoint != "" && !t.Global.Force {
			if err := t.guardAPIServer(ctx, client, node, apiEndpoint); err != nil {
				return err
			}
		}
		return enableAuth(ctx, client)
	})
	if err != nil || apiEndpoint == "" {
		return err
	}
	switch lockout := thisnode.FindLockout(ctx, t.Machine, node); {
	case lockout == nil:
	case t.Global.Force:
		t.Warn("%s\n%s", lockout.Evidence, lockout.Next)
	default:
		return cli.Verdict(hint.With(errors.New(lockout.Evidence), "%s", lockout.Next))
	}
	return nil
}

// guardAPIServer refuses to enable authentication if etcd would then refuse the API server of the node.
func (t *tree) guardAPIServer(ctx context.Context, client *clientv3.Client, node distro.Node, endpoint string) error {
	if status, err := client.AuthStatus(ctx); err == nil && status.Enabled { // etcd 3.4 has no such request
		return nil
	}
	lockout, err := thisnode.PredictLockout(ctx, client, t.Machine, node, endpoint)
	if lockout == nil {
		return err
	}
	return cli.Guard(hint.With(fmt.Errorf("refusing to enable authentication, which would lock the API server out: %s", lockout.Evidence),
		"%s\n--force enables it anyway", lockout.Next))
}

func newAuthDisableCmd(t *tree) *cobra.Command {
	return t.offer(&cobra.Command{
		Annotations: app.Changes(0, app.Unguarded),
		Use:         "disable", Short: "Disable authentication",
		Long: t.details(`Turns authentication off. Then everyone who can connect to the cluster can read
and change everything. Users and roles are kept.

  etcdkit auth disable --user root

Exit codes: 0 disabled, 1 failed, 2 wrong usage.`),
		RunE: t.run(func(ctx context.Context, args []string) error {
			return t.switchAuth(ctx, args, "disable", "Authentication Disabled", func(ctx context.Context, c *clientv3.Client) error {
				_, err := c.AuthDisable(ctx)
				return err
			})
		}),
	})
}

func (t *tree) switchAuth(ctx context.Context, args []string, name, done string, do func(context.Context, *clientv3.Client) error) error {
	if len(args) != 0 {
		return badArgs("auth %s command does not accept any arguments", name)
	}
	return t.request(ctx, func(ctx context.Context, client *clientv3.Client) error {
		if err := do(ctx, client); err != nil {
			return err
		}
		if t.upstream() {
			_, err := fmt.Fprintln(t.Out, done)
			return err
		}
		return t.print(result{
			native: struct {
				Enabled bool `json:"enabled"`
			}{name == "enable"},
			simple: lines(done), routine: true,
		})
	})
}

// enableAuth enables authentication. If the role root is missing, it first creates
// the role and grants it to the user root.
func enableAuth(ctx context.Context, c *clientv3.Client) error {
	_, err := c.AuthEnable(ctx)
	if !errors.Is(err, rpctypes.ErrRootRoleNotExist) {
		return err
	}
	if _, err := c.RoleAdd(ctx, rootRole); err != nil {
		return err
	}
	if _, err := c.UserGrantRole(ctx, rootRole, rootRole); err != nil {
		return err
	}
	_, err = c.AuthEnable(ctx)
	return err
}

// explainRootIsKept adds the next step if etcd refuses to delete the user root, or to take its role away.
func explainRootIsKept(err error) error {
	if !etcd.Is(err, rpctypes.ErrInvalidAuthMgmt) {
		return err
	}
	return hint.With(err, "while authentication is enabled, the user root and its role root must stay; to end someone's access as root, change the password:%s",
		hint.Command("etcdkit", "user", "passwd", rootRole))
}

func newAuthStatusCmd(t *tree) *cobra.Command {
	return t.offer(&cobra.Command{
		Annotations: app.ChangesNothing(),
		Use:         "status", Short: "Show whether authentication is enabled",
		Long: t.details(`Shows whether authentication is on, and the revision of users and roles.

  etcdkit auth status

Exit codes: 0 shown, 1 failed, 2 wrong usage.`),
		RunE: t.run(func(ctx context.Context, args []string) error {
			if len(args) != 0 {
				return badArgs("auth status command does not accept any arguments")
			}
			return t.request(ctx, func(ctx context.Context, client *clientv3.Client) error {
				resp, err := client.AuthStatus(ctx)
				if err != nil {
					return err
				}
				r := (*pb.AuthStatusResponse)(resp)
				return t.print(result{
					json: r, proto: r,
					simple: lines(fmt.Sprintln("Authentication Status:", r.GetEnabled()) + fmt.Sprint("AuthRevision: ", r.GetAuthRevision())),
				})
			})
		}),
	}, output.Protobuf)
}
