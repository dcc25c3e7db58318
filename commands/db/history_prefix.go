package db

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/histories"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
)

// runPrefixHistory shows the revisions in a log that changed keys with a prefix.
func runPrefixHistory(ctx context.Context, r *histories.Reader, source string, filter changelog.Filter) error {
	if len(filter.Prefix) == 0 { // each run of the archiver writes and deletes its lock
		filter.Except = []byte(watch.LockKey)
	}
	all, total, err := r.ReadTransactions(ctx, source, filter)
	if err != nil {
		return err
	}
	if total == 0 {
		return r.OrIncomplete(fmt.Errorf("the change log in %s contains no matching changes of keys with the prefix %q", source, filter.Prefix))
	}
	if filter.Limit > 0 {
		all = all[max(len(all)-filter.Limit, 0):]
	}
	if r.Stopped() {
		r.App.Note("showing the newest %s; the older part of the change log was not read; --limit 0 shows all", output.Count(len(all), "revision"))
	} else if total > len(all) {
		r.App.Note("showing the newest %d of %d revisions; --limit 0 shows all", len(all), total)
	}
	if err := r.App.Print(transactionsResult(all)); err != nil {
		return err
	}
	for _, revision := range notableDeletions(all) {
		noteBeforeDeletion(r.App, r.Source.Ref, revision)
	}
	return r.OrIncomplete(nil)
}

// notableDeletions returns the revision that has deleted most keys, and the last one that has deleted any, if that is another one.
func notableDeletions(all []changelog.Transaction) []int64 {
	var largest, last changelog.Transaction
	for _, t := range all {
		if t.Deleted > 0 {
			last = t
		}
		if t.Deleted >= largest.Deleted {
			largest = t
		}
	}
	if last.Deleted == 0 {
		return nil
	}
	return slices.Compact([]int64{largest.Revision, last.Revision})
}

// noteBeforeDeletion explains how to restore the keys that a revision in the log of a repository has deleted.
func noteBeforeDeletion(a *app.App, repo sources.Ref, revision int64) {
	at := func(revision int64) string { return repo.AtRevision(revision).String() }
	a.Note("to list what revision %d deleted, or to restore the state before it:%s%s", revision,
		hint.Command("etcdkit", "db", "diff", at(revision-1), at(revision)),
		hint.Command("etcdkit", "snapshot", "restore", at(revision-1), "--data-dir", "restored"))
}

func transactionsResult(all []changelog.Transaction) output.Result {
	rows := make([][]string, len(all))
	for i := range all {
		t := &all[i]
		t.FirstKey = output.Printable(kube.ShownKey([]byte(t.FirstKey)))
		rows[i] = []string{fmt.Sprint(t.Revision), between(t.Earliest, t.Latest), fmt.Sprint(t.Written), fmt.Sprint(t.Deleted), t.FirstKey}
	}
	return output.Result{
		JSON: struct {
			Revisions []changelog.Transaction `json:"revisions"`
		}{all},
		Table: func() ([]string, [][]string) {
			return []string{"revision", "time", "written", "deleted", "first key"}, rows
		},
	}
}
