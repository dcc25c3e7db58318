package node

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/node"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// nodeView is the result of a node command.
type nodeView struct {
	Command    node.Procedure `json:"command"`
	DryRun     bool           `json:"dryRun"`
	Name       string         `json:"name"` // of the member; "" on a node with only an API server
	PeerURLs   []string       `json:"peerURLs"`
	DataDir    string         `json:"dataDir"`
	ClusterID  string         `json:"clusterID"` // of the cluster that is made or joined, else ""
	Revision   int64          `json:"revision"`  // of the restored data after the bump, else 0
	Source     *sourceView    `json:"source"`    // nil if the command restores nothing
	Steps      []stepView     `json:"steps"`
	Warnings   []string       `json:"warnings"`
	Notes      []string       `json:"notes"`      // what the plan relies on or causes, also if all is as it should be
	Kept       []node.Kept    `json:"kept"`       // where the old data and the old settings are
	WayBack    []string       `json:"wayBack"`    // commands that put them back, between node stop and node start; only if no client has used the new data
	RestoreOld string         `json:"restoreOld"` // command that makes a new cluster from the old data, else ""
	Next       []nextView     `json:"next"`
	Seconds    float64        `json:"seconds"` // that the steps of this run took

	next, besides   hint.Steps
	undo            string
	followsPlan     bool // the operator has just read the facts
	oldData         []node.Kept
	kubernetesWorks bool
}

type sourceView struct {
	Name     string    `json:"name"`
	Checked  bool      `json:"checked"`       // this run has read all of it before the first step
	Revision int64     `json:"revision"`      // 0 if unknown
	Keys     int       `json:"keys"`          // 0 unless it was checked
	Time     time.Time `json:"time,omitzero"` // of its data
	// Changes compares it with the data of this node. It is missing if no plan was shown, and if the source is that data.
	Changes *changesView `json:"changes,omitempty"`

	revisionChange string
}

type stepView struct {
	Action distro.Action `json:"action"`
	Text   string        `json:"text"`
	Done   bool          `json:"done"`
}

type nextView struct {
	Text    string `json:"text"` // also says on which node
	Command string `json:"command"`

	Or    bool           `json:"or,omitempty"` // this field and the following ones are as in the steps of health
	If    hint.Condition `json:"if,omitempty"`
	Where hint.Place     `json:"where,omitzero"`
	Chore hint.Chore     `json:"chore,omitempty"`
}

func viewOf(m *node.Machine, p *node.Plan, source *sourceView, dryRun bool) nodeView {
	job := p.Job
	v := nodeView{
		Command: job.Procedure, DryRun: dryRun, Name: m.MemberName, PeerURLs: append([]string{}, m.PeerURLs...), DataDir: m.DataDir,
		Revision: job.Revision, Source: source, Warnings: append([]string{}, p.Warnings...), Notes: append([]string{}, p.Notes...), undo: p.Undo,
		Kept: append(append([]node.Kept{}, job.OldData...), job.OldSettings...), WayBack: append([]string{}, job.WayBack()...),
		RestoreOld: m.RestoreOld(job), oldData: job.OldData, kubernetesWorks: p.KubernetesWorks,
	}
	if job.ClusterID != 0 {
		v.ClusterID = output.ID(job.ClusterID)
	}
	for _, step := range p.Steps {
		v.Steps = append(v.Steps, stepView{step.Action, step.Why, job.IsDone(step.Action)})
	}
	v.next, v.besides = p.NextStep()
	all := p.Next
	if p.Undo != "" {
		all = all.Or(hint.Step{Where: hint.On(hint.ThisNode), Why: "start it again", Command: p.Undo})
	}
	for _, step := range all {
		v.Next = append(v.Next, nextView{step.Text(), step.Command, step.Or, step.If, step.Where, step.Chore})
	}
	return v
}

func (v nodeView) result() output.Result {
	simple := v.outcome
	if v.DryRun {
		simple = v.plan
	}
	return output.Result{JSON: v, Simple: simple}
}

func (v nodeView) subject() string { return cmp.Or(v.Name, "this node") }

