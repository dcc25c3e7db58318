package sources

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/internal/duration"
	"github.com/etcdkit/etcdkit/snapshot/retention"
)

func isKeepFlag(flag string) bool { return slices.Contains(strings.Fields(retention.RuleNames), flag) }

// BindKeep defines the flags of a retention policy.
func (f *RepoFlags) BindKeep() {
	fs := f.FlagSet
	fs.Int("keep-last", 0, "keep the newest N backups")
	fs.Int("keep-hourly", 0, "keep the newest backup of each hour, for the last N hours that have one")
	fs.Int("keep-daily", 0, "keep the newest backup of each day, for the last N days that have one")
	fs.Int("keep-weekly", 0, "keep the newest backup of each week, for the last N weeks that have one")
	fs.Int("keep-monthly", 0, "keep the newest backup of each month, for the last N months that have one")
	fs.Int("keep-yearly", 0, "keep the newest backup of each year, for the last N years that have one")
	fs.Var(&keepFlag{}, "keep-within", "keep all backups younger than this, such as 36h or 14d")
	fs.Var(&keepFlag{}, "keep-log", "keep the change log for this long, such as 7d, and the backups that it needs (default since the oldest kept backup)")
	fs.Var(new(flagvalue.Bytes), "max-size", "maximum total size of the kept backups, such as 50GiB; the oldest are deleted first")
	fs.Bool("keep-by-member", false, "apply the --keep-* rules to the backups of each member separately")
	f.UseStoredRules()
}

// UseStoredRules gives a repository that is written as @NAME its retention rules.
func (f *RepoFlags) UseStoredRules() { f.use(strings.Fields(retention.RuleNames)...) }

// keepDuration is how long something is kept.
type keepDuration time.Duration

func (d *keepDuration) Set(s string) error {
	kept, err := duration.ParseRetention(s)
	*d = keepDuration(kept.Length)
	return err
}

// String returns a text that Set reads back without a guess.
func (d *keepDuration) String() string {
	switch length := time.Duration(*d); {
	case length == 0:
		return ""
	case length%time.Hour == 0:
		return fmt.Sprintf("%dh", length/time.Hour)
	case length%time.Minute == 0:
		return fmt.Sprintf("%dmin", length/time.Minute)
	default:
		return length.String()
	}
}

// guessOf says how an ambiguous duration is read. It returns "" for a clear one.
func guessOf(s string) string {
	kept, _ := duration.ParseRetention(s)
	if kept.Months == 0 {
		return ""
	}
	return fmt.Sprintf("%s: m can mean months or minutes, and was read as months; write %dd for months, or %dmin for minutes", s, kept.Length/duration.Day, kept.Months)
}

// keepFlag is a keepDuration as the value of a flag.
type keepFlag struct {
	keepDuration
	typed string
}

func (k *keepFlag) Type() string { return "duration" }

func (k *keepFlag) Set(s string) error {
	k.typed = s
	return k.keepDuration.Set(s)
}

// Guess implements [app.Guesser].
func (k *keepFlag) Guess() string { return guessOf(k.typed) }
