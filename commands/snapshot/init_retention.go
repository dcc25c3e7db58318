package snapshot

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// keepRule is a flag of a retention policy.
type keepRule struct{ flag, value string }

func defaultRules() []keepRule {
	return []keepRule{
		{"keep-within", "24h"}, // else a save after a mistake displaces the backup from before it
		{"keep-hourly", "48"},
		{"keep-daily", "14"},
		{"keep-weekly", "8"},
		{"keep-log", "7d"}, // else one backup with --keep holds the change log for ever
	}
}

// rules returns the names of the retention rules of the repository, both stored and typed.
func (s *setup) rules() []string {
	return slices.DeleteFunc(strings.Fields(sources.KeepFlagNames), func(flag string) bool { return !s.has(flag) })
}

func (s *setup) hasRules() bool { return len(s.rules()) > 0 }

// neverPrunes reports whether the repository is to stay without rules, so that its job needs only the permission to write.
// A repeated run does not need the flag again.
func (s *setup) neverPrunes() bool { return !s.hasRules() && (s.flags.noPrune || s.wasSetUp) }

// checkNoPrune refuses --no-prune for a repository with rules. file is where the repository is stored.
func (s *setup) checkNoPrune(file string) error {
	rules := s.rules()
	if !s.flags.noPrune || len(rules) == 0 {
		return nil
	}
	if i := slices.IndexFunc(rules, s.flags.FlagSet.Changed); i >= 0 {
		return cli.Usage(hint.With(fmt.Errorf("--no-prune cannot be used with --%s", rules[i]), "give the rules to snapshot prune, on the machine that may delete"))
	}
	return cli.Guard(hint.With(fmt.Errorf("refusing to remove the retention rules of %s in %s", mainRepository, file),
		"for a job that does not prune, remove them first:%s",
		hint.Command("etcdkit", "config", "set-repository", strings.TrimPrefix(mainRepository, "@"), "--config", file, "--unset", strings.Join(rules, ","))))
}

// planRetention gives a new repository the default rules, or warns if typed ones are weaker.
func (s *setup) planRetention() {
	if !s.hasRules() && !s.neverPrunes() && len(s.listing.Clusters()) == 0 {
		for _, rule := range defaultRules() {
			s.setDefault(rule.flag, rule.value)
		}
	}
	if s.has("keep-within") || !slices.ContainsFunc(s.rules(), s.flags.FlagSet.Changed) {
		return
	}
	warning := "your retention rules replace all default rules, including --keep-within 24h"
	if p := s.flags.Retention.Rules(); max(p.Last, p.Hourly, p.Daily, p.Weekly, p.Monthly, p.Yearly) > 0 {
		warning += ". So a save after a mistake can delete the backup from just before it; to prevent that, repeat this command with --keep-within 24h"
	}
	s.a.Warn("%s", warning)
}

// advisePruning says who must prune if the job does not.
func (s *setup) advisePruning() string {
	command := []string{"etcdkit", "snapshot", "prune", mainRepository}
	for _, rule := range defaultRules() {
		command = append(command, "--"+rule.flag, rule.value)
	}
	return "this machine deletes no backup. Prune regularly on a machine whose credentials may read and delete:" +
		hint.Command(append(command, "--config", s.file.Path)...)
}
