package histories

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
)

// View is what kube history shows.
type View struct {
	Events []Event         `json:"events"` // oldest first
	source []objects.Event // of Events
	diff   bool
	All    bool `json:"-"` // repeated updates are not folded

	Encrypted   bool `json:"-"` // some revisions could not be decrypted
	hidden      int  // older entries that are not shown
	mayHideMore bool // see Omit
}

// Event is one revision of an object, as it is shown.
type Event struct {
	Action      string     `json:"action"`                // created, updated or deleted
	Revision    int64      `json:"revision"`              // 0 if it is unknown
	After       int64      `json:"after,omitempty"`       // an unknown revision is newer than this one
	Before      int64      `json:"before,omitempty"`      // an unknown revision is not newer than this one
	LogIndex    uint64     `json:"logIndex,omitempty"`    // of a request in the write-ahead log, which etcd may have refused
	Source      string     `json:"source,omitempty"`      // where it was found
	Manager     string     `json:"manager"`               // field manager, "" if it is unknown
	Operation   string     `json:"operation,omitempty"`   // Apply or Update
	Subresource string     `json:"subresource,omitempty"` // such as status
	Time        *time.Time `json:"time,omitempty"`
	Earliest    *time.Time `json:"earliest,omitempty"` // bounds the time of a deletion
	Latest      *time.Time `json:"latest,omitempty"`
	ValueBytes  int        `json:"valueBytes"`
	Fields      []string   `json:"fields"`         // paths of the changed fields
	Rewritten   bool       `json:"rewritten"`      // the content is the same as before
	Missing     int64      `json:"missing"`        // number of revisions before this one that are not stored
	MayMiss     bool       `json:"mayMiss"`        // further revisions may be missing before this one
	Diff        string     `json:"diff,omitempty"` // with --diff
	Problem     string     `json:"problem,omitempty"`

	Changes []objects.FieldChange `json:"changes,omitempty"` // the changed fields with their values
}

// ViewOf describes events; with diff, their changes are unified diffs.
func ViewOf(events []objects.Event, diff bool) *View {
	v := &View{source: events, diff: diff}
	for _, e := range events {
		h := Event{
			Action: string(e.Action), Revision: e.Revision, After: e.After, LogIndex: e.LogIndex, Source: e.Source,
			Time: TimeOrNil(e.Time), ValueBytes: e.Size, Fields: append([]string{}, e.Fields...), Before: e.Before,
			Rewritten: e.Rewritten, Missing: e.Missing, MayMiss: e.MayMiss, Changes: e.Changes,
		}
		if e.Action == objects.Deleted {
			h.Earliest, h.Latest = TimeOrNil(e.Earliest), TimeOrNil(e.Latest)
		}
		if !e.Logged.IsZero() { // as a moment, the time in the object would select the state before the change
			h.Time = new(changelog.RoundUp(e.Logged))
		}
		if e.Writer != nil {
			h.Manager, h.Operation, h.Subresource = e.Writer.Name, e.Writer.Operation, e.Writer.Subresource
		}
		if diff {
			h.Diff = e.Patch
		}
		if e.Err != nil {
			h.Problem = e.Err.Error()
			v.Encrypted = v.Encrypted || sources.IsEncrypted(e.Err)
		}
		v.Events = append(v.Events, h)
	}
	return v
}

// TimeOrNil returns nil for the zero time.
func TimeOrNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// UnreadError returns an error if sources or revisions could not be read.
func (v *View) UnreadError(unread int) error {
	revisions := 0
	for _, e := range v.Events {
		if e.Problem != "" {
			revisions++
		}
	}
	switch {
	case revisions > 0:
		return cli.CannotTell(fmt.Errorf("%s could not be decoded", output.Count(revisions, "revision")))
	case unread > 0:
		return cli.CannotTell(errors.New("revisions may be missing, because not everything could be read"))
	}
	return nil
}

// Result returns the history in all formats.
func (v *View) Result(wide bool) output.Result {
	runs := v.runs()
	r := output.Result{JSON: v, After: v.footnotes, Fitted: v.timeline, Table: func() ([]string, [][]string) {
		rows := make([][]string, len(runs))
		for i, e := range runs {
			rows[i] = []string{e.revision(), e.Action, e.TimeCell(output.TimeLayout), e.who(), e.repeated(e.Details(describeChanges(e.Changes, wide)...))}
		}
		return historyHeader("time"), rows
	}}
	if v.diff {
		r.Simple = v.diffs
	}
	return r
}

