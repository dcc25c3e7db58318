package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// PruneOptions says what to prune.
type PruneOptions struct {
	Policy
	Cluster      string               // "" means all clusters of the repository
	Continued    bool                 // also prune the clusters that Cluster continues
	Lineage      string               // "" means the current history of each cluster. A lineage of an earlier history selects all of that history
	Saved        *repository.Manifest // if set, prune the history of this backup, which this run has just saved or found unchanged
	Own          []string             // backups made by this run, whose times do not confirm the clock
	IsConfigured bool                 // the repository has stored rules, to which the flags of a printed command would add
	DryRun       bool
	Force        bool // delete even if the time is uncertain
	Runs         repository.Runs
	StaleAfter   time.Duration
	Now          func() time.Time
}

// Pruned is the result of pruning, or of a dry run. Backups that did not have to be read
// only have the details that their names show.
type Pruned struct {
	DryRun    bool        `json:"dryRun"`
	Decisions []*Decision `json:"backups"`
	Leftovers []Leftover  `json:"leftovers"`
	// Logs are the parts of logs that are no longer needed.
	Logs  []changelog.Trimmed `json:"logs,omitempty"`
	Notes []string            `json:"notes,omitempty"`

	keptSilent    []string // clusters whose backups are kept because they have not been saved for a long time
	isTimeInDoubt bool     // only Force would delete something
}

// Backups returns all backups of the repository that were considered.
func (p *Pruned) Backups() []*repository.Backup {
	all := make([]*repository.Backup, len(p.Decisions))
	for i, d := range p.Decisions {
		all[i] = d.Backup
	}
	return all
}

// Prune deletes the backups that the policy does not keep, in one history of each cluster, the log and the records that
// nothing needs, and the leftovers of interrupted runs. It plans all of this and checks the plan before it deletes anything.
func Prune(ctx context.Context, repo store.Store, opts PruneOptions) (*Pruned, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	p := &Pruned{DryRun: opts.DryRun, Decisions: []*Decision{}, Leftovers: []Leftover{}}
	l, err := readListing(ctx, repo, "")
	if err != nil {
		return nil, err
	}
	now, unsure := repository.StorageNow(ctx, repo, opts.Now(), opts.Force)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	clusters, silent, err := p.decide(ctx, l, opts, now)
	if err != nil {
		return nil, err
	}
	if unsure == nil && !opts.Force {
		unsure = p.keepSilent(silent)
	}
	if pause, isPause := errors.AsType[pauseError](unsure); isPause && opts.Saved != nil {
		p.postpone(pause)
		return p, nil
	}
	p.isTimeInDoubt = unsure != nil || slices.ContainsFunc(clusters, func(d *decider) bool { return silent[d.cluster] != nil })
	if err := p.confirm(ctx, repo, clusters, now, unsure == nil); err != nil {
		return p, err
	}
	for _, d := range clusters {
		if isTimeSure := unsure == nil && (opts.Force || silent[d.cluster] == nil); isTimeSure && d.isOutlived() {
			if err := p.retire(ctx, d); err != nil {
				return p, err
			}
		}
	}
	if err := p.carryOut(ctx, l, opts, unsure); err != nil {
		return p, err
	}
	p.keepLogs(clusters, silent, unsure)
	for _, d := range clusters {
		if err := p.finish(ctx, d, unsure == nil); err != nil {
			return p, err
		}
	}
	left, _, err := Clean(ctx, l, CleanOptions{Runs: opts.Runs, StaleAfter: opts.StaleAfter, Now: opts.Now, DryRun: opts.DryRun, Force: opts.Force, own: opts.Own})
	p.Leftovers = append(p.Leftovers, left...)
	return p, err
}

// decide adds the decisions about the backups of each cluster.
func (p *Pruned) decide(ctx context.Context, l *repository.Listing, opts PruneOptions, now time.Time) (clusters []*decider, silent silences, err error) {
	found := false
	silent = silences{}
	clusters, err = opts.deciders(ctx, l, now)
	if err != nil {
		return nil, nil, err
	}
	for _, d := range clusters {
		err := d.decideWithLater(ctx, l)
		if err == nil && opts.Lineage != "" && d.history() == nil {
			err = d.cutOrphanedLog(ctx)
		}
		if err != nil {
			return nil, nil, err
		}
		found = found || d.history() != nil || len(d.cuts) > 0
		p.Decisions = append(p.Decisions, d.decisions...)
		p.Notes = append(p.Notes, opts.sizeNotes(d.decisions)...)
		silent[d.cluster] = cmp.Or(d.heir, d).checkPause(opts.Saved != nil)
	}
	if opts.Lineage != "" && !found {
		err = fmt.Errorf("prune: %w in lineage %s", repository.ErrNoBackup, opts.Lineage)
	}
	return clusters, silent, err
}

