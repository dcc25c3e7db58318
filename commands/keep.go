package commands

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/snapshot/retention"
)

// keepFlags are the flags of a retention policy.
type keepFlags struct {
	retention.Policy
	within  keepDuration
	log     keepDuration
	maxSize byteSize
}

func (k *keepFlags) bind(fs *pflag.FlagSet) {
	fs.IntVar(&k.Last, "keep-last", 0, "keep the newest N backups")
	fs.IntVar(&k.Hourly, "keep-hourly", 0, "keep the newest backup of each hour, for the last N hours that have one")
	fs.IntVar(&k.Daily, "keep-daily", 0, "keep the newest backup of each day, for the last N days that have one")
	fs.IntVar(&k.Weekly, "keep-weekly", 0, "keep the newest backup of each week, for the last N weeks that have one")
	fs.IntVar(&k.Monthly, "keep-monthly", 0, "keep the newest backup of each month, for the last N months that have one")
	fs.IntVar(&k.Yearly, "keep-yearly", 0, "keep the newest backup of each year, for the last N years that have one")
	fs.Var(&k.within, "keep-within", "keep all backups younger than this, such as 36h or 14d")
	fs.Var(&k.log, "keep-log", "keep the log of changes for this long, such as 7d, and the backups that it needs (default since the oldest kept backup)")
	fs.Var(&k.maxSize, "max-size", "maximum total size of the kept backups, such as 50GiB; the oldest are deleted first")
	fs.BoolVar(&k.ByMember, "keep-by-member", false, "apply the --keep-* rules to the backups of each member separately")
}

func (k *keepFlags) policy() retention.Policy {
	p := k.Policy
	p.Within, p.Log, p.MaxSize = time.Duration(k.within.longDuration), time.Duration(k.log.longDuration), int64(k.maxSize)
	return p
}

// keepDuration is how long something is kept. It refuses 6m, because restic reads this as six months.
type keepDuration struct{ longDuration }

func (d *keepDuration) Set(s string) error {
	if found := regexp.MustCompile(`^(\d{1,4})m(\d+[dh])*$`).FindStringSubmatch(s); found != nil {
		n, _ := strconv.Atoi(found[1]) // only digits
		return fmt.Errorf("m can mean months or minutes: write %dd for months, or %dmin for minutes", 31*n, n)
	}
	return d.longDuration.Set(strings.Replace(s, "min", "m", 1))
}

// longDuration is a duration that also accepts days and weeks.
type longDuration time.Duration

func (d *longDuration) Type() string { return "duration" }

func (d *longDuration) String() string {
	if *d == 0 {
		return ""
	}
	return time.Duration(*d).String()
}

func (d *longDuration) Set(s string) error {
	const day = 24 * time.Hour
	invalid := errors.New("want a number with a unit, such as 36h, 14d or 8w")
	for suffix, unit := range map[string]time.Duration{"d": day, "w": 7 * day} {
		if number, ok := strings.CutSuffix(s, suffix); ok {
			n, err := strconv.ParseFloat(number, 64)
			if err != nil || math.IsNaN(n) || n < 0 || n > float64(36500*day/unit) {
				return invalid
			}
			*d = longDuration(n * float64(unit))
			return nil
		}
	}
	parsed, err := time.ParseDuration(s)
	if err != nil || parsed < 0 {
		return invalid
	}
	*d = longDuration(parsed)
	return nil
}
