package sources

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/internal/duration"
	"github.com/etcdkit/etcdkit/snapshot/retention"
)

// KeepFlagNames lists the flags of KeepFlags for help pages, the most important one first.
const KeepFlagNames = retention.RuleNames

// KeepFlags are the flags of a retention policy.
type KeepFlags struct {
	retention.Policy
	within  keepDuration
	log     keepDuration
	maxSize flagvalue.Bytes
}

// Bind defines the flags.
func (k *KeepFlags) Bind(fs *pflag.FlagSet) {
	fs.IntVar(&k.Last, "keep-last", 0, "keep the newest N backups")
	fs.IntVar(&k.Hourly, "keep-hourly", 0, "keep the newest backup of each hour, for the last N hours that have one")
	fs.IntVar(&k.Daily, "keep-daily", 0, "keep the newest backup of each day, for the last N days that have one")
	fs.IntVar(&k.Weekly, "keep-weekly", 0, "keep the newest backup of each week, for the last N weeks that have one")
	fs.IntVar(&k.Monthly, "keep-monthly", 0, "keep the newest backup of each month, for the last N months that have one")
	fs.IntVar(&k.Yearly, "keep-yearly", 0, "keep the newest backup of each year, for the last N years that have one")
	fs.Var(&k.within, "keep-within", "keep all backups younger than this, such as 36h or 14d")
	fs.Var(&k.log, "keep-log", "keep the change log for this long, such as 7d, and the backups that it needs (default since the oldest kept backup)")
	fs.Var(&k.maxSize, "max-size", "maximum total size of the kept backups, such as 50GiB; the oldest are deleted first")
	fs.BoolVar(&k.ByMember, "keep-by-member", false, "apply the --keep-* rules to the backups of each member separately")
}

// Rules returns the policy that the flags describe.
func (k *KeepFlags) Rules() retention.Policy {
	p := k.Policy
	p.Within, p.Log, p.MaxSize = time.Duration(k.within.Duration), time.Duration(k.log.Duration), int64(k.maxSize)
	return p
}

// keepDuration is how long something is kept.
type keepDuration struct {
	flagvalue.Duration
	guess string
}

func (d *keepDuration) Set(s string) error {
	kept, err := duration.ParseRetention(s)
	if err != nil {
		return err
	}
	d.Duration, d.guess = flagvalue.Duration(kept.Length), ""
	if kept.Months > 0 {
		d.guess = fmt.Sprintf("%s: m can mean months or minutes, and was read as months; write %dd for months, or %dmin for minutes", s, kept.Length/duration.Day, kept.Months)
	}
	return nil
}

// String returns a text that Set reads back without a guess.
func (d *keepDuration) String() string {
	switch length := time.Duration(d.Duration); {
	case length == 0:
		return ""
	case length%time.Hour == 0:
		return fmt.Sprintf("%dh", length/time.Hour)
	case length%time.Minute == 0:
		return fmt.Sprintf("%dmin", length/time.Minute)
	}
	return d.Duration.String()
}

// Guess says how an ambiguous value was read.
func (d *keepDuration) Guess() string { return d.guess }
