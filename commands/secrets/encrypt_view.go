package secrets

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/node/encryption"
)

// encryptResult is the result of secrets encrypt.
type encryptResult struct {
	DryRun       bool                      `json:"dryRun"`
	Done         bool                      `json:"done"` // all API servers encrypt with the key, and the final scan has passed
	Node         string                    `json:"node"` // "" if its API server did not answer at first
	Key          string                    `json:"key"`  // the name for --key-stored; "" if a dry run would create the key
	File         string                    `json:"file"`
	Steps        []encryption.Step         `json:"steps"`   // those that this run has taken, or that a dry run expects
	Secrets      int                       `json:"secrets"` // how many this run has rewritten
	Reason       string                    `json:"reason"`  // why --no-wait has ended the run, else ""
	WaitingFor   []string                  `json:"waitingFor"`
	Next         hint.Steps                `json:"next"`         // what is left after --no-wait, or for notRewritten; the steps after the end are in scan
	NotRewritten []encryption.NotRewritten `json:"notRewritten"` // each Secret that still lacks the key
	Warnings     []string                  `json:"warnings"`
	Notes        []string                  `json:"notes"`
	Scan         *scanResult               `json:"scan,omitempty"` // missing unless the final scan has run
}

func (v encryptResult) as(simple func(io.Writer)) output.Result {
	return output.Result{JSON: v, Simple: simple}
}

func (v encryptResult) plan(w io.Writer) {
	output.Lead(w, 2, output.Strong, "Plan", ": encrypt the Secrets, on "+cmp.Or(v.Node, "this node"))
	for _, note := range v.Notes {
		output.Lead(w, 6, output.Strong, "note  ", note)
	}
	for i, step := range v.Steps {
		output.Lead(w, 4, output.Strong, fmt.Sprintf("%2d. ", i+1), step.Text)
	}
}

func (v encryptResult) confirm(a *app.App) error {
	if !a.Global.Yes {
		v.plan(output.Screen(a.Err, a.ErrWidth))
		return a.Confirm("encrypt the Secrets with these steps?")
	}
	for _, note := range v.Notes {
		a.Note("%s", note)
	}
	return nil
}

func (v encryptResult) unfinished(w io.Writer) {
	output.Lead(w, 2, output.Strong, "Not finished", ": "+v.Reason)
	fmt.Fprintln(w)
	output.Advice(w, "Next: ", v.Next.String())
}

// finished returns the result with the view of the final scan, which is empty if that has failed.
func (v encryptResult) finished(scan output.Result) output.Result {
	return v.as(func(w io.Writer) {
		text := fmt.Sprintf(": all API servers encrypt with the key %s; rewrote %s", v.Key, output.Count(v.Secrets, "Secret"))
		switch {
		case v.Done:
			output.Lead(w, 2, output.Good, "Done", text)
		case len(v.NotRewritten) == 0:
			output.Lead(w, 2, output.Strong, "Not finished", text)
		default:
			output.Lead(w, 2, output.Strong, "Not finished", text+", but not "+output.Count(len(v.NotRewritten), "other"))
			v.printNotRewritten(w)
			return
		}
		if scan.Simple != nil {
			fmt.Fprintln(w)
			scan.Simple(w)
		}
	})
}

// printNotRewritten lists the Secrets by their causes.
func (v encryptResult) printNotRewritten(w io.Writer) {
	byCause := map[string][]encryption.NotRewritten{}
	for _, s := range v.NotRewritten {
		byCause[s.Cause] = append(byCause[s.Cause], s)
	}
	for _, cause := range slices.Sorted(maps.Keys(byCause)) {
		all := byCause[cause]
		fmt.Fprintln(w)
		output.Text(w, 2, cause+":")
		for _, s := range all[:shownOf(len(all), defaultLimit)] {
			state := "not encrypted"
			if s.Key != "" {
				state = "needs the key " + printable(s.Key)
			}
			output.Text(w, 4, "  "+objectName(s.Namespace, s.Name)+" ("+state+")")
		}
		if len(all) > defaultLimit {
			fmt.Fprintf(w, "  and %d more (-o json lists all)\n", len(all)-defaultLimit)
		}
	}
	fmt.Fprintln(w)
	output.Advice(w, "Next: ", v.Next.String())
}
