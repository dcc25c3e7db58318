package commands_test

import (
	"context"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/embedded"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/internal/testing/faultproxy"
)

// A load balancer could send another connection to another member.
func TestAMemberIsDefragmentedOverTheConnectionThatHasIdentifiedIt(t *testing.T) {
	t.Parallel()
	proxy := faultproxy.NewTCP(t, strings.TrimPrefix(etcdtest.Start(t, embedded.Options{}).Endpoints()[0], "http://"))
	a := app.New("etcdkit", cli.Native, &cli.Env{Out: &strings.Builder{}, Err: &strings.Builder{}})
	root := &cobra.Command{Use: "etcdkit", PersistentPreRunE: a.Prepare, RunE: a.Run(func(ctx context.Context, _ []string) error {
		tools, _, err := a.Tools(ctx, nil)
		if err != nil {
			return err
		}
		member, err := tools.Operate(ctx, proxy.Addr())
		if err != nil {
			return err
		}
		defer member.Close()
		if _, err := member.Status(ctx, proxy.Addr()); err != nil {
			return err
		}
		before := proxy.Accepted()
		if _, err = member.Defragment(ctx, proxy.Addr()); proxy.Accepted() != before {
			t.Error("Defragment has opened another connection")
		}
		return err
	})}
	a.Global.Bind(root.PersistentFlags(), a.Dialect)
	root.SetArgs([]string{"--endpoints", proxy.Addr()})
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Error(err)
	}
}
