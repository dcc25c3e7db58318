package retention

import (
	"context"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// prober reads the facts that a plan asks for. It reads those of each backup only once.
type prober struct {
	ctx context.Context // a prober serves one plan
	*decider

	intact, trusted map[*timeline.Backup]bool
	written         map[*timeline.Backup]bool   // a plan asks for one time
	keys            map[*timeline.Backup]string // results of KeyNames
}

func newProber(ctx context.Context, d *decider) *prober {
	return &prober{ctx, d, map[*timeline.Backup]bool{}, map[*timeline.Backup]bool{}, map[*timeline.Backup]bool{}, map[*timeline.Backup]string{}}
}

// remember returns an earlier answer about a backup, or finds it.
func (p *prober) remember(answers map[*timeline.Backup]bool, b *timeline.Backup, find func(*repository.Backup) bool) bool {
	if _, known := answers[b]; !known {
		answers[b] = find(p.view.Backup(b))
	}
	return answers[b]
}

func (p *prober) logOf(b *timeline.Backup) *changelog.Log {
	return &changelog.Log{Repository: p.Repo, ClusterID: p.cluster, Lineage: b.Lineage}
}

// IsIntact reads the data only if the store has no checksums, like [changelog.Log.Connects].
func (p *prober) IsIntact(b *timeline.Backup) bool {
	return store.TraitsOf(p.Repo).Checksums || p.remember(p.intact, b, func(b *repository.Backup) bool { return b.IsIntact(p.ctx, p.Repo) })
}

// HaveSameKeys implements timeline.Prober.
func (p *prober) HaveSameKeys(a, b *timeline.Backup) bool {
	for _, backup := range []*timeline.Backup{a, b} {
		if _, known := p.keys[backup]; known {
			continue
		}
		names, err := p.view.Backup(backup).KeyNames(p.ctx, p.Repo)
		if err != nil {
			return false
		}
		p.keys[backup] = names
	}
	return p.keys[a] == p.keys[b]
}

// HaveSameUsers implements timeline.Prober.
func (p *prober) HaveSameUsers(earlier, later *timeline.Backup) bool {
	return !p.view.Backup(later).ChangedSince(p.view.Backup(earlier).Auth)
}

// WasWrittenBy implements timeline.Prober.
func (p *prober) WasWrittenBy(b *timeline.Backup, at time.Time) bool {
	return p.remember(p.written, b, func(*repository.Backup) bool {
		return !p.logOf(b).MayBeWrittenAfter(p.ctx, p.Logs[p.cluster], b.Earliest, at)
	})
}

// Connects reads the log as a restore sees it. If the archiver signs with the key of this run, a restore may require that signature.
func (p *prober) Connects(trusted *timeline.Backup, from, to int64) bool {
	log := p.logOf(trusted)
	if repository.IsSigning(p.Repo) && p.remember(p.trusted, trusted, func(b *repository.Backup) bool { return b.IsTrusted(p.ctx, p.Repo) }) {
		log = repository.TrustedLog(p.Repo, p.cluster, trusted.Lineage)
	}
	return log.Connects(p.ctx, from, to)
}
