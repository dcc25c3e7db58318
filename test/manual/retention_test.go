package manual

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	configcmd "github.com/etcdkit/etcdkit/commands/config"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// The timers and CronJobs save every hour, and so do the cron lines of the guides. Each documented policy must then
// keep a day of hourly backups: after a mistake, the choice must not be the newest backup or yesterday's.
func TestDocumentedPoliciesKeepHourlyBackups(t *testing.T) {
	t.Parallel()
	for file, schedule := range map[string]string{"systemd/etcdkit-backup.timer": "OnCalendar=hourly", "kubernetes/base/backup.yaml": `schedule: "17 * * * *"`} {
		if raw, err := os.ReadFile("../../packaging/" + file); err != nil || !strings.Contains(string(raw), schedule) {
			t.Errorf("%s does not save every hour: %v", file, err)
		}
	}
	found := 0
	for name, text := range documents(t) {
		for _, settings := range policiesIn(text) {
			found++
			if kept := keptOfADay(t, settings); kept < 24 {
				t.Errorf("%s: %q keeps %d of the last 24 hourly backups", name, settings, kept)
			}
		}
	}
	if found < 6 {
		t.Errorf("found only %d policies", found)
	}
}

// documents returns the texts that contain policies, by name.
func documents(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{"config example": configcmd.Example}
	for _, root := range []string{"../../README.md", "../../docs", "../../packaging"} {
		err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() || !slices.Contains([]string{".md", ".yaml", ".service", ".example"}, filepath.Ext(path)) {
				return err
			}
			raw, err := os.ReadFile(path)
			all[path] = strings.ReplaceAll(string(raw), "\\\n", " ")
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// policiesIn returns the rules of each policy in a text, as name and value of flags. It omits a "snapshot prune" with only
// --keep-last, which says itself how many backups it keeps, or with only --keep-log, which is about the log.
func policiesIn(text string) (all [][][2]string) {
	flag := regexp.MustCompile("--(keep-[a-z]+|max-size) ([^\\s`]+)")
	for _, line := range regexp.MustCompile("etcdkit snapshot (?:save|prune) [^\\n|`]*--keep-[a-z]+ \\d[^\\n|`]*").FindAllString(text, -1) {
		var rules [][2]string
		for _, m := range flag.FindAllStringSubmatch(line, -1) {
			rules = append(rules, [2]string{m[1], m[2]})
		}
		if !strings.Contains(line, " prune ") || len(rules) > 1 || (rules[0][0] != "keep-last" && rules[0][0] != "keep-log") {
			all = append(all, rules)
		}
	}
	setting := regexp.MustCompile(`(keep[A-Z][a-z]+): (\S+)`)
	for _, block := range regexp.MustCompile(`(?m)(^ +keep[A-Z][a-z]+: \S+\n)+`).FindAllString(text, -1) {
		var rules [][2]string
		for _, m := range setting.FindAllStringSubmatch(block, -1) {
			rules = append(rules, [2]string{"keep-" + strings.ToLower(strings.TrimPrefix(m[1], "keep")), m[2]})
		}
		all = append(all, rules)
	}
	return all
}

// keptOfADay returns how many of the last 24 hourly backups a policy keeps.
func keptOfADay(t *testing.T, rules [][2]string) (kept int) {
	t.Helper()
	given := sources.Inputs{Settings: settings.Layer{}}
	for _, r := range rules {
		given.Settings[r[0]] = settings.Value{Values: []string{r[1]}, Origin: settings.Origin{Source: settings.FromFlag}}
	}
	repo, err := sources.Merge(given, sources.Configuration{}, "backups/")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 1, 31, 10, 30, 0, 0, time.UTC)
	var backups []*repository.Backup
	for hours := 24 * 60; hours > 0; hours-- {
		m := repository.Manifest{Schema: repository.Schema, CreatedAt: now.Add(-time.Duration(hours) * time.Hour), Quorum: true, Examined: true}
		m.RevisionBefore, m.RevisionAfter = int64(10_000-hours), int64(10_000-hours)
		backups = append(backups, &repository.Backup{Manifest: m})
	}
	for _, d := range repo.Keep.Split(backups, now) {
		if d.Keep && now.Sub(d.Backup.CreatedAt) <= 24*time.Hour {
			kept++
		}
	}
	return kept
}

func TestEachRuleIsASettingOfARepository(t *testing.T) {
	t.Parallel()
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	(&sources.RepoFlags{FlagSet: flags}).BindKeep()
	flags.VisitAll(func(f *pflag.Flag) {
		if !slices.Contains(settings.RepositorySettings(), f.Name) {
			t.Errorf("--%s has no key in the configuration file", f.Name)
		}
	})
}