// confirm asks the store about the backups to delete. If one of them has to stay, its cluster gets a new plan, because its log stays, too.
func (p *Pruned) confirm(ctx context.Context, repo store.Store, clusters []*decider, now time.Time, mayDelete bool) error {
	toDelete := make([]int, len(clusters))
	for i, d := range clusters {
		toDelete[i] = d.countToDelete()
	}
	if err := p.respectLocks(ctx, repo, now); err != nil {
		return err
	}
	if mayDelete && !p.DryRun {
		p.confirmBroken(ctx, repo)
	}
	for i, d := range clusters {
		if d.countToDelete() == toDelete[i] {
			continue
		}
		if err := d.plan(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (d *decider) countToDelete() (n int) {
	for _, decision := range d.decisions {
		if !decision.Keep {
			n++
		}
	}
	return n
}

// finish deletes the outdated records of a cluster and the beginning of its log, and updates its index.
func (p *Pruned) finish(ctx context.Context, d *decider, isTimeSure bool) error {
	logs := len(p.Logs)
	if isTimeSure {
		if err := p.trimLog(ctx, d); err != nil {
			return err
		}
	}
	if d.DryRun {
		return nil
	}
	deleted := make(map[string]bool)
	for _, decision := range d.decisions {
		if decision.Deleted {
			deleted[decision.Backup.Name] = true
		}
	}
	if _, err := store.DeleteAll(ctx, d.Repo, d.OutdatedRecords(ctx, d.Now(), deleted)); err != nil {
		return err
	}
	if hasChanged := len(p.Logs) > logs || len(deleted) > 0; hasChanged && len(d.Logs) > 0 {
		repository.RefreshIndex(ctx, d.Repo, d.cluster)
	}
	return nil
}

// carryOut deletes the backups that the policy does not keep. It refuses if the time is
// uncertain.
func (p *Pruned) carryOut(ctx context.Context, l *repository.Listing, opts PruneOptions, unsure error) error {
	toDelete := dooms(p.Decisions)
	for _, cluster := range p.keptSilent {
		p.Notes = append(p.Notes, fmt.Sprintf("the backups of cluster %s are kept because it has not been saved for a long time; if the cluster no longer exists, prune them:%s", cluster, opts.forcedCommand(l.Repo, cluster)))
	}
	switch {
	case opts.DryRun:
		if toDelete && unsure != nil {
			p.Notes = append(p.Notes, "without --force, pruning would be refused: "+unsure.Error())
		}
		return nil
	case toDelete && unsure != nil:
		first := cmp.Or(hint.Of(unsure), "check that the time is correct")
		return hint.Replace(unsure, "%s\nif the time is correct, delete the backups:%s", first, opts.forcedCommand(l.Repo, opts.Cluster))
	}
	return p.delete(ctx, l.Repo, opts.Runs)
}

// forcedCommand returns the line of a hint that repeats this run with --force.
func (o PruneOptions) forcedCommand(repo store.Store, cluster string) string {
	return hint.Command(append([]string{"etcdkit", "snapshot", "prune", repository.PlaceOf(repo)}, o.arguments(cluster)...)...)
}

// arguments returns the command-line arguments that repeat this run for one cluster with
// --force.
func (o PruneOptions) arguments(cluster string) []string {
	args := o.flags()
	if o.IsConfigured && o.spare == nil {
		args = append(args, "--ignore-stored-rules")
	}
	if cluster != "" {
		args = append(args, "--cluster-id", cluster)
	}
	if o.Lineage != "" {
		args = append(args, "--lineage", o.Lineage)
	}
	return append(args, "--force")
}

// flags returns the policy as command-line flags.
func (p Policy) flags() (args []string) {
	for _, f := range []struct {
		name  string
		value int64
		text  string
	}{
		{"--keep-last", int64(p.Last), strconv.Itoa(p.Last)},
		{"--keep-hourly", int64(p.Hourly), strconv.Itoa(p.Hourly)},
		{"--keep-daily", int64(p.Daily), strconv.Itoa(p.Daily)},
		{"--keep-weekly", int64(p.Weekly), strconv.Itoa(p.Weekly)},
		{"--keep-monthly", int64(p.Monthly), strconv.Itoa(p.Monthly)},
		{"--keep-yearly", int64(p.Yearly), strconv.Itoa(p.Yearly)},
		{"--keep-within", int64(p.Within), p.Within.String()},
		{"--keep-log", int64(p.Log), p.Log.String()},
		{"--max-size", p.MaxSize, sizeFlag(p.MaxSize)},
	} {
		if f.value > 0 {
			args = append(args, f.name, f.text)
		}
	}
	if p.ByMember {
		args = append(args, "--keep-by-member")
	}
	return args
}

// confirmBroken checks the data of backups that are to be deleted because of a problem. It
// keeps those whose data may exist.
func (p *Pruned) confirmBroken(ctx context.Context, repo store.Store) {
	var keys []string
	for _, d := range p.Decisions {
		if !d.Keep && d.Backup.Problem != "" {
			keys = append(keys, d.Backup.Key(d.Backup.Data))
		}
	}
	answers := repository.ConfirmAbsent(ctx, repo, keys, true)
	for _, d := range p.Decisions {
		err, asked := answers[d.Backup.Key(d.Backup.Data)]
		switch {
		case !asked, d.Keep, errors.Is(err, store.ErrNotExist):
		case err != nil:
			d.keepFor("cannot check whether its data exists: " + err.Error())
		case d.Backup.LacksData():
			d.keepFor("its data was missing, but exists now")
		}
	}
}
