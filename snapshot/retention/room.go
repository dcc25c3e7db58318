package retention

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Room is a prune that makes room for the next backup on a disk.
type Room struct {
	Rules   []string // flags of the rules that must change, so that later backups fit, too
	Changed []string // flags of the prune, if the repository has the other rules
	All     []string // flags of the prune with all rules
	Frees   int64    // bytes
	Backup  int64    // about the bytes of the next one
	Holds   int      // how many of those the new limit keeps
}

// PlanRoom looks for a prune after which the next backup fits, and returns nil if no dry run frees enough. If no backup
// can fit, room for the refused write is enough, as for a segment of the change log.
func PlanRoom(ctx context.Context, repo store.Store, opts PruneOptions, refusal *freespace.ReserveError) *Room {
	const unlimited = 1 << 60
	stored := opts.Policy
	opts.DryRun = true
	dryRun := func(p Policy, force bool) *Pruned {
		opts.Policy, opts.Force = p, force
		pruned, err := Prune(ctx, repo, opts)
		if err != nil {
			return nil
		}
		return pruned
	}
	all := dryRun(Policy{MaxSize: unlimited}, false)
	listing, err := repository.ReadListing(ctx, repo, opts.Cluster)
	if err != nil || all == nil || len(all.Decisions) == 0 {
		return nil
	}
	var total int64
	for _, d := range all.Decisions {
		total += d.Backup.StoredBytes
	}
	spare := refusal.Spare()
	next := max(refusal.Need, all.Decisions[len(all.Decisions)-1].Backup.StoredBytes)
	margins := []int64{next + next/4, next / 4, 0} // for growth, and for a backup that no limit deletes
	if !refusal.IsPartial && refusal.Need < next {
		margins = append(margins, refusal.Need-next)
	}
	for _, margin := range margins {
		for _, rules := range stored.tighter(total+spare-next-margin, next, max(0, margin), len(listing.Logs) > 0) {
			once := rules
			if all.isTimeInDoubt {
				once = rules.withRoomForOne(next, dryRun(rules, true))
			}
			if p := dryRun(once, all.isTimeInDoubt); p != nil && spare+p.freed() >= next+margin {
				r := &Room{Rules: rules.flagsUnlike(stored), Changed: once.flagsUnlike(stored), All: once.flags(), Frees: p.freed()}
				r.Backup, r.Holds = next, int(rules.MaxSize/max(1, next))
				if all.isTimeInDoubt {
					r.Changed, r.All = append(r.Changed, "--force"), append(r.All, "--force")
				}
				return r
			}
		}
	}
	return nil
}

// tighter returns policies under which the backups take at most limit bytes, the mildest first. A change log takes room,
// too, and holds the backups that it needs.
func (p Policy) tighter(limit, next, margin int64, hasLog bool) (all []Policy) {
	least := roundUp(next + min(margin, next)) // a limit below one backup deletes nothing
	limit = max(least, roundDown(limit))
	if p.MaxSize >= least {
		limit = min(limit, p.MaxSize)
	}
	logs := []time.Duration{p.Log}
	for _, log := range []time.Duration{24 * time.Hour, 6 * time.Hour, time.Hour} {
		if hasLog && (p.Log == 0 || log < p.Log) {
			logs = append(logs, log)
		}
	}
	for _, log := range logs {
		for _, size := range slices.Compact([]int64{limit, max(least, roundDown(limit/2)), least}) {
			tight := p
			tight.MaxSize, tight.Log = size, log
			all = append(all, tight)
		}
	}
	return all
}

// withRoomForOne returns rules after which the next save has nothing to delete. After a long time without backups, that
// save would doubt the clock, and refuse to prune. planned is the dry run of p, or nil.
func (p Policy) withRoomForOne(next int64, planned *Pruned) Policy {
	p.MaxSize = max(roundDown(p.MaxSize-next-next/4), roundUp(next))
	if planned == nil {
		return p
	}
	counts := []*int{&p.Last, &p.Hourly, &p.Daily, &p.Weekly, &p.Monthly, &p.Yearly}
	for i, r := range p.rules() {
		kept := 0
		for _, d := range planned.Decisions {
			if d.Keep && d.keptBy[r.name] {
				kept++
			}
		}
		if r.count > 1 && kept >= r.count {
			*counts[i]--
		}
	}
	return p
}

// freed returns the bytes that a dry run would delete.
func (p *Pruned) freed() (n int64) {
	for _, d := range p.Decisions {
		if !d.Keep {
			n += d.Backup.StoredBytes
		}
	}
	for _, l := range p.Logs {
		n += l.Bytes
	}
	return n
}

// flagsUnlike returns the flags of the rules that differ from those of another policy.
func (p Policy) flagsUnlike(other Policy) (args []string) {
	same := slices.Collect(slices.Chunk(other.flags(), 2))
	for rule := range slices.Chunk(p.flags(), 2) {
		if !slices.ContainsFunc(same, func(s []string) bool { return slices.Equal(s, rule) }) {
			args = append(args, rule...)
		}
	}
	return args
}

// roundingUnit returns the unit in which a size has at least two digits.
func roundingUnit(size int64) int64 {
	if size >= 10<<20 {
		return 1 << 20
	}
	return 1 << 10
}

func roundDown(size int64) int64 { return size - size%roundingUnit(size) }
func roundUp(size int64) int64   { return roundDown(size + roundingUnit(size) - 1) }

// sizeFlag returns a size exactly, in the largest unit that divides it.
func sizeFlag(size int64) string {
	for i, unit := range []string{"GiB", "MiB", "KiB"} {
		if shift := 30 - 10*i; size%(1<<shift) == 0 {
			return fmt.Sprint(size>>shift, unit)
		}
	}
	return strconv.FormatInt(size, 10)
}

// Bytes returns about how much the backups that a policy keeps take in the end, if one of this size is saved at each
// interval. It includes the new backup that is stored before a prune. It returns 0 if the policy has no limit.
func (p Policy) Bytes(size int64, interval time.Duration) int64 {
	const day = 24 * time.Hour
	var covered time.Duration // by the rules with shorter periods
	count := int64(1)
	for _, r := range []struct {
		period time.Duration
		count  int
	}{
		{interval, max(p.Last, int(p.Within/interval))},
		{time.Hour, p.Hourly},
		{day, p.Daily},
		{7 * day, p.Weekly},
		{30 * day, p.Monthly},
		{365 * day, p.Yearly},
	} {
		period := max(r.period, interval)
		if more := int64(r.count) - int64(covered/period); more > 0 {
			count, covered = count+more, time.Duration(min(int64(r.count), int64(100*365*day/period)))*period
		}
	}
	switch {
	case p.MaxSize >= size && p.Selects():
		return min(count*size, p.MaxSize+size)
	case p.MaxSize >= size:
		return p.MaxSize + size
	case p.Selects():
		return count * size
	}
	return 0
}
