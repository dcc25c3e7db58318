package retention

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Policy is the retention policy of one history: the rules that keep backups. Backups that no
// rule keeps are deleted.
type Policy struct {
	Last, Hourly, Daily, Weekly, Monthly, Yearly int

	Within   time.Duration // keep all backups newer than this
	Log      time.Duration // keep the log for this long, and the backups with which it begins
	MaxSize  int64         // maximum total size of the kept backups in bytes; the oldest are deleted first. A limit below the size of the newest good backup deletes nothing
	ByMember bool          // apply the rules to the backups of each member separately

	spare *Policy // rules whose backups get the room that MaxSize leaves; see With
}

// Selects reports whether the policy has a rule that selects backups, and not only limits.
func (p Policy) Selects() bool {
	return p.Within > 0 || max(p.Last, p.Hourly, p.Daily, p.Weekly, p.Monthly, p.Yearly) > 0
}

// With returns a policy that also keeps what the rules of another one select. It keeps all that p keeps: under MaxSize,
// the added backups displace none of p. p must select backups itself.
func (p Policy) With(other Policy) Policy {
	if p.MaxSize > 0 {
		spare := *cmp.Or(p.spare, &p)
		spare.MaxSize = 0
		p.spare = new(spare.With(other))
		return p
	}
	p.Last, p.Hourly, p.Daily = max(p.Last, other.Last), max(p.Hourly, other.Hourly), max(p.Daily, other.Daily)
	p.Weekly, p.Monthly, p.Yearly = max(p.Weekly, other.Weekly), max(p.Monthly, other.Monthly), max(p.Yearly, other.Yearly)
	p.Within, p.ByMember = max(p.Within, other.Within), p.ByMember || other.ByMember
	return p
}

// errPolicy means that a policy has no rule.
var errPolicy = errors.New("no retention rule is set")

// IsZero reports whether the policy has no rule.
func (p Policy) IsZero() bool { return p == Policy{} || p == Policy{ByMember: true} }

// Validate returns an error if the policy has no rule or a negative one.
func (p Policy) Validate() error {
	for _, n := range []int64{int64(p.Last), int64(p.Hourly), int64(p.Daily), int64(p.Weekly), int64(p.Monthly), int64(p.Yearly), int64(p.Within), int64(p.Log), p.MaxSize} {
		if n < 0 {
			return hint.With(errors.New("a retention rule is negative"), "set each --keep-* flag to 0 or more")
		}
	}
	if p.IsZero() {
		return errPolicy
	}
	return nil
}

// Decision says whether a backup is kept, and why.
type Decision struct {
	Backup  *repository.Backup `json:"backup"`
	Keep    bool               `json:"keep"`
	Reasons []string           `json:"reasons"`
	Deleted bool               `json:"deleted"`

	clock
	newest  bool            // protected, also from MaxSize
	keptBy  map[string]bool // names of the rules that keep it
	counted bool            // a rule counts it
	tooBig  bool            // it is the newest good backup, and exceeds MaxSize by itself
}

// isTest reports whether the backup comes from a test run. The decisions about all other backups are as if it did not exist.
func (d *Decision) isTest() bool { return d.Backup.Labels[timeline.TestLabel] != "" }

func (d *Decision) keep(reason string) {
	d.Keep = true
	d.Reasons = append(d.Reasons, reason)
}

// keepFor keeps a backup for another reason than a rule.
func (d *Decision) keepFor(reason string) {
	if !d.Keep {
		d.Reasons = nil
	}
	if !slices.Contains(d.Reasons, reason) {
		d.keep(reason)
	}
}

func (d *Decision) drop(reason string) {
	d.Keep = false
	d.Reasons = []string{reason}
}

// Split decides about the backups of one history. They are given and returned oldest first.
// The newest good backup is always kept. So are backups with a time in the future, because
// their age is unknown; no rule counts them.
func (p Policy) Split(all []*repository.Backup, now time.Time) []*Decision {
	decisions := newDecisions(all, now)
	groups := map[string][]*Decision{}
	for _, d := range slices.Backward(decisions) { // newest first
		member := ""
		if p.ByMember {
			member = d.Backup.MemberID
		}
		groups[member] = append(groups[member], d)
	}
	for _, group := range groups {
		p.apply(group, now)
	}
	p.protectNewest(decisions)
	p.limitSize(decisions)
	if p.spare != nil {
		p.fillRoom(decisions, p.spare.Split(all, now))
	}
	for _, d := range decisions {
		switch {
		case d.Keep || len(d.Reasons) > 0:
		case d.isTest():
			d.drop("taken by a test run, so no rule counts it")
		case d.Backup.Good():
			d.drop("not kept by any rule")
		default:
			d.drop(defectOf(d.Backup) + ", so no rule counts it")
		}
	}
	return decisions
}

// selection is a part of the backups to which each rule is applied. A backup outside it displaces none inside it.
type selection struct {
	has    func(*Decision) bool
	remark string // for the reason
}

