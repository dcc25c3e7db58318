package screen

import (
	"context"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/objects"
)

const (
	// previewRows is the height of the pane with the changes of the selected object. It is also shown with fewer changes.
	previewRows, leastPreviewRows = 8 + borderRows, 4 + borderRows
	// previewPause is how long a row must stay selected before its object is read.
	previewPause = 150 * time.Millisecond
)

// previewOf returns the object whose changes fit below a list that leaves this many rows, or nil. It returns before for the same key.
func (v viewState) previewOf(selected item, before *objects.Rate, room int) *objects.Rate {
	switch o := selected.object; {
	case o == nil || v.Panel != Objects || v.typing || room < leastPreviewRows:
		return nil
	case before != nil && before.Object.Key == o.Object.Key:
		return before
	default:
		return o
	}
}

// besideList fills the rows below a list with the changes of the selected object, and with the members.
func (d Data) besideList(v viewState, s Screen, room int) (all []line) {
	members := d.memberLines(v, s)
	if room < len(members) || (v.preview != nil && room < len(members)+leastPreviewRows) {
		members = nil
	}
	if v.preview != nil {
		p, height := d.previewPane(v, pane{}.inner(s)), min(room-len(members), previewRows)
		p.rows = p.rows[:min(len(p.rows), height-borderRows)]
		all = p.lines(s, s.Columns, height)
	}
	return append(all, members...)
}

// previewPane returns the last changes of the selected object, without its values.
func (d Data) previewPane(v viewState, width int) pane {
	p := pane{title: titled("Selected", v.preview.Name)}
	switch o := d.Object; {
	case o == nil || o.Key != v.preview.Object.Key:
		if v.Paused {
			p.rows = []line{{{"Press space to end the pause and read it.", faint}}}
		}
	case o.Err != nil:
		p.rows = wrap(o.Err.Error(), warning, 0, width)
	default:
		p.rows = slices.Concat(o.factLines(width), o.changeLines(width))
	}
	return p
}

// memberLines returns the pane of the members without a selected row.
func (d Data) memberLines(v viewState, s Screen) []line {
	v = viewState{members: v.members}
	titles, rows := d.members(v, s)
	return d.memberPane(v, s, titles, rows).lines(s, s.Columns, 0)
}

// afterPause delays a feed, so that no row is read while the cursor passes it.
func afterPause(feed Feed) Feed {
	return func(ctx context.Context, send func(func(*Data))) error {
		if err := sleep.For(ctx, previewPause); err != nil {
			return err
		}
		return feed(ctx, send)
	}
}
