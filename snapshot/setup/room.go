package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
)

// CheckRoom warns if the backups that the rules keep will not fit beside a running etcd, at the size of the first one.
// Without a schedule, interval is 0, and it assumes hourly backups.
func (p *Plan) CheckRoom(ctx context.Context, name string, rules retention.Policy, first *repository.Manifest, interval time.Duration) {
	folder, isFolder := repository.FolderOf(p.store)
	if !isFolder {
		return
	}
	objects, _ := folder.List(ctx, first.ClusterID+"/") // without them, the warning comes a little too early
	var stored int64
	for _, o := range objects {
		stored += o.Size
	}
	interval = cmp.Or(interval, time.Hour)
	need := rules.Bytes(first.StoredBytes, interval)
	refusal, ok := errors.AsType[*freespace.ReserveError](freespace.Keep(freespace.ForBackup(ctx), folder.URL(), need-stored))
	if !ok {
		return
	}
	room := max(0, refusal.Spare()+stored)
	next := "keep the backups on another disk, or in a bucket"
	if limit := room - 2*first.StoredBytes; limit >= 2*first.StoredBytes && limit >= 1<<20 {
		next += fmt.Sprintf(", or limit them:%s", hint.Command("etcdkit", "config", "set-repository", name, "--max-size", fmt.Sprint(limit>>20, "MiB")))
	}
	where := " beside etcd"
	if refusal.IsForRoot {
		where = ""
	}
	p.remarks.Warn("the retention rules will not fit%s: with a backup of %s every %s, they keep about %s, but its disk has room for only %s. Saves will then fail; %s",
		where, output.Bytes(first.StoredBytes), output.Duration(interval), output.Bytes(need), output.Bytes(room), next)
}
