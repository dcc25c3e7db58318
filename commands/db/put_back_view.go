package db

import (
	"fmt"
	"io"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/mirror"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// putBackView is the result of db put-back.
type putBackView struct {
	Context   string   `json:"context"`   // of the cluster that gets the keys, if it has one
	Endpoints []string `json:"endpoints"` // of that cluster

	DryRun    bool     `json:"dryRun"`    // nothing was written; the numbers are those of the plan
	Created   int      `json:"created"`   // keys that did not exist
	Replaced  int      `json:"replaced"`  // keys that had another value
	Same      int      `json:"same"`      // keys that already have the value
	Different int      `json:"different"` // keys that keep another value, without --overwrite
	LeaseGone []string `json:"leaseGone"` // keys that were skipped, because their lease is gone
	Changed   []string `json:"changed"`   // keys that were skipped, because somebody wrote them meanwhile
	SavedTo   string   `json:"savedTo"`   // the file with the replaced keys

	WouldCreate  []string `json:"wouldCreate"`  // names of the keys; only with --dry-run
	WouldReplace []string `json:"wouldReplace"` // names of the keys; only with --dry-run

	undo string // the command that puts the replaced keys back
}

func putBackResult(a *app.App, p *mirror.PutBack, dryRun bool, saved string) output.Result {
	var create, replace []string
	if dryRun {
		create, replace = p.Planned()
	}
	undo := []string{"etcdkit", "db", "put-back", saved, "--prefix", "", "--overwrite"}
	if a.Global.Force { // the same guard would refuse the same keys
		undo = append(undo, "--force")
	}
	v := putBackView{
		Context: a.Global.ReachedContext(), Endpoints: etcd.Shown(p.To.Client.Endpoints()), undo: a.Connected(hint.ShellLine(undo...)),
		DryRun: dryRun, Created: p.Created, Replaced: p.Replaced, Same: p.Same, Different: p.Different, SavedTo: saved,
		LeaseGone: shownKeys(p.NoLease), Changed: shownKeys(p.Changed), WouldCreate: shownKeys(create), WouldReplace: shownKeys(replace),
	}
	return output.Result{JSON: v, Simple: v.simple}
}

func shownKeys(keys []string) []string {
	shown := make([]string, len(keys))
	for i, key := range keys {
		shown[i] = output.Printable(kube.ShownKey([]byte(key)))
	}
	return shown
}

func (v putBackView) simple(w io.Writer) {
	for _, key := range v.WouldCreate {
		fmt.Fprintln(w, "create ", key)
	}
	for _, key := range v.WouldReplace {
		fmt.Fprintln(w, "replace", key)
	}
	format := "Created %s, replaced %d"
	if v.DryRun {
		format = "Would create %s, and replace %d"
	}
	output.Text(w, 2, fmt.Sprintf(format, output.Count(v.Created, "key"), v.Replaced))
	cluster := strings.Join(v.Endpoints, ", ")
	if v.Context != "" {
		cluster = "context " + v.Context + " (" + cluster + ")"
	}
	output.Text(w, 2, "Cluster: "+cluster)
	if v.Same > 0 {
		output.Text(w, 2, fmt.Sprintf("Already there: %s with the same value", output.Count(v.Same, "key")))
	}
	if v.Different > 0 {
		output.Text(w, 2, fmt.Sprintf("Kept: %s with another value; --overwrite replaces such keys", output.Count(v.Different, "key")))
	}
	writeSkipped(w, v.LeaseGone, "whose lease is gone")
	writeSkipped(w, v.Changed, "that somebody wrote meanwhile")
	if v.SavedTo != "" {
		output.Text(w, 2, "The replaced keys are in "+v.SavedTo+"; to undo the replacing, run:")
		fmt.Fprintln(w, hint.Indent+v.undo)
	}
}

func writeSkipped(w io.Writer, keys []string, why string) {
	const shown = 10
	if len(keys) == 0 {
		return
	}
	names := strings.Join(keys[:min(len(keys), shown)], ", ")
	if len(keys) > shown {
		names += ", and others; -o json lists all"
	}
	output.Text(w, 2, fmt.Sprintf("Skipped: %s %s: %s", output.Count(len(keys), "key"), why, names))
}
