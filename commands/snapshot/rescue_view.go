package snapshot

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/commands/shared/restorecmd"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// rescueView is the result of a rescue.
type rescueView struct {
	Result        rescue.Result         `json:"result"`
	Revision      int64                 `json:"revision"` // of the recovered state
	Keys          int                   `json:"keys"`
	File          string                `json:"file"` // the snapshot; "" if nothing was written
	From          string                `json:"from"` // the state to which the WAL was applied
	Voters        []rescuedVoter        `json:"voters"`
	Damage        []rescueFinding       `json:"damage"`
	Unused        []rescueFinding       `json:"unused"`  // sources that do not belong to the first one
	Reasons       []string              `json:"reasons"` // why the result is not complete
	LostRevisions []rescueRange         `json:"lostRevisions"`
	LostEntries   []rescueRange         `json:"lostEntries"` // entries of the WAL that are not in the result and cannot be read
	Losses        []rescueLoss          `json:"losses"`      // as far as they can be named
	Summary       []rescueGroup         `json:"summary"`     // of the losses, the most urgent first
	Plan          []restorecmd.PlanStep `json:"plan"`        // the restore of each voter, if the snapshot was written

	report     rescue.Report
	replace    string // the advice for a member of a larger cluster
	preserve   string // the advice to stop etcd, "" for a file
	guessedDir string // of the restore commands, if nothing shows that it is the one of etcd
	script     func(io.Writer)
	again      []string // the command line
	isReport   bool     // --to is not set
}

type rescuedVoter struct {
	ID       string   `json:"id"`
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
	Read     bool     `json:"read"` // its WAL was read to its end
}

type rescueFinding struct {
	Path string `json:"path"`
	What string `json:"what"`
}

type rescueRange struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"` // 0 if the end is unknown
}

type rescueLoss struct {
	Kind      rescue.Kind `json:"kind"` // write-lost, deletion-lost, or doubtful: missing, outdated or back from deletion
	Key       string      `json:"key"`
	RangeEnd  string      `json:"rangeEnd,omitempty"` // of a deleted range
	Resource  string      `json:"resource,omitempty"` // of an object of Kubernetes
	Namespace string      `json:"namespace,omitempty"`
	Name      string      `json:"name,omitempty"`
	// The doubtful key is in the result, but a compaction may have removed its deletion.
	MayBeDeleted bool `json:"mayBeDeleted,omitempty"`
}

func rescueViewOf(a *app.App, r rescue.Report, first string) rescueView {
	v := rescueView{
		Result: r.Result, Revision: r.Revision, Keys: r.Keys, From: r.From, Reasons: append([]string{}, r.Reasons...), report: r,
		Damage: findingsOf(r.Damage), Unused: findingsOf(r.Unused), LostRevisions: rangesOf(r.LostRevisions), LostEntries: rangesOf(r.LostEntries),
		Voters: []rescuedVoter{}, Losses: []rescueLoss{}, Plan: []restorecmd.PlanStep{},
	}
	if datadir.Is(first) {
		v.preserve = ondisk.Preserve(first, a.Global.NodeAt(first).Advice.Stop)
	}
	v.replace = ondisk.PreferReplace(a.Global.Node())
	for _, m := range r.Members {
		isRead := !slices.ContainsFunc(r.Unseen, func(other mvccdb.Member) bool { return other.ID == m.ID })
		if !m.Learner {
			v.Voters = append(v.Voters, rescuedVoter{output.ID(m.ID), m.Name, append([]string{}, m.PeerURLs...), isRead})
		}
	}
	slices.SortStableFunc(v.Voters, func(a, b rescuedVoter) int { return strings.Compare(a.Name, b.Name) })
	for _, l := range r.Losses {
		loss := rescueLoss{Kind: l.Kind, Key: shownKey(l.Key), RangeEnd: shownKey(l.End), MayBeDeleted: l.MayBeDeleted}
		if key, ok := kube.Locate(r.Kubernetes, []byte(l.Key)); ok && l.End == "" {
			loss.Resource, loss.Namespace, loss.Name = key.GroupResource(), key.Namespace, key.ShownName()
		}
		v.Losses = append(v.Losses, loss)
	}
	v.Summary = groupLosses(v.Losses)
	return v
}