func historyHeader(timeTitle string) []string {
	return []string{"revision", "action", timeTitle, "manager", "changes"}
}

// briefTime returns the title and layout of the times on a terminal. A shared time zone moves to the title.
func (v *View) briefTime() (title, layout string) {
	var zones []string
	for _, e := range v.Events {
		if at := e.at(); at != nil {
			zones = append(zones, at.Local().Format("MST"))
		}
	}
	zones = slices.Compact(zones)
	if len(zones) != 1 {
		return "time", output.TimeLayout
	}
	return "time (" + zones[0] + ")", time.DateTime
}

// footnotes explains the times with a star, and says what the table omits.
func (v *View) footnotes(w io.Writer) {
	for _, e := range v.Events {
		if e.Time == nil && e.at() != nil {
			output.Remark(w, "* deleted "+e.when())
		}
	}
	v.older(w)
}

// diffs writes a unified diff for each event, after a line that says what it is.
func (v *View) diffs(w io.Writer) {
	for _, e := range v.Events {
		output.Heading(w, fmt.Sprintf("# revision %s, %s, %s, by %s: %s", e.RevisionCell(), e.Action, e.when(), e.who(), e.Details(e.Fields...)))
		output.Patch(w, e.Diff)
	}
	v.older(w)
}

// RevisionCell shows the revision of an event, or its bounds.
func (e *Event) RevisionCell() string {
	switch {
	case e.Revision > 0:
		return strconv.FormatInt(e.Revision, 10)
	case e.Before > 0:
		return fmt.Sprintf("%d to %d", e.After+1, e.Before)
	case e.After == 0:
		return "unknown"
	}
	return fmt.Sprintf("after %d", e.After)
}

func (e *Event) when() string {
	switch {
	case e.Time != nil:
		return output.Time(*e.Time)
	case e.Earliest != nil && e.Latest != nil:
		return "between " + output.Time(*e.Earliest) + " and " + output.Time(changelog.RoundUp(*e.Latest))
	case e.Earliest != nil:
		return "after " + output.Time(*e.Earliest)
	case e.Latest != nil:
		return "before " + output.Time(changelog.RoundUp(*e.Latest))
	}
	return "unknown"
}

func (e *Event) who() string {
	switch {
	case e.Action == string(objects.Deleted):
		return "see audit log"
	case e.Manager == "":
		return "unknown"
	case e.Subresource != "":
		return e.Manager + " (" + e.Subresource + ")"
	}
	return e.Manager
}

// at returns the time of an event, a bound of the time of a deletion, or nil.
func (e *Event) at() *time.Time { return cmp.Or(e.Time, e.Earliest, e.Latest) }

// TimeCell returns the time for a table. A bound has a star, which footnotes explains.
func (e *Event) TimeCell(layout string) string {
	switch {
	case e.at() == nil:
		return "unknown"
	case e.Time == nil:
		return e.at().Local().Format(layout) + "*"
	}
	return e.Time.Local().Format(layout)
}

// Details joins the changes and the remarks of an event.
func (e *Event) Details(changes ...string) string {
	parts := e.remarks()
	if len(changes) > 0 {
		parts = slices.Insert(parts, 0, strings.Join(changes, ", "))
	}
	return cmp.Or(strings.Join(parts, "; "), "-")
}

// remarks says what is unusual about an event, or missing before it.
func (e *Event) remarks() (parts []string) {
	if e.Rewritten {
		parts = append(parts, "written again with the same content")
	}
	if e.LogIndex > 0 {
		parts = append(parts, fmt.Sprintf("request %d in the write-ahead log, which etcd may have refused", e.LogIndex))
	}
	if e.Problem != "" {
		parts = append(parts, e.Problem)
	}
	if e.Missing > 0 {
		parts = append(parts, output.Count(int(e.Missing), "earlier revision")+" missing")
	}
	if e.MayMiss {
		parts = append(parts, "earlier revisions may be missing")
	}
	return parts
}