func screenOfErrors(a *app.App) io.Writer { return output.Screen(a.Err, a.ErrWidth) }

const labelWidth = 10

func row(w io.Writer, label, text string) {
	if text != "" {
		output.Lead(w, labelWidth, output.Strong, label, strings.Repeat(" ", labelWidth-len(label))+output.Printable(text))
	}
}

func (v nodeView) facts(w io.Writer) {
	row(w, "peer URL", strings.Join(v.PeerURLs, ","))
	row(w, "data", v.DataDir)
	row(w, "cluster", v.ClusterID)
	s := v.Source
	if s == nil {
		return
	}
	if output.IsScreen(w) {
		row(w, "source", repository.Label(s.Name))
	} else {
		row(w, "source", s.Name)
	}
	if !s.Time.IsZero() {
		row(w, "data from", output.Time(s.Time))
	}
	if s.Checked {
		row(w, "checked", fmt.Sprintf("it can be restored: revision %d, %s", s.Revision, output.Count(s.Keys, "key")))
	}
}

func (v nodeView) plan(w io.Writer) {
	output.Lead(w, 2, output.Strong, "Plan", fmt.Sprintf(": %s %s", v.Command, v.subject()))
	if v.Command != node.Stop {
		v.facts(w)
	}
	if v.Source != nil {
		v.Source.Changes.write(w)
		row(w, "revision", v.Source.revisionChange)
	}
	for _, note := range v.Notes {
		row(w, "note", note)
	}
	for i, step := range v.Steps {
		if step.Done {
			step.Text += " (done)"
		}
		output.Lead(w, 4, output.Strong, fmt.Sprintf("%2d. ", i+1), step.Text)
	}
}

func (v nodeView) outcome(w io.Writer) {
	output.Lead(w, 2, output.Good, "Done", fmt.Sprintf(": %s of %s%s", v.Command, v.subject(), output.Took(v.Seconds)))
	switch {
	case v.followsPlan && v.Source != nil: // the ID is new
		row(w, "cluster", v.ClusterID)
	case !v.followsPlan && v.ClusterID != "":
		v.facts(w)
		if v.Revision > 0 {
			row(w, "revision", fmt.Sprint(v.Revision))
		}
	}
	if v.kubernetesWorks {
		row(w, "API", "the API server is ready, and reads Secrets")
	}
	if v.Command == node.Stop && len(v.WayBack) > 0 {
		output.Advice(w, "", v.wayBack())
	} else {
		v.writeUndo(w)
	}
	if len(v.besides) > 0 {
		output.Advice(w, "Also: ", v.besides.String())
	}
	fmt.Fprintln(w)
	output.Advice(w, "Next: ", v.next.String())
}

// writeUndo says how to undo the command, and what to delete later. These lines begin with words, so that they do
// nothing if they are pasted in place of the next step.
func (v nodeView) writeUndo(w io.Writer) {
	switch undo := cmp.Or(v.undo, v.RestoreOld); {
	case undo == "":
	case v.Command == node.Rejoin:
		fmt.Fprintln(w, "To undo, you must restore the whole cluster from the old data of this node.")
	default:
		fmt.Fprintln(w, "To undo:", output.Printable(undo))
	}
	remove := []string{"rm", "-r"}
	for _, kept := range v.oldData {
		remove = append(remove, kept.At)
	}
	if len(v.oldData) > 0 && v.Command != node.Stop {
		fmt.Fprintln(w, "Later, if nothing is missing:", output.Printable(hint.ShellLine(remove...)))
	}
}

// wayBack returns the way back from a job that a stop has given up. Its old data may be the only data.
func (v nodeView) wayBack() string {
	const line = "\n" + hint.Indent
	putBack := "What this node had before is kept. To return to it, stop all nodes, and run this before you start them:" + line + strings.Join(v.WayBack, line)
	if v.RestoreOld == "" {
		return putBack
	}
	return putBack + "\nIf clients have used the new data, they would then miss changes. In that case, run this instead:" + line + v.RestoreOld
}
