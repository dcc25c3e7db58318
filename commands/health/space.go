package health

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/output"
)

// bindSpace defines the flags for the free disk space of members.
func bindSpace(f *pflag.FlagSet, diskFree, dataDirs *[]string) {
	f.StringSliceVar(diskFree, "disk-free", nil, "free disk space of a member on another host, as NAME=SIZE; may be repeated")
	f.StringSliceVar(dataDirs, "data-dir", nil, "data directory of a member on this host, as NAME=DIR, to measure its free disk space; may be repeated")
}

// freeSpace returns the free bytes of each member given by the flags.
func freeSpace(a *app.App, diskFree, dataDirs []string) (map[string]int64, error) {
	free := map[string]int64{}
	for _, pair := range diskFree {
		name, size, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, cli.Usagef("invalid --disk-free %q: want NAME=SIZE, such as m1=20GiB", pair)
		}
		n, err := flagvalue.ParseBytes(size)
		if err != nil {
			return nil, cli.Usagef("--disk-free %s: %w", name, err)
		}
		free[name] = n
	}
	for _, pair := range dataDirs {
		name, dir, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, cli.Usagef("invalid --data-dir %q: want NAME=DIR, such as m1=/var/lib/etcd", pair)
		}
		n, err := a.FreeForEtcd(dir)
		if errors.Is(err, freespace.ErrUnknown) {
			continue
		}
		if err != nil {
			return nil, cli.Usagef("--data-dir %s: %w", name, err)
		}
		free[name] = n
	}
	return free, nil
}

// addLocalSpace adds the free disk space of the member on this host, and returns its disk, or nil.
func addLocalSpace(ctx context.Context, a *app.App, access ask.Access, free map[string]int64) *app.OwnDisk {
	disk := a.OwnDisk(ctx, access)
	if disk != nil {
		free[output.ID(disk.MemberID)] = disk.Free
	}
	return disk
}
