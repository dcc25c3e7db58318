package snapshot

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// exemptions says why backups stay without a rule.
type exemptions map[*repository.Backup][]retention.Exemption

// findExemptions reads the claims of the clusters if another cluster may continue a listed one. selected is the cluster to which
// the list is limited, or "".
func findExemptions(ctx context.Context, repo store.Store, found *repository.Contents, selected string, now time.Time) exemptions {
	var claims timeline.Succession
	if selected != "" || len(repository.Clusters(found.Backups)) > 1 {
		// The credentials may be limited to the folder of one cluster, and its list is right without the claims of the others.
		if l, err := repository.ReadListing(ctx, repo, ""); err == nil && len(l.Clusters()) > 1 {
			claims, _ = l.Succession(ctx)
		}
	}
	return retention.Exemptions(found, claims, now)
}

// worthSaying returns the exemptions without that of the latest backup of each cluster, which everybody expects to stay.
func (e exemptions) worthSaying(found *repository.Contents) exemptions {
	latest := make(map[string]bool)
	for _, cluster := range repository.Clusters(found.Backups) {
		if b := found.Timeline(cluster).Latest(false); b != nil {
			latest[b.Name] = true
		}
	}
	some := exemptions{}
	for b, all := range e {
		isExpected := latest[b.Name] && !b.Keep && len(all) == 1 && all[0].EndsAt.IsZero()
		if !isExpected {
			some[b] = all
		}
	}
	return some
}

// of returns the reasons of a backup, each with its end, or "".
func (e exemptions) of(b *repository.Backup) string {
	var parts []string
	for _, one := range e[b] {
		parts = append(parts, one.Reason+", until "+one.Until)
	}
	return strings.Join(parts, "; ")
}

// withColumn adds a last column to the table of all backups.
func (e exemptions) withColumn(header []string, rows [][]string, all []*repository.Backup) ([]string, [][]string) {
	for i, b := range all {
		text := e.of(b)
		if text == "" {
			text = "-"
		}
		rows[i] = append(rows[i], text)
	}
	return append(header, "stays"), rows
}

// write writes the exemptions of some backups below their table. Many neighbors with the same text share a line.
func (e exemptions) write(w io.Writer, backups []*repository.Backup) {
	if !slices.ContainsFunc(backups, func(b *repository.Backup) bool { return len(e[b]) > 0 }) {
		return
	}
	fmt.Fprintln(w)
	output.Text(w, 2, "These backups stay even if no --keep-* rule keeps them:")
	for len(backups) > 0 {
		text, n := e.of(backups[0]), 1
		for n < len(backups) && e.of(backups[n]) == text {
			n++
		}
		ids := repository.ShortID(backups[0].Name)
		if n > 1 {
			ids += " to " + repository.ShortID(backups[n-1].Name)
		}
		if text != "" {
			output.Lead(w, 4, output.Neutral, "  "+ids+": ", text)
		}
		backups = backups[n:]
	}
}
