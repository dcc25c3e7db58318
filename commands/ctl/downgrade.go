package ctl

import (
	"context"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/output"
)

// downgradeAction is one of the three requests.
type downgradeAction struct {
	nature           map[string]string
	use, short, help string
	action           clientv3.DowngradeAction
	done             string // the sentence, before the version
}

func newDowngradeCmd(t *tree) *cobra.Command {
	validate := downgradeAction{
		nature: app.ChangesNothing().Takes(app.ArgOlderVersion),
		use:    "validate <TARGET_VERSION>", short: "Check whether a downgrade is possible",
		help: `Checks whether the cluster can be downgraded to a version. It must be the
previous minor version.

  etcdkit downgrade validate 3.6

Exit codes: 0 possible, 1 not possible or failed, 2 wrong usage.`,
		action: clientv3.DowngradeValidate, done: "Downgrade validate success, cluster version ",
	}
	enable := downgradeAction{
		nature: app.Changes(1, app.Unguarded).Takes(app.ArgOlderVersion),
		use:    "enable <TARGET_VERSION>", short: "Allow a downgrade to the previous minor version",
		help: `Allows the members to run the previous minor version. Then replace the etcd
binary of one member after the other. The downgrade ends when all members run
that version, or with "downgrade cancel".

  etcdkit downgrade enable 3.6

Exit codes: 0 enabled, 1 failed, 2 wrong usage.`,
		action: clientv3.DowngradeEnable, done: "Downgrade enable success, cluster version ",
	}
	cancel := downgradeAction{
		nature: app.Changes(0, app.Unguarded),
		use:    "cancel", short: "Cancel a downgrade",
		help: `Cancels a downgrade that was enabled and is not complete.

  etcdkit downgrade cancel

Exit codes: 0 canceled, 1 failed, 2 wrong usage.`,
		action: clientv3.DowngradeCancel, done: "Downgrade cancel success, cluster version ",
	}
	return t.group("downgrade <TARGET_VERSION>", "Check, allow or cancel a downgrade of the cluster", groupMaintenance,
		newDowngradeActionCmd(t, validate), newDowngradeActionCmd(t, enable), newDowngradeActionCmd(t, cancel))
}

func newDowngradeActionCmd(t *tree, a downgradeAction) *cobra.Command {
	cmd := &cobra.Command{
		Annotations: a.nature, Use: a.use, Short: a.short, Long: t.details(a.help),
		RunE: t.run(func(ctx context.Context, args []string) error { return runDowngrade(ctx, t, args, a) }),
	}
	return t.offer(cmd, output.Protobuf)
}

func runDowngrade(ctx context.Context, t *tree, args []string, a downgradeAction) error {
	version, err := a.version(t, args)
	if err != nil {
		return err
	}
	return t.request(ctx, func(ctx context.Context, client *clientv3.Client) error {
		resp, err := client.Downgrade(ctx, a.action, version)
		if err != nil {
			return err
		}
		r := (*pb.DowngradeResponse)(resp)
		return t.print(result{json: r, proto: r, simple: lines(a.done + r.GetVersion()), routine: true})
	})
}

func (a downgradeAction) version(t *tree, args []string) (string, error) {
	switch {
	case a.action == clientv3.DowngradeCancel:
		return "", t.tooMany(args, 0)
	case len(args) < 1:
		return "", badArgs("TARGET_VERSION not provided")
	case len(args) > 1:
		return "", badArgs("too many arguments")
	case args[0] == "":
		return "", reworded(badArgs("target version not provided"),
			"the version is empty: want the previous minor version of etcd, such as 3.6")
	}
	return args[0], nil
}
