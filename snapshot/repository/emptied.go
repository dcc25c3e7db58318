package repository

import (
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// emptiedError is the Loss of most keys of a cluster.
type emptiedError struct {
	*timeline.Emptying
	hasLog      bool // the cluster of the last backup with the keys has a change log
	isEncrypted bool // the newest backup is
}

func (v *View) describeEmptying(found *timeline.Emptying) emptiedError {
	return emptiedError{
		Emptying:    found,
		hasLog:      found.Last != nil && len(v.listing.Logs[found.Last.Cluster]) > 0,
		isEncrypted: len(v.all) > 0 && v.all[len(v.all)-1].Encrypted(),
	}
}

func (e emptiedError) Error() string {
	return fmt.Sprintf("the cluster was emptied: most of the oldest keys have vanished after backup %s, and it has %s instead of %d",
		NameBeforeEmptying(e.Emptying), output.Count(int(e.KeysNow), "key"), e.KeysBefore)
}

func (emptiedError) Unwrap() error { return ErrLoss }

func (emptiedError) IsRollback() bool { return false }

func (e emptiedError) Before() *State {
	if e.Last == nil {
		return nil
	}
	return &State{Cluster: e.Last.Cluster, Name: e.Last.Name, Created: e.Last.Created, MayBeContinued: e.hasLog}
}

func (e emptiedError) affects(_ *View, b *Backup) bool {
	if e.Last == nil {
		return b.Name > e.After
	}
	return b.Order().After(e.Last.Order)
}

// NameBeforeEmptying names the backup after which the keys have vanished, for people.
func NameBeforeEmptying(e *timeline.Emptying) string {
	if e.IsInherited() {
		return ShortID(e.After) + " of its earlier ID " + e.Cluster
	}
	return ShortID(e.After)
}

// Advice says how to get the keys back, and how to accept their loss. location ends with a slash.
func (e emptiedError) Advice(location string) string {
	repo := location
	if parent, last := path.Split(strings.TrimSuffix(location, "/")); parent != "" && isHex(last, memberDigits) {
		repo = parent
	}
	target := repo
	if strings.HasPrefix(repo, "@") {
		target = strings.TrimSuffix(repo, "/")
	}
	accept := "if you deleted the keys on purpose, run this on a machine that saves the cluster:" +
		hint.Command("etcdkit", "snapshot", "save", target, "--supersede", ShortID(e.After))
	if e.isEncrypted && !strings.HasPrefix(repo, "@") { // that command would lack the key
		accept = "if you deleted the keys on purpose, add this flag to one snapshot save:\n" + hint.Indent + "--supersede " + ShortID(e.After)
	}
	accept += "\nif the cluster is only a queue, save it once with --queue to disable this alert"
	if e.Last == nil {
		return "the repository has no good backup that is known to have these keys; look for another copy\n" + accept
	}
	if repo != location || e.IsInherited() {
		repo += e.Last.Cluster + "/"
	}
	if e.hasLog {
		accept = AdviseBeforeDeletion(repo) + "\n" + accept
	}
	return fmt.Sprintf("backup %s (%s) stays until the keys are back; if that was a mistake, restore it:%s\n%s", ShortID(e.Last.Name), output.Time(e.Last.Created),
		hint.Command("etcdkit", "snapshot", "restore", repo+ShortID(e.Last.Name), "--dry-run"), accept)
}

// AdviseBeforeDeletion says how to restore the state just before a deletion from the change log at a location.
func AdviseBeforeDeletion(location string) string {
	return "to keep the archived writes up to a deletion, find it in the change log; this prints the command that restores the state before it:" +
		hint.Command("etcdkit", "db", "history", location, "", "--prefix", "--deleted")
}

// NeedsSuccession reports whether LoadSuccession can change the answer to whether a cluster that is in use was emptied.
func (v *View) NeedsSuccession() bool {
	h := v.Timeline.Current()
	latest := v.Backup(h.Latest(false))
	return latest != nil && h.NeedsSuccession(latest.Continues)
}

// LoadEmptying reads what decides whether the history of a backup of the view is emptied. endpoints are as for LoadSuccession.
func (v *View) LoadEmptying(ctx context.Context, b *Backup, endpoints ...string) error {
	err := v.Load(ctx, func() timeline.Need { return v.historyOf(b).NeedForEmptying() })
	if err != nil || !v.NeedsSuccession() {
		return err
	}
	return v.LoadSuccession(ctx, endpoints...)
}

// checkEmptied returns an emptiedError if the history of a backup of the view is emptied.
func (v *View) checkEmptied(ctx context.Context, b *Backup) error {
	if err := v.LoadEmptying(ctx, b); err != nil {
		return err
	}
	if found := v.historyOf(b).Emptying(); found != nil {
		return v.describeEmptying(found)
	}
	return nil
}
