package repository

import (
	"context"
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/timeline"
)

// emptiedError says that a cluster has lost most of its keys within one history. Like a SetbackError, it has Advice.
type emptiedError struct{ *timeline.Emptying }

func (e emptiedError) Error() string {
	return fmt.Sprintf("the cluster was emptied: the oldest keys have all vanished after backup %s, and it has %s instead of %d",
		ShortID(e.After), output.Count(int(e.KeysNow), "key"), e.KeysBefore)
}

// Advice says how to get the keys back, and how to accept their loss. location ends with a slash.
func (e emptiedError) Advice(location string) string {
	target := location
	if strings.HasPrefix(location, "@") {
		target = strings.TrimSuffix(location, "/")
	}
	accept := "if you deleted the keys on purpose, run this on a machine that saves the cluster:" +
		hint.Command("etcdkit", "snapshot", "save", target, "--supersede", ShortID(e.After))
	if e.Last == nil {
		return "the repository has no good backup that is known to have these keys; look for another copy\n" + accept
	}
	return fmt.Sprintf("backup %s (%s) stays until the keys are back; if that was a mistake, restore it:%s\n%s", ShortID(e.Last.Name), output.Time(e.Last.Created),
		hint.Command("etcdkit", "snapshot", "restore", location+ShortID(e.Last.Name), "--plan"), accept)
}

// checkEmptied returns an emptiedError if the history of a backup of the view is emptied.
func (v *View) checkEmptied(ctx context.Context, b *Backup) error {
	if err := v.Load(ctx, func() timeline.Need { return v.historyOf(b).NeedForEmptying() }); err != nil {
		return err
	}
	if found := v.historyOf(b).Emptying(); found != nil {
		return emptiedError{found}
	}
	return nil
}
