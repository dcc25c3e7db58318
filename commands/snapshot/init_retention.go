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

// planRetention adds the default rules to typed ones that select backups, or gives them to a new repository without rules.
func (s *setup) planRetention() {
	isNew := len(s.listing.Clusters()) == 0
	selects := slices.ContainsFunc(s.rules(), func(flag string) bool { return flag != "max-size" && flag != "keep-log" && flag != "keep-by-member" })
	switch {
	case s.hadRules || s.neverPrunes(), !selects && (s.hasRules() || !isNew):
		return
	case s.has("max-size"): // more new backups would push the older ones of the typed rules over the limit
		if !s.has("keep-within") {
			s.a.Warn("with --max-size, your rules replace the default ones. So a save after a mistake can delete the backup from just before it; to prevent that, repeat this command with --keep-within 24h")
		}
		return
	}
	for _, rule := range defaultRules() {
		if !s.flags.FlagSet.Changed(rule.flag) && (isNew || rule.flag != "keep-log") { // that rule would cut an existing change log
			s.setDefault(rule.flag, rule.value)
		}
	}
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
