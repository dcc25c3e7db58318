package ctl

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

// rootRole is the name of the role and of the user that have all permissions.
const rootRole = "root"

func newRoleCmd(t *tree) *cobra.Command {
	return t.group("role <subcommand>", "Manage roles and their permissions", groupAuth,
		newRoleAddCmd(t), newRoleDeleteCmd(t), newRoleGetCmd(t), newRoleListCmd(t), newRoleGrantCmd(t), newRoleRevokeCmd(t))
}

// headed is the response of a request that returns nothing but its header.
type headed interface {
	proto.Message
	GetHeader() *pb.ResponseHeader
}

// doneResult is the answer to a change of users or roles.
func (t *tree) doneResult(r headed, words string) result {
	return result{
		json: r, proto: r, simple: lines(words), routine: true,
		fields: func(w io.Writer) { t.kvView().header(w, r.GetHeader()) },
	}
}

// roleCommand is the shape that most commands about roles have.
func (t *tree) roleCommand(nature map[string]string, use, short, help string, do func(ctx context.Context, c *clientv3.Client, name string) (result, error)) *cobra.Command {
	cmd := &cobra.Command{Annotations: nature, Use: use, Short: short, Long: t.details(help)}
	cmd.RunE = t.run(func(ctx context.Context, args []string) error {
		if len(args) != 1 {
			return badArgs("role %s command requires role name as its argument", cmd.Name())
		}
		return t.unbounded(ctx, func(ctx context.Context, client *clientv3.Client) error {
			r, err := do(ctx, client, args[0])
			if err != nil {
				return err
			}
			return t.print(r)
		})
	})
	return t.offer(cmd, output.Fields, output.Protobuf)
}

func newRoleAddCmd(t *tree) *cobra.Command {
	var existing existingName
	cmd := t.roleCommand(app.Changes(1, app.Unguarded).Takes(app.ArgText), "add <role name>", "Add a role", `Creates a role without permissions. Add them with "role grant-permission".

With --if-not-exists, an existing role keeps its permissions, and the JSON field
"created" says whether the role is new.

  etcdkit role add reader

Exit codes: 0 added, or accepted by --if-not-exists; 1 failed; 2 wrong usage.`, func(ctx context.Context, c *clientv3.Client, name string) (result, error) {
		r, err := c.RoleAdd(ctx, name)
		return existing.result(t, "Role "+name, (*pb.AuthRoleAddResponse)(r), err)
	})
	existing.bind(t, cmd)
	return cmd
}

func newRoleDeleteCmd(t *tree) *cobra.Command {
	return t.roleCommand(app.Changes(1, app.Unguarded).Takes(app.ArgRole), "delete <role name>", "Delete a role", `Deletes a role, and revokes it from all users.

  etcdkit role delete reader

Exit codes: 0 deleted, 1 failed, 2 wrong usage.`, func(ctx context.Context, c *clientv3.Client, name string) (result, error) {
		r, err := c.RoleDelete(ctx, name)
		return t.doneResult((*pb.AuthRoleDeleteResponse)(r), fmt.Sprintf("Role %s deleted", name)), explainRootIsKept(err)
	})
}

func newRoleGetCmd(t *tree) *cobra.Command {
	return t.roleCommand(app.ChangesNothing().Takes(app.ArgRole), "get <role name>", "Show the permissions of a role", `Prints the keys that a role can read and write. The role root can always read
and write all keys.

  etcdkit role get reader

Exit codes: 0 shown, 1 failed, 2 wrong usage.`, func(ctx context.Context, c *clientv3.Client, name string) (result, error) {
		r, err := c.RoleGet(ctx, name)
		return t.roleGetResult(name, (*pb.AuthRoleGetResponse)(r)), err
	})
}

func newRoleListCmd(t *tree) *cobra.Command {
	return t.offer(&cobra.Command{
		Annotations: app.ChangesNothing().Lists().NamesIn("name"),
		Use:         "list", Short: "List all roles",
		Long: t.details(`Lists the names of all roles.

  etcdkit role list

Exit codes: 0 listed, 1 failed, 2 wrong usage.`),
		RunE: t.run(func(ctx context.Context, args []string) error {
			if len(args) != 0 {
				return badArgs("role list command requires no arguments")
			}
			return t.unbounded(ctx, func(ctx context.Context, client *clientv3.Client) error {
				resp, err := client.RoleList(ctx)
				if err != nil {
					return etcd.BlameCaller(err)
				}
				r := (*pb.AuthRoleListResponse)(resp)
				return t.print(result{
					json: r, proto: r, simple: lines(t.names(r.GetRoles())...), empty: ifEmpty(len(r.GetRoles()), "no roles found"),
					table: t.nameTable(r.GetRoles()),
					fields: func(w io.Writer) {
						t.kvView().header(w, r.GetHeader())
						fmt.Fprint(w, `"Roles" :`)
						for _, role := range r.GetRoles() {
							fmt.Fprintf(w, " %q", role)
						}
						fmt.Fprintln(w)
					},
				})
			})
		}),
	}, output.Table, output.Fields, output.Protobuf)
}

func (t *tree) roleGetResult(name string, r *pb.AuthRoleGetResponse) result {
	return result{
		json: r, proto: r,
		simple: func(w io.Writer) { t.roleSimple(w, name, r) },
		fields: func(w io.Writer) {
			t.kvView().header(w, r.GetHeader())
			for _, p := range r.GetPerm() {
				fmt.Fprintln(w, `"PermType" : `, p.GetPermType().String())
				fmt.Fprintf(w, "\"Key\" : %q\n", p.GetKey())
				fmt.Fprintf(w, "\"RangeEnd\" : %q\n", p.GetRangeEnd())
			}
		},
	}
}

// roleSimple lists the keys that a role can read, then those that it can write.
func (t *tree) roleSimple(w io.Writer, name string, r *pb.AuthRoleGetResponse) {
	fmt.Fprintf(w, "Role %s\n", t.name(name))
	for _, access := range []struct {
		title string
		perm  authpb.Permission_Type
	}{{"KV Read:", clientv3.PermRead}, {"KV Write:", clientv3.PermWrite}} {
		fmt.Fprintln(w, access.title)
		if name == rootRole && r.GetPerm() == nil {
			fmt.Fprintln(w, "\t[, <open ended>")
			continue
		}
		for _, p := range r.GetPerm() {
			if p.GetPermType() == access.perm || p.GetPermType() == clientv3.PermReadWrite {
				t.permissionLine(w, p)
			}
		}
	}
}

func (t *tree) permissionLine(w io.Writer, p *authpb.Permission) {
	key, end := string(p.GetKey()), string(p.GetRangeEnd())
	switch {
	case end == "":
		fmt.Fprintf(w, "\t%s\n", t.name(key))
		return
	case end == "\x00":
		fmt.Fprintf(w, "\t[%s, <open ended>", t.name(key))
	default:
		fmt.Fprintf(w, "\t[%s, %s)", t.name(key), t.name(end))
	}
	if key != "" && clientv3.GetPrefixRangeEnd(key) == end {
		fmt.Fprintf(w, " (prefix %s)", t.name(key))
	}
	fmt.Fprintln(w)
}
