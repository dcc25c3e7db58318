package node

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/node"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// changesView says what a restore changes.
type changesView struct {
	Compared bool   `json:"compared"`
	Reason   string `json:"reason,omitempty"`   // why nothing was compared
	Revision int64  `json:"revision,omitempty"` // of the present data
	*objects.Effect
	Details string `json:"details,omitempty"` // the command that lists the differences
	// Earlier is the ID of the backup before the source. It is only set if nothing comes back.
	Earlier string `json:"earlier,omitempty"`

	isLive      bool
	earlierKeys string // compares the numbers of keys
}

// compare compares the source with the data that it replaces.
func (o *restoreOptions) compare(ctx context.Context, a *app.App, m *node.Machine, source node.Replacement) *changesView {
	if a.GCPercent != nil { // unlike the restore around it, a read of a running etcd makes much garbage
		const garbagePercent = 200
		a.GCPercent(garbagePercent)
		defer a.SaveMemory()
	}
	began := time.Now()
	c := m.Compare(ctx, source)
	v := &changesView{Compared: c.Effect != nil, Reason: c.Obstacle, Revision: c.Revision, Effect: c.Effect, isLive: c.IsLive}
	if !v.Compared {
		return v
	}
	v.Details = o.diffCommand(a, m, c, source.Prefix != "")
	if len(v.Back) == 0 {
		ctx, cancel := context.WithDeadline(ctx, began.Add(node.ComparisonLimit))
		defer cancel()
		if own, before := o.from.WithPrevious(ctx, a, o.pinned); before != nil {
			v.Earlier = repository.ShortID(before.Name)
			v.earlierKeys = fmt.Sprintf("%s keys without a lease; this one has %s", before.KeyCount(), own.KeyCount())
		}
	}
	return v
}

func (o *restoreOptions) diffCommand(a *app.App, m *node.Machine, c node.Comparison, isKubernetes bool) string {
	line := []string{"etcdkit", "db", "diff", o.pinned.Short(), m.DataDir}
	if c.HasObjects() || (isKubernetes && len(c.Back)+len(c.Lost)+len(c.Reverted) == 0) {
		line[1] = "kube"
	}
	if c.IsLive {
		line = append(line[:4], "live", "--consistency", "s")           // the other nodes may be stopped
		if a.Global.ContextInUse() != "" || a.Global.GivesEndpoints() { // those may lead to another cluster
			line = append(line, "--discover", m.Name)
		}
	}
	return hint.ShellLine(slices.Concat(line, o.access)...)
}

// write takes at most eight lines. v can be nil.
func (v *changesView) write(w io.Writer) {
	if v == nil {
		return
	}
	if !v.Compared {
		row(w, "compared", "nothing: "+v.Reason)
		return
	}
	with := "the data of this node"
	if v.isLive {
		with = "this node's etcd"
	}
	row(w, "compared", fmt.Sprintf("with %s, at revision %d", with, v.Revision))
	if len(v.Back)+len(v.Reverted) == 0 {
		row(w, "back", "nothing comes back or is reverted; is this the right source?")
	} else {
		row(w, "back", v.describe(v.Back, ""))
		row(w, "reverted", v.describe(v.Reverted, ""))
	}
	row(w, "lost", v.describe(v.Lost, ""))
	if len(v.Unknown) > 0 {
		row(w, "unknown", v.describe(v.Unknown, ": encrypted or unreadable, and written since"))
	}
	if v.Earlier != "" {
		row(w, "earlier", "backup "+v.Earlier+" has "+v.earlierKeys)
	}
	fmt.Fprintf(w, "%-*s%s\n", labelWidth, "details", output.Printable(v.Details)) // a command is never wrapped
}

// describe names the largest counts that fit into a line with a suffix.
func (v *changesView) describe(all objects.Counts, suffix string) string {
	const room = 80 - labelWidth
	if len(all) == 0 {
		return "nothing"
	}
	var parts []string
	for _, c := range all {
		parts = append(parts, v.name(c))
	}
	for shown := len(all); shown > 0; shown-- {
		text := strings.Join(parts[:shown], ", ")
		if shown < len(all) {
			text += fmt.Sprintf(", %d more", all[shown:].Total())
		}
		if len(text+suffix) < room {
			return text + suffix
		}
	}
	return output.Count(all.Total(), "key") + suffix
}

func (v *changesView) name(c objects.Count) string {
	name, _, _ := strings.Cut(c.Resource, ".")
	switch {
	case name == "" && v.HasObjects():
		return output.Count(c.Count, "other key")
	case name == "":
		return output.Count(c.Count, "key")
	case c.Count == 1:
		name = singular(name)
	}
	return fmt.Sprint(c.Count, " ", name)
}

// singular guesses from the plural alone, because a custom resource or an encrypted object shows nothing else.
func singular(plural string) string {
	for _, ending := range [][2]string{{"endpoints", "endpoints"}, {"ies", "y"}, {"sses", "ss"}, {"s", ""}} {
		if stem, found := strings.CutSuffix(plural, ending[0]); found {
			return stem + ending[1]
		}
	}
	return plural
}