// selections returns the good backups, the examined ones, and both without each kind of suspect clock. See [clock].
func selections() []selection {
	const withoutSuspects = " (without suspect clocks)"
	all := []selection{
		{func(d *Decision) bool { return d.Backup.Good() }, ""},
		{func(d *Decision) bool { return d.Backup.Proven() }, " (checked content)"},
	}
	for _, s := range slices.Clone(all) {
		all = append(all,
			selection{func(d *Decision) bool { return s.has(d) && d.confirmed }, withoutSuspects},
			selection{func(d *Decision) bool { return s.has(d) && !d.behind }, withoutSuspects})
	}
	return all
}

// apply applies the rules to one group, which is sorted newest first.
func (p Policy) apply(group []*Decision, now time.Time) {
	byTime := slices.DeleteFunc(slices.Clone(group), func(d *Decision) bool { return d.future || d.isTest() })
	slices.SortStableFunc(byTime, func(a, b *Decision) int { return b.Backup.CreatedAt.Compare(a.Backup.CreatedAt) })
	for _, r := range p.rules() {
		for _, s := range selections() {
			r.apply(byTime, s)
		}
	}
	p.keepFirstBehind(byTime)
	for _, d := range group {
		if d.future {
			d.keep("its time is in the future, so a clock is wrong")
			continue
		}
		escapesSize := d.isTest() && p.MaxSize > 0 // that limit does not count it, so it must go first
		if p.Within > 0 && now.Sub(d.notBefore) < p.Within && !escapesSize {
			d.keep("within " + output.Duration(p.Within))
		}
		if p.onlyLog() {
			d.keep("--keep-log alone deletes no backups")
		}
	}
}

// rule keeps the newest backup of each of the last count periods.
type rule struct {
	name   string
	count  int
	period func(time.Time) string
}

// apply marks the backups of a selection that the rule keeps. They are sorted by the time that gives their period, the latest
// first, so each period is counted once.
func (r rule) apply(byTime []*Decision, s selection) {
	kept, last := 0, ""
	for _, d := range byTime {
		if kept >= r.count {
			return
		}
		period := r.period(d.Backup.CreatedAt.UTC())
		if !s.has(d) || period == last {
			continue
		}
		kept++
		last = period
		d.counted = true
		if !d.keptBy[r.name] {
			d.keep(fmt.Sprintf("%s %d of %d%s", r.name, kept, r.count, s.remark))
			if d.keptBy == nil {
				d.keptBy = make(map[string]bool)
			}
			d.keptBy[r.name] = true
		}
	}
}

func (p Policy) rules() []rule {
	return []rule{
		{"last", p.Last, func(t time.Time) string { return t.String() }},
		{"hourly", p.Hourly, func(t time.Time) string { return t.Format("2006010215") }},
		{"daily", p.Daily, func(t time.Time) string { return t.Format("20060102") }},
		{"weekly", p.Weekly, func(t time.Time) string {
			year, week := t.ISOWeek()
			return fmt.Sprint(year, "-", week)
		}},
		{"monthly", p.Monthly, func(t time.Time) string { return t.Format("200601") }},
		{"yearly", p.Yearly, func(t time.Time) string { return t.Format("2006") }},
	}
}

// protectNewest keeps the newest backups, whatever the rules say. That of a test run stays as long as it is the newest, or the
// newest verified one, but the backup before it stays too.
func (p Policy) protectNewest(decisions []*Decision) {
	p.protectNewestOf(decisions)
	protect(decisions, "newest good backup, from a test run", (*repository.Backup).Good)
	protect(decisions, "newest verified backup, from a test run", isVerified)
}

func isVerified(b *repository.Backup) bool { return b.Good() && b.VerifiedDeep() }

// protectNewestOf keeps the newest good backup and all newer ones. If times and revisions disagree
// about which good backup is the newest, it keeps both. It skips the backups of test runs.
func (p Policy) protectNewestOf(all []*Decision) {
	decisions := slices.DeleteFunc(slices.Clone(all), (*Decision).isTest)
	qualified := func(reason string, fits func(*repository.Backup) bool) string {
		if d := newestOf(all, fits); d != nil && d.isTest() {
			return reason + " apart from test runs"
		}
		return reason
	}
	newest := newestOf(decisions, (*repository.Backup).Good)
	if newest != nil {
		newest.newest = true
		newest.tooBig = p.MaxSize > 0 && newest.Backup.StoredBytes > p.MaxSize
		newest.keep(qualified("newest good backup", (*repository.Backup).Good))
	}
	protect(decisions, qualified("newest backup with checked content", (*repository.Backup).Proven), (*repository.Backup).Proven)
	protect(decisions, qualified("newest verified backup", isVerified), isVerified)
	for _, d := range slices.Backward(decisions) {
		switch {
		case d.future:
		case d.Backup.Good():
			if d != newest {
				d.keep("good backup with the latest time")
			}
			return
		default:
			d.keep(defectOf(d.Backup) + " but newer than the newest good backup")
		}
	}
}

