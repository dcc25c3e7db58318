package snapshot

import (
	"context"
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// adviseUnpruned says how much the backups of replaced clusters take, and how to delete them. It returns "" if there are none,
// or if they may have the only copy of lost data. Call LoadSuccessions first. flags are added to the commands.
func adviseUnpruned(ctx context.Context, found *repository.Contents, location string, flags ...string) string {
	u := found.Unpruned(ctx)
	if len(u.Clusters) == 0 || len(found.Losses(ctx)) > 0 {
		return ""
	}
	const most = 3
	var text strings.Builder
	fmt.Fprintf(&text, "no save prunes %s of %s (%s); to delete the oldest, if you no longer need them:",
		output.Count(u.Backups, "backup"), output.Count(len(u.Clusters), "replaced cluster"), output.Bytes(u.Bytes))
	for _, cluster := range u.Clusters[:min(len(u.Clusters), most)] {
		text.WriteString(hint.Command(append([]string{"etcdkit", "snapshot", "delete", store.WithSlash(location) + cluster + "/", "--all", "--force"}, flags...)...))
	}
	text.WriteString("\nor let the rules prune them later: run snapshot save once with this flag:" + hint.Command("--continues", strings.Join(u.Clusters, ",")))
	return text.String()
}
