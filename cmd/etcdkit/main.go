// Command etcdkit backs up, checks, repairs and runs etcd clusters. Called as
// etcdctl or etcdutl, it replaces the program of that name. This package only starts
// the process: the commands are in package commands.
package main

import (
	"context"
	"os"

	"google.golang.org/grpc/grpclog"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/cli/start"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
)

func main() {
	env := cli.System()
	env.GRPCLog, env.GCPercent, env.LowerPriority = grpclog.SetLoggerV2, start.SetGCPercent, cli.LowerPriority
	os.Exit(commands.Main(context.Background(), settings.TakeArgs(), env))
}