func shownKey(key string) string {
	key = kube.ShownKey([]byte(key))
	if !utf8.ValidString(key) {
		return strconv.Quote(key)
	}
	return key
}

func findingsOf(all []rescue.Finding) []rescueFinding {
	view := []rescueFinding{}
	for _, f := range all {
		view = append(view, rescueFinding(f))
	}
	return view
}

func rangesOf(all []rescue.Range) []rescueRange {
	view := []rescueRange{}
	for _, r := range all {
		view = append(view, rescueRange(r))
	}
	return view
}

func (v rescueView) simple(w io.Writer) {
	if len(v.Voters) > 1 {
		output.Advice(w, "", fmt.Sprintf("this cluster has %d voters; ", len(v.Voters))+v.replace)
		fmt.Fprintln(w)
	}
	v.facts(w)
	v.showLosses(w)
	switch {
	case v.script != nil:
		fmt.Fprintln(w)
		v.script(w)
	case v.isReport && v.Result != rescue.Nothing:
		fmt.Fprintln(w)
		if v.preserve != "" && len(v.Damage) > 0 {
			output.Advice(w, "", v.preserve)
		}
		output.Advice(w, "", v.howToWrite("rescued.db"))
	}
}

func (v rescueView) facts(w io.Writer) {
	const mostFindings = 12
	row := func(name, text string) {
		output.Lead(w, 10, output.Strong, name, strings.Repeat(" ", 10-len(name))+output.Printable(text))
	}
	size := fmt.Sprintf("revision %d, %s", v.Revision, output.Count(v.Keys, "key"))
	switch v.Result {
	case rescue.Complete:
		output.Lead(w, 2, output.Good, "COMPLETE", ": the state after the last entry of the WAL: "+size)
	case rescue.Earlier:
		output.Lead(w, 2, output.Strong, "EARLIER", ": the true state at "+size+"; later writes may be lost")
	case rescue.Partial:
		output.Lead(w, 2, output.Strong, "PARTIAL", ": what is left at "+size)
	default:
		output.Lead(w, 2, output.Strong, "NOTHING", " can be recovered")
	}
	for _, f := range v.Damage[:min(len(v.Damage), mostFindings)] {
		row("damage", f.Path+": "+f.What)
	}
	switch more := len(v.Damage) - mostFindings; {
	case more > 0:
		row("damage", output.Count(more, "more fault")+"; -o json lists them")
	case len(v.Damage) == 0:
		row("damage", "none found")
	}
	for _, f := range v.Unused {
		row("not used", f.Path+": "+f.What)
	}
	if applied := v.report.Applied; applied.Last > 0 {
		row("from", fmt.Sprintf("%s, and %s of the WAL", v.From, output.Count(int(applied.Last-applied.First+1), "entry")))
	} else if v.From != "" {
		row("from", v.From)
	}
	for _, reason := range v.Reasons {
		row("note", reason)
	}
	if len(v.LostRevisions) > 0 {
		row("lost", "revisions "+damage.Ranges(v.report.LostRevisions))
	}
	if len(v.LostEntries) > 0 {
		row("lost", "WAL entries "+damage.Ranges(v.report.LostEntries))
	}
	if v.File != "" {
		row("written", v.File)
	}
	if v.guessedDir != "" {
		row("note", "the commands below restore into "+v.guessedDir+"; if etcd uses another directory, change their --data-dir")
	}
}

// howToWrite returns the command that writes this result to a file.
func (v rescueView) howToWrite(file string) string {
	args := slices.DeleteFunc(slices.Clone(v.again), func(arg string) bool { return strings.HasPrefix(arg, "--to=") || strings.HasPrefix(arg, "--accept=") })
	args = append(args, "--to", file)
	if v.Result == rescue.Complete {
		return "to write the snapshot, run:" + hint.Command(args...)
	}
	text := "add the directories of other members or a backup, if there are any; to accept the losses, run:" + hint.Command(append(args, "--accept", string(v.Result))...)
	if v.report.HasNewer {
		text += "\nor, for a partial result with the later writes that can be read:" + hint.Command(append(args, "--newest", "--accept", string(rescue.Partial))...)
	}
	return text
}
