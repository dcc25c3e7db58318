package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// runPrefixHistory shows the revisions in a log that changed keys with a prefix.
func runPrefixHistory(ctx context.Context, r *historyReader, source string, filter archive.Filter) error {
	if len(filter.Prefix) == 0 { // each run of the archiver writes and deletes its lock
		filter.Except = []byte(archiver.LockKey)
	}
	all, total, err := r.readTransactions(ctx, source, filter)
	if err != nil {
		return err
	}
	if total == 0 {
		return r.orIncomplete(fmt.Errorf("the log in %s contains no matching changes of keys with the prefix %q", source, filter.Prefix))
	}
	if filter.Limit > 0 && total > filter.Limit {
		all = all[len(all)-filter.Limit:]
		r.app.Note("showing the newest %d of %d revisions; --limit 0 shows all", len(all), total)
	}
	if err := r.app.Print(transactionsResult(all)); err != nil {
		return err
	}
	for _, t := range slices.Backward(all) {
		if t.Deleted > 0 {
			noteBeforeDeletion(r.app, source, t.Revision)
			break
		}
	}
	return r.orIncomplete(nil)
}

// readTransactions reads the logs of a repository. A log that cannot be read is reported and counted.
func (r *historyReader) readTransactions(ctx context.Context, source string, filter archive.Filter) (all []archive.Transaction, total int, err error) {
	if source, err = r.qualify(r.app, source); err != nil {
		return nil, 0, unreachable(err)
	}
	if source, err = r.expandID(ctx, r.app, source); err != nil {
		return nil, 0, unreachable(err)
	}
	place := repository.ParsePlace(source)
	if kind, err := r.kind(source); place.Name != "" || liveOr(source) == "" || strings.Contains(source, "/@") || err == nil && kind != backupSource {
		return nil, 0, cli.Usagef("--prefix requires a whole repository as SOURCE, because it reads the log of changes")
	}
	identities, err := r.identities(r.app)
	if err != nil {
		return nil, 0, err
	}
	repo, err := r.existing(ctx, r.app, place.Repository)
	if err != nil {
		return nil, 0, unreachable(err)
	}
	found, err := r.readSelected(ctx, r.app, repo, place.Cluster)
	if err != nil {
		return nil, 0, unreachable(err)
	}
	if err := repository.OneCluster(found.Backups); err != nil {
		return nil, 0, cli.Usage(repository.AdviseCluster(err, source))
	}
	if len(found.Windows) == 0 {
		return nil, 0, cli.CannotTell(hint.With(repository.ErrNoLog, "compare two backups instead:%s", hint.Command("etcdkit", "db", "diff", place.Repository+"ID", place.Repository+"latest")))
	}
	for _, w := range r.windowsOf(found) {
		for _, gap := range gapsOf(w) {
			r.app.Warn("%s", gap)
		}
		log := &archive.Log{Repository: repo, ClusterID: w.ClusterID, Lineage: w.Lineage, Identities: identities}
		some, n, err := log.Transactions(ctx, w, filter)
		if err != nil && ctx.Err() == nil {
			r.app.Warn("changes may be missing: %v", err)
			r.unread++
		}
		all, total = append(all, some...), total+n
	}
	return all, total, context.Cause(ctx)
}

// orIncomplete returns err, unless some data was unreadable and may contain the missing item.
func (r *historyReader) orIncomplete(err error) error {
	if r.unread > 0 {
		return cli.CannotTell(errors.New("revisions may be missing, because not everything could be read"))
	}
	return err
}

// noteBeforeDeletion explains how to restore the keys that a revision in the log of a repository has deleted.
func noteBeforeDeletion(a *app.App, repo string, revision int64) {
	at := func(revision int64) string { return fmt.Sprintf("%s/@%d", strings.TrimSuffix(repo, "/"), revision) }
	a.Note("to list what revision %d deleted, or to restore the state before it:%s%s", revision,
		hint.Command("etcdkit", "db", "diff", at(revision-1), at(revision)),
		hint.Command("etcdkit", "snapshot", "restore", at(revision-1), "--data-dir", "restored"))
}

func transactionsResult(all []archive.Transaction) output.Result {
	rows := make([][]string, len(all))
	for i := range all {
		t := &all[i]
		t.FirstKey = output.Printable(kube.ShownKey([]byte(t.FirstKey)))
		rows[i] = []string{fmt.Sprint(t.Revision), between(t.Earliest, t.Latest), fmt.Sprint(t.Written), fmt.Sprint(t.Deleted), t.FirstKey}
	}
	return output.Result{
		JSON: struct {
			Revisions []archive.Transaction `json:"revisions"`
		}{all},
		Table: func() ([]string, [][]string) {
			return []string{"revision", "time", "written", "deleted", "first key"}, rows
		},
	}
}
