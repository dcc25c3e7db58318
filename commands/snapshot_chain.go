package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// verifyChain verifies the logs of a repository.
func verifyChain(ctx context.Context, a *app.App, repo store.Store, cluster string, opts verify.Options) error {
	links, err := verify.Log(ctx, repo, cluster, opts)
	if len(links) == 0 {
		return err
	}
	bad, unknown := 0, 0
	for _, l := range links {
		switch l.Result {
		case repository.ResultBad:
			bad++
		case repository.ResultUnknown:
			unknown++
		case repository.ResultOK, verify.ResultGap:
		}
	}
	err = errors.Join(a.Print(chainResult(links)), err)
	switch {
	case bad > 0:
		return errors.Join(err, cli.Verdict(fmt.Errorf("the log is damaged in %d of %s", bad, output.Count(len(links), "part"))))
	case unknown > 0:
		return errors.Join(err, cli.CannotTell(fmt.Errorf("could not verify %d of %s of the log", unknown, output.Count(len(links), "part"))))
	}
	return err
}

func chainResult(links []*verify.Link) output.Result {
	to := func(l *verify.Link) string {
		if l.To == "" {
			return "the end of the log"
		}
		return l.To
	}
	return output.Result{
		JSON: struct {
			Links []*verify.Link `json:"links"`
		}{links},
		Routine: !slices.ContainsFunc(links, func(l *verify.Link) bool { return l.Result != repository.ResultOK }),
		Simple: func(w io.Writer) {
			for _, l := range links {
				if l.Result == verify.ResultGap {
					where := "before " + l.To
					if l.To == "" {
						where = "after " + l.From
					}
					output.Text(w, 2, fmt.Sprintf("GAP: %s %s", l.Detail, where))
					continue
				}
				output.Text(w, 2, fmt.Sprintf("%s: from %s to %s, revision %d: %s%s", strings.ToUpper(string(l.Result)), l.From, to(l), l.Revision, l.Detail, output.Took(l.TookSeconds)))
			}
			writeChainVerdict(w, links)
		},
		Table: func() ([]string, [][]string) {
			rows := make([][]string, len(links))
			for i, l := range links {
				rows[i] = []string{l.From, to(l), fmt.Sprint(l.Revision), string(l.Result), l.Detail, output.Seconds(l.TookSeconds)}
			}
			return []string{"from", "to", "revision", "result", "detail", "took"}, rows
		},
	}
}

// writeChainVerdict concludes a log without damage. The error of the command concludes any other.
func writeChainVerdict(w io.Writer, links []*verify.Link) {
	gaps := 0
	for _, l := range links {
		if l.Result == verify.ResultGap {
			gaps++
		} else if l.Result != repository.ResultOK {
			return
		}
	}
	if gaps == 0 {
		output.Lead(w, 2, output.Good, "INTACT: ", "every revision in the log can be restored")
		return
	}
	output.Lead(w, 2, output.Warning, "INTACT, with "+output.Count(gaps, "gap")+": ", "all other revisions can be restored; a gap cannot be repaired")
}
