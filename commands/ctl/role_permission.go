package ctl

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/output"
)

// permissionRange is the range of keys of a permission.
type permissionRange struct{ prefix, fromKey bool }

func newRoleGrantCmd(t *tree) *cobra.Command {
	var keys permissionRange
	cmd := &cobra.Command{
		Annotations: app.Changes(4, app.Unguarded).Takes(app.ArgRole, app.ArgPermission, app.ArgKey, app.ArgKey),
		Use:         "grant-permission [options] <role name> <permission type> <key> [endkey]", Short: "Permit a role to read or write keys",
		Long: t.details(`Permits a role to read, write or readwrite one key, the keys from <key> up to
[endkey] (exclusive), all keys with a prefix, or all keys from <key> on.
Existing permissions of the role are kept.

  etcdkit role grant-permission reader read /config/ --prefix

Exit codes: 0 granted, 1 failed, 2 wrong usage.`),
		RunE: t.run(func(ctx context.Context, args []string) error { return runRoleGrant(ctx, t, args, keys) }),
	}
	cmd.Flags().BoolVar(&keys.prefix, "prefix", false, "permit all keys that begin with <key>")
	cmd.Flags().BoolVar(&keys.fromKey, "from-key", false, "permit all keys from <key> on, in byte order")
	return t.offer(cmd, output.Fields, output.Protobuf)
}

func runRoleGrant(ctx context.Context, t *tree, args []string, keys permissionRange) error {
	if len(args) < 3 {
		return badArgs("role grant command requires role name, permission type, and key [endkey] as its argument")
	}
	perm, err := clientv3.StrToPermissionType(args[1])
	if err != nil {
		return reworded(badArgs("%w", err), "invalid permission type %q: want read, write or readwrite", args[1])
	}
	if err := t.tooMany(args, 4); err != nil {
		return err
	}
	key, end, err := keys.of(args[2:])
	if err != nil {
		return err
	}
	return t.unbounded(ctx, func(ctx context.Context, client *clientv3.Client) error {
		r, err := client.RoleGrantPermission(ctx, args[0], key, end, perm)
		if err != nil {
			return err
		}
		if args[0] == rootRole && !t.upstream() {
			t.Warn("the role root already has all permissions, so this permission has no effect")
		}
		return t.print(t.doneResult((*pb.AuthRoleGrantPermissionResponse)(r), fmt.Sprintf("Role %s updated", args[0])))
	})
}

func newRoleRevokeCmd(t *tree) *cobra.Command {
	var keys permissionRange
	cmd := &cobra.Command{
		Annotations: app.Changes(3, app.Unguarded).Takes(app.ArgRole, app.ArgKey, app.ArgKey),
		Use:         "revoke-permission <role name> <key> [endkey]", Short: "Revoke a permission from a role",
		Long: t.details(`Revokes a permission from a role. The range must be exactly the granted one.

  etcdkit role revoke-permission reader /config/ --prefix

Exit codes: 0 revoked, 1 failed, 2 wrong usage.`),
		RunE: t.run(func(ctx context.Context, args []string) error { return runRoleRevoke(ctx, t, args, keys) }),
	}
	cmd.Flags().BoolVar(&keys.prefix, "prefix", false, "revoke the permission for all keys that begin with <key>")
	cmd.Flags().BoolVar(&keys.fromKey, "from-key", false, "revoke the permission for all keys from <key> on, in byte order")
	return t.offer(cmd, output.Fields, output.Protobuf)
}

func runRoleRevoke(ctx context.Context, t *tree, args []string, keys permissionRange) error {
	if len(args) < 2 {
		return badArgs("role revoke-permission command requires role name and key [endkey] as its argument")
	}
	if err := t.tooMany(args, 3); err != nil {
		return err
	}
	key, end, err := keys.of(args[1:])
	if err != nil {
		return err
	}
	return t.unbounded(ctx, func(ctx context.Context, client *clientv3.Client) error {
		r, err := client.RoleRevokePermission(ctx, args[0], key, end)
		if err != nil {
			return err
		}
		return t.print(t.doneResult((*pb.AuthRoleRevokePermissionResponse)(r), revokedText(args[0], args[1], end)))
	})
}

func revokedText(role, key, end string) string {
	switch end {
	case "":
		return fmt.Sprintf("Permission of key %s is revoked from role %s", key, role)
	case "\x00":
		return fmt.Sprintf("Permission of range [%s, <open ended> is revoked from role %s", key, role)
	}
	return fmt.Sprintf("Permission of range [%s, %s) is revoked from role %s", key, end, role)
}

// of returns the range of a permission for a key and an optional end key. An empty key
// means the lowest key. With --prefix or --from-key, it means all keys.
func (p permissionRange) of(args []string) (key, end string, err error) {
	key = args[0]
	both := errors.New("--from-key and --prefix flags are mutually exclusive")
	switch {
	case key == "" && p.prefix && p.fromKey:
		err = both
	case key == "" && (p.prefix || p.fromKey):
		return "\x00", "\x00", nil
	case key == "":
		return "\x00", "", nil
	case len(args) > 1 && p.prefix:
		err = errors.New("unexpected endkey argument with --prefix flag")
	case len(args) > 1 && p.fromKey:
		err = errors.New("unexpected endkey argument with --from-key flag")
	case len(args) > 1:
		return key, args[1], nil
	case p.prefix && p.fromKey:
		err = both
	case p.prefix:
		return key, clientv3.GetPrefixRangeEnd(key), nil
	case p.fromKey:
		return key, "\x00", nil
	default:
		return key, "", nil
	}
	return "", "", coded(exitBadArgs, err)
}
