package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/continuation"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// claim stores --continues in the cluster, where this save and all later ones find it.
func (f *saveFlags) claim(ctx context.Context, a *app.App, repo store.Store) error {
	if len(f.continues) == 0 {
		return nil
	}
	id, err := a.AskClusterID(ctx)
	if err != nil {
		return err
	}
	if slices.Contains(f.continues, output.ID(id)) {
		return cli.Usage(hint.With(fmt.Errorf("--continues %s names the running cluster", output.ID(id)), "name the old one; snapshot list shows the clusters"))
	}
	l, err := repository.ReadListing(ctx, repo, "")
	var stored timeline.Succession
	if err == nil {
		stored, err = l.Succession(ctx)
	}
	if err != nil && !errors.Is(err, store.ErrDenied) { // the credentials may only permit writing
		return err
	}
	client, err := a.Client(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := a.Timeout(ctx)
	defer cancel()
	claims, err := continuation.Read(ctx, client, id)
	if err != nil {
		return err
	}
	var added []timeline.Claim
	for _, old := range f.continues {
		switch i := slices.IndexFunc(claims, func(c timeline.Claim) bool { return c.ClusterID == old }); {
		case i < 0 && l != nil && !slices.Contains(l.Clusters(), old):
			return cli.Usage(hint.With(fmt.Errorf("--continues %s: %s has no backups of this cluster", old, f.Target),
				"look up the ID:%s", hint.Command("etcdkit", "snapshot", "list", f.Target)))
		case i >= 0 && !stored.IsVoid(claims[i]):
		case i >= 0 && !a.Global.Yes: // a flag that stays in a job must not take the repository from a running cluster again and again
			a.Warn("--continues %s has no effect, because that cluster has stored something since it was replaced; stop all its members, then add --yes", old)
		default:
			added = append(added, timeline.Claim{ClusterID: old, Since: a.Now()})
		}
	}
	if len(added) == 0 {
		return nil
	}
	if a.ReadOnly() {
		a.Warn("--continues was ignored, because it writes a key and %s is set", settings.ReadOnlyVariable)
		return nil
	}
	if err := continuation.Write(ctx, client, id, append(claims, added...)); err != nil {
		return hint.With(err, "--continues needs a cluster that accepts writes; to take a backup now, omit it")
	}
	a.Note("recorded this cluster as the successor of %s; later saves do not need --continues", strings.Join(f.continues, ", "))
	return nil
}
