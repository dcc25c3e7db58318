package repository

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// This file words what a good backup lacks, although another one has it: its oldest keys, or the files of the node. These are
// only warnings, so a search that fails ends with what it has found.

// VanishedWarnings returns a warning for each backup that stays because its oldest keys have vanished, unless a Loss names it.
// A cluster whose place another one has taken gets none, see LoadSuccessions.
func (c *Contents) VanishedWarnings(location string, now time.Time) (warnings []string) {
	for _, cluster := range Clusters(c.Backups) {
		if h := c.Timeline(cluster).Current(); !h.IsReplaced() {
			warnings = append(warnings, c.view(cluster).describeVanishings(h, store.WithSlash(location), now)...)
		}
	}
	return warnings
}

// warnOfVanishedKeys adds to the warning about the newest state. location ends with a slash.
func (o *Opened) warnOfVanishedKeys(ctx context.Context, location string) {
	v, now := o.view, time.Now()
	_ = v.Load(ctx, func() timeline.Need { return v.historyOf(o.backup).NeedForVanishings(now) })
	warnings := append([]string{o.Warning}, v.describeVanishings(v.historyOf(o.backup), location, now)...)
	o.Warning = strings.TrimSpace(strings.Join(warnings, "\n"))
}

func (v *View) describeVanishings(h *timeline.History, location string, now time.Time) (warnings []string) {
	wipes := h.Wipes()
	for _, vanished := range h.Vanishings(now) {
		if slices.ContainsFunc(wipes, func(e *timeline.Wipe) bool { return e.Last == vanished.Last }) {
			continue
		}
		id := ShortID(vanished.Last.Name)
		warnings = append(warnings, fmt.Sprintf("old keys have vanished after backup %s (%s), which stays until %s; if that was a mistake, restore it:%s",
			id, output.Time(vanished.Last.Created), vanished.Until.UTC().Format(time.DateOnly), hint.Command("etcdkit", "snapshot", "restore", location+id, "--dry-run")))
	}
	return warnings
}

// FilesWarnings returns a warning if the newest backups lack files. The view must have the latest backup.
func (v *View) FilesWarnings(ctx context.Context) []string {
	_ = v.Load(ctx, func() timeline.Need { return v.Timeline.NeedForFiles(false) })
	lacking := v.Timeline.Current().LackingFiles()
	if lacking == nil {
		return nil
	}
	return []string{describeLackingFiles(lacking) + "; check --node-files and --include in the job that saved it" + onHost(lacking)}
}

// FilesElsewhere names a backup that has files which this one lacks. It returns "" if there is none.
func (o *Opened) FilesElsewhere(ctx context.Context) string {
	if o.view == nil || o.view.Facts(o.backup).Files == timeline.AllFiles {
		return ""
	}
	v := o.view.listing.View(o.backup.ClusterID, o.view.all) // more backups must not change what the first view has selected
	_ = v.Load(ctx, func() timeline.Need { return v.Timeline.NeedForFiles(true) })
	if v.Facts(o.backup).BetterFiles() == nil {
		return ""
	}
	return describeLackingFiles(v.Facts(o.backup))
}

func describeLackingFiles(b *timeline.Backup) string {
	text := "backup " + ShortID(b.Name) + " has no files of the node"
	if b.Files == timeline.SomeFiles {
		text = "backup " + ShortID(b.Name) + " lacks some files of the node"
	}
	better := b.BetterFiles()
	if better == nil {
		return text
	}
	what := "them"
	if better.Files == timeline.SomeFiles {
		what = "some"
	}
	return fmt.Sprintf("%s, but backup %s (%s%s) has %s", text, ShortID(better.Name), output.Time(better.Created), onHost(better), what)
}

func onHost(b *timeline.Backup) string {
	if b.Host == "" {
		return ""
	}
	return " on " + output.Printable(b.Host)
}
