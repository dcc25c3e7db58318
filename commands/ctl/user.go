package ctl

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

func newUserCmd(t *tree) *cobra.Command {
	return t.group("user <subcommand>", "Manage users and their roles", groupAuth,
		newUserAddCmd(t), newUserDeleteCmd(t), newUserGetCmd(t), newUserListCmd(t), newUserPasswdCmd(t), newUserGrantCmd(t), newUserRevokeCmd(t))
}

func newUserDeleteCmd(t *tree) *cobra.Command {
	return t.offer(&cobra.Command{
		Annotations: app.Changes(1, app.Unguarded).Takes(app.ArgUser),
		Use:         "delete <user name>", Short: "Delete a user",
		Long: t.details(`Deletes a user.

  etcdkit user delete alice

Exit codes: 0 deleted, 1 failed, 2 wrong usage.`),
		RunE: t.run(func(ctx context.Context, args []string) error {
			if len(args) != 1 {
				return badArgs("user delete command requires user name as its argument")
			}
			return t.unbounded(ctx, func(ctx context.Context, client *clientv3.Client) error {
				r, err := client.UserDelete(ctx, args[0])
				if err != nil {
					return explainRootIsKept(err)
				}
				return t.print(t.doneResult((*pb.AuthUserDeleteResponse)(r), fmt.Sprintf("User %s deleted", args[0])))
			})
		}),
	}, output.Fields, output.Protobuf)
}

func newUserListCmd(t *tree) *cobra.Command {
	return t.offer(&cobra.Command{
		Annotations: app.ChangesNothing().Lists().NamesIn("name"),
		Use:         "list", Short: "List all users",
		Long: t.details(`Lists the names of all users.

  etcdkit user list

Exit codes: 0 listed, 1 failed, 2 wrong usage.`),
		RunE: t.run(func(ctx context.Context, args []string) error {
			if len(args) != 0 {
				return badArgs("user list command requires no arguments")
			}
			return t.unbounded(ctx, func(ctx context.Context, client *clientv3.Client) error {
				resp, err := client.UserList(ctx)
				if err != nil {
					return etcd.BlameCaller(err)
				}
				r := (*pb.AuthUserListResponse)(resp)
				return t.print(result{
					json: r, proto: r, simple: lines(t.names(r.GetUsers())...), empty: ifEmpty(len(r.GetUsers()), "no users found"),
					table: t.nameTable(r.GetUsers()),
				})
			})
		}),
	}, output.Table, output.Protobuf)
}

// nameTable returns the table of a list of users or roles.
func (t *tree) nameTable(names []string) func() ([]string, [][]string) {
	return t.nativeTable(func() (header []string, rows [][]string) {
		for _, name := range t.names(names) {
			rows = append(rows, []string{name})
		}
		return []string{"name"}, rows
	})
}

func newUserGetCmd(t *tree) *cobra.Command {
	var detail bool
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgUser),
		Use:         "get <user name> [options]", Short: "Show the roles of a user",
		Long: t.details(`Lists the roles of a user. With --detail, it also lists their permissions.

  etcdkit user get alice --detail

Exit codes: 0 shown, 1 failed, 2 wrong usage.`),
		RunE: t.run(func(ctx context.Context, args []string) error { return runUserGet(ctx, t, args, detail) }),
	}
	cmd.Flags().BoolVar(&detail, "detail", false, "also show the permissions of the roles")
	return t.offer(cmd, output.Protobuf)
}

func runUserGet(ctx context.Context, t *tree, args []string, detail bool) error {
	if len(args) != 1 {
		return badArgs("user get command requires user name as its argument")
	}
	return t.unbounded(ctx, func(ctx context.Context, client *clientv3.Client) error {
		resp, err := client.UserGet(ctx, args[0])
		if err != nil {
			return err
		}
		r := (*pb.AuthUserGetResponse)(resp)
		switch {
		case !detail:
			return t.print(result{json: r, proto: r, simple: lines("User: "+t.name(args[0]), strings.Join(append([]string{"Roles:"}, t.names(r.GetRoles())...), " "))})
		case t.upstream():
			return t.upstreamUserDetail(ctx, client, args[0], r)
		}
		return t.userDetail(ctx, client, args[0], r)
	})
}

// upstreamUserDetail prints some lines as text in every format, like upstream.
func (t *tree) upstreamUserDetail(ctx context.Context, client *clientv3.Client, name string, r *pb.AuthUserGetResponse) error {
	fmt.Fprintf(t.Out, "User: %s\n", name)
	roles, readErr := readRoles(ctx, client, r.GetRoles())
	for i, role := range roles {
		fmt.Fprintln(t.Out)
		if err := t.print(t.roleGetResult(r.GetRoles()[i], role)); err != nil {
			return err
		}
	}
	if readErr != nil {
		fmt.Fprintln(t.Out)
	}
	return readErr
}

