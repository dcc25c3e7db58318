package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// verifyChain verifies the log of the cluster that snapshot age would check. That of another one must not pass in its place.
func (f *verifyFlags) verifyChain(ctx context.Context, a *app.App, source *sources.Source, opts verify.Options) (links []*verify.Link, err error) {
	if err := f.AskCluster(ctx, a, &f.cluster); err != nil {
		return nil, err
	}
	err = f.WithOneCluster(ctx, a, source.Text, &f.cluster, func() (err error) {
		links, err = verify.Log(ctx, source.Store, f.cluster, opts)
		return err
	})
	if errors.Is(err, repository.ErrNoLog) && f.cluster != "" {
		err = hint.With(fmt.Errorf("%w of cluster %s", err, f.cluster), "make sure that snapshot archive is running for this cluster; to verify another one, add --cluster-id")
	}
	return links, err
}

// reportChain prints the links of the logs. The last line is the verdict: OK, or the returned error. err says why
// the verification has ended early.
func reportChain(a *app.App, links []*verify.Link, err error) error {
	if errors.Is(err, repository.ErrBase) {
		err = cli.Verdict(hint.With(err, "restart snapshot archive, which saves a new base; unless you have deleted the old ones, check who can delete in this repository"))
	}
	if len(links) == 0 {
		return err
	}
	count := map[repository.Result]int{}
	for _, l := range links {
		count[l.Result]++
		if l.Warning != "" {
			a.Warn("%s", l.Warning)
		}
	}
	intact := err == nil && count[repository.ResultOK] == len(links)
	err = errors.Join(a.Print(chainResult(links, intact)), err)
	switch bad, unknown, gaps := count[repository.ResultBad], count[repository.ResultUnknown], count[verify.ResultGap]; {
	case bad > 0:
		return errors.Join(err, cli.Verdict(hint.With(fmt.Errorf("the change log is damaged in %d of %s", bad, output.Count(len(links), "part")),
			"later revisions need the first backup after the damage; to get one that is never pruned, run snapshot save with --keep")))
	case unknown > 0:
		return errors.Join(err, cli.CannotTell(fmt.Errorf("could not verify %d of %s of the change log", unknown, output.Count(len(links), "part"))))
	case gaps > 0 && err == nil:
		return cli.Verdict(hint.With(fmt.Errorf("the change log has %s; all other revisions in it can be restored", output.Count(gaps, "gap")),
			"make sure that snapshot archive is running. A gap cannot be filled; it is reported until snapshot prune has deleted the change log before it"))
	}
	return err
}

func chainResult(links []*verify.Link, intact bool) output.Result {
	to := func(l *verify.Link) string {
		if l.To == "" {
			return "the end of the change log"
		}
		return l.To
	}
	return output.Result{
		JSON: struct {
			Links []*verify.Link `json:"links"`
			OK    bool           `json:"ok"` // true exactly if the exit code is 0
		}{links, intact},
		Routine: intact,
		Simple: func(w io.Writer) {
			for _, l := range links {
				output.Lead(w, 9, output.ToneOf(string(l.Result)), string(l.Result), strings.Repeat(" ", 9-len(l.Result))+describeLink(l))
			}
			if intact && slices.ContainsFunc(links, func(l *verify.Link) bool { return l.Warning != "" }) {
				output.Lead(w, 2, output.Warning, "WARNING: ", "the parts listed here can be restored, but older ones are missing or unusable")
			} else if intact {
				output.Lead(w, 2, output.Good, "OK: ", "the change log has no gaps, and every revision in it can be restored")
			}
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

// describeLink says where a link is, and what was found.
func describeLink(l *verify.Link) string {
	from, to := repository.ShortID(l.From), "the end"
	if l.To != "" {
		to = repository.ShortID(l.To)
	}
	switch {
	case l.From == l.To:
		return "base " + from + ": " + l.Detail
	case l.Result != verify.ResultGap:
		return fmt.Sprintf("from %s to %s, revision %d: %s%s", from, to, l.Revision, l.Detail, output.Took(l.TookSeconds))
	case l.To == "":
		return "after backup " + from + ": " + l.Detail
	}
	return "before backup " + to + ": " + l.Detail
}