// defectOf says why a backup is not good.
func defectOf(b *repository.Backup) string {
	switch {
	case b.Unreadable:
		return "unreadable"
	case b.Verified != nil && b.Verified.Result == repository.ResultBad:
		return "DAMAGED"
	case b.Problem != "":
		return "UNUSABLE (" + b.Problem + ")"
	}
	return b.Flaw()
}

// protect keeps the newest backup for which is returns true, whatever the rules say.
func protect(decisions []*Decision, reason string, is func(*repository.Backup) bool) {
	newest := newestOf(decisions, is)
	if newest != nil && !newest.newest {
		newest.newest = true
		newest.keep(reason)
	}
}

// newestOf returns the decision about the newest backup that fits and has no time in the future, or nil.
func newestOf(decisions []*Decision, fits func(*repository.Backup) bool) *Decision {
	facts := make([]*timeline.Backup, len(decisions))
	for i, d := range decisions {
		facts[i] = d.Backup.Facts()
		facts[i].ID = i
	}
	newest := timeline.Newest(facts, func(b *timeline.Backup) bool { return fits(decisions[b.ID].Backup) && !decisions[b.ID].future })
	if newest == nil {
		return nil
	}
	return decisions[newest.ID]
}

// proofRank returns the rank of a backup: 2 if it was examined, 1 if it is good, else 0. A
// backup never displaces one of a higher rank.
func proofRank(b *repository.Backup) int {
	switch {
	case b.Proven():
		return 2
	case b.Good():
		return 1
	}
	return 0
}

// limitSize drops the oldest kept backups until the rest fits into MaxSize, except
// protected ones. The size that counts against a backup is that of the newer ones with the
// same or a higher rank.
func (p Policy) limitSize(decisions []*Decision) {
	if p.MaxSize <= 0 {
		return
	}
	if slices.ContainsFunc(decisions, func(d *Decision) bool { return d.tooBig }) { // "50" was meant as 50 GB
		for _, d := range decisions {
			if !d.Keep && p.onlySize() {
				d.keep("--max-size is smaller than one backup, so it deletes nothing")
			}
		}
		return
	}
	var total [3]int64 // by minimum rank
	protected := true  // up to the last good backup
	for _, d := range slices.Backward(decisions) {
		if d.isTest() {
			continue
		}
		if !d.Keep && p.onlySize() {
			d.keep("within --max-size")
		}
		if !d.Keep {
			continue
		}
		rank := proofRank(d.Backup)
		mustStay := protected || d.future || d.newest
		if total[rank]+d.Backup.StoredBytes > p.MaxSize && !mustStay {
			d.drop("exceeds --max-size together with the newer backups")
		} else {
			for w := range rank + 1 {
				total[w] += d.Backup.StoredBytes
			}
		}
		if d.Backup.Good() && !d.future {
			protected = false
		}
	}
}

// fillRoom keeps the newest of the backups that other rules keep, as far as MaxSize has room for them.
func (p Policy) fillRoom(decisions, others []*Decision) {
	room := p.MaxSize
	for _, d := range decisions {
		if d.Keep && !d.isTest() {
			room -= d.Backup.StoredBytes
		}
	}
	isUnlimited := slices.ContainsFunc(decisions, func(d *Decision) bool { return d.tooBig })
	for i, d := range slices.Backward(decisions) {
		switch {
		case d.Keep || !others[i].Keep:
		case isUnlimited || d.Backup.StoredBytes <= room:
			d.Keep, d.Reasons = true, others[i].Reasons
			room -= d.Backup.StoredBytes
		case len(d.Reasons) == 0:
			d.drop("exceeds --max-size together with the other backups")
		}
	}
}

// sizeNotes returns a warning if MaxSize was ignored, because it is smaller than one backup.
func (p Policy) sizeNotes(decisions []*Decision) []string {
	i := slices.IndexFunc(decisions, func(d *Decision) bool { return d.tooBig })
	if i < 0 {
		return nil
	}
	return []string{fmt.Sprintf("--max-size is %s, less than one backup (%s), so it deletes nothing; add the missing unit, as in 50GiB, or raise the limit",
		output.Bytes(p.MaxSize), output.Bytes(decisions[i].Backup.StoredBytes))}
}

// onlySize reports whether MaxSize is the only rule. Then every backup that fits is kept.
func (p Policy) onlySize() bool {
	return p == Policy{MaxSize: p.MaxSize, ByMember: p.ByMember, Log: p.Log}
}

// onlyLog reports whether Log is the only rule. All backups are then kept, because the rules of another job may need any of them.
func (p Policy) onlyLog() bool { return p.Log > 0 && p == Policy{Log: p.Log, ByMember: p.ByMember} }