// rolesAtOnce limits the number of parallel requests of user get.
const rolesAtOnce = 32

// readRoles reads roles side by side. With an error, it returns those before the first one that has failed.
func readRoles(ctx context.Context, client clientv3.Auth, names []string) ([]*pb.AuthRoleGetResponse, error) {
	roles, errs := make([]*pb.AuthRoleGetResponse, len(names)), make([]error, len(names))
	for first := 0; first < len(names); first += rolesAtOnce {
		var reading sync.WaitGroup
		for i := first; i < min(first+rolesAtOnce, len(names)); i++ {
			reading.Go(func() {
				resp, err := client.RoleGet(ctx, names[i])
				roles[i], errs[i] = (*pb.AuthRoleGetResponse)(resp), err
			})
		}
		reading.Wait()
		if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
			return roles[:i], errs[i]
		}
	}
	return roles, nil
}

// roleDetail is one role of a user with its permissions.
type roleDetail struct {
	Name        string `json:"name"`
	Permissions any    `json:"permissions"`
}

func (t *tree) userDetail(ctx context.Context, client *clientv3.Client, name string, r *pb.AuthUserGetResponse) error {
	roles, err := readRoles(ctx, client, r.GetRoles())
	if err != nil {
		return fmt.Errorf("role %s: %w", r.GetRoles()[len(roles)], err)
	}
	details := make([]roleDetail, len(roles))
	for i, role := range r.GetRoles() {
		details[i] = roleDetail{role, roles[i].GetPerm()}
	}
	return t.print(result{
		native: struct {
			User  string       `json:"user"`
			Roles []roleDetail `json:"roles"`
		}{name, details},
		proto: r,
		simple: func(w io.Writer) {
			fmt.Fprintf(w, "User: %s\n", t.name(name))
			for i, role := range r.GetRoles() {
				fmt.Fprintln(w)
				t.roleSimple(w, role, roles[i])
			}
		},
	})
}

func newUserGrantCmd(t *tree) *cobra.Command {
	return t.offer(&cobra.Command{
		Annotations: app.Changes(2, app.Unguarded).Takes(app.ArgUser, app.ArgRole),
		Use:         "grant-role <user name> <role name>", Short: "Grant a role to a user",
		Long: t.details(`Grants a role to a user. A user with the role root has all permissions, so other
roles have no effect.

  etcdkit user grant-role alice reader

Exit codes: 0 granted, 1 failed, 2 wrong usage.`),
		RunE: t.run(func(ctx context.Context, args []string) error {
			if len(args) != 2 {
				return badArgs("user grant command requires user name and role name as its argument")
			}
			return t.unbounded(ctx, func(ctx context.Context, client *clientv3.Client) error {
				r, err := client.UserGrantRole(ctx, args[0], args[1])
				if err != nil {
					return err
				}
				t.warnOfRoot(ctx, client, args[0], args[1])
				return t.print(t.doneResult((*pb.AuthUserGrantRoleResponse)(r), fmt.Sprintf("Role %s is granted to user %s", args[1], args[0])))
			})
		}),
	}, output.Fields, output.Protobuf)
}

// warnOfRoot warns, natively, that the other roles of a user with the role root have no
// effect. It ignores errors: the role is already granted.
func (t *tree) warnOfRoot(ctx context.Context, client *clientv3.Client, user, granted string) {
	if t.upstream() {
		return
	}
	switch r, err := client.UserGet(ctx, user); {
	case err != nil, len(r.Roles) < 2, !slices.Contains(r.Roles, rootRole):
	case granted == rootRole:
		t.Warn("with the role root, user %s has all permissions; their narrower roles no longer have any effect", user)
	default:
		t.Warn("user %s already has all permissions from the role root, so the role %s has no effect", user, granted)
	}
}

func newUserRevokeCmd(t *tree) *cobra.Command {
	return t.offer(&cobra.Command{
		Annotations: app.Changes(2, app.Unguarded).Takes(app.ArgUser, app.ArgRoleOfUser),
		Use:         "revoke-role <user name> <role name>", Short: "Revoke a role from a user",
		Long: t.details(`Revokes a role from a user.

  etcdkit user revoke-role alice reader

Exit codes: 0 revoked, 1 failed, 2 wrong usage.`),
		RunE: t.run(func(ctx context.Context, args []string) error {
			if len(args) != 2 {
				return badArgs("user revoke-role requires user name and role name as its argument")
			}
			return t.unbounded(ctx, func(ctx context.Context, client *clientv3.Client) error {
				r, err := client.UserRevokeRole(ctx, args[0], args[1])
				if err != nil {
					return explainRootIsKept(err)
				}
				return t.print(t.doneResult((*pb.AuthUserRevokeRoleResponse)(r), fmt.Sprintf("Role %s is revoked from user %s", args[1], args[0])))
			})
		}),
	}, output.Fields, output.Protobuf)
}
