package jobs

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/retention"
)

// checkRetention returns an error if another job uses the same repository with other retention rules.
// Pruning does not know which job has saved a backup, so the stricter rules would apply to the backups of both.
func (d Directory) checkRetention(file *jobfile.File, s jobSettings) error {
	if s.kind != scheduler.Backup && !s.prunes() {
		return nil
	}
	for _, name := range append(file.Names(), scheduler.Main) { // a job of an earlier release is not in the file
		other, _ := d.resolve(file, name, nil) // a job with a mistake still has its backups
		if name == s.name || !s.competesWith(other) || !s.sharesRepository(other) {
			continue
		}
		differs := func(flag string) bool { return s.effective(flag) != other.effective(flag) }
		if slices.ContainsFunc(strings.Fields(retention.RuleNames), differs) {
			return hint.With(fmt.Errorf("the jobs %s and %s use the same repository with different retention rules, "+
				"so one would delete backups that the other keeps", s.name, name),
				"give each job its own --repository, or give both the same rules in %s", file.Path)
		}
	}
	return nil
}

// competesWith reports whether two jobs must agree on their rules. A prune job is meant for the backups of a job that has none.
func (s jobSettings) competesWith(other jobSettings) bool {
	bothSave := s.kind == scheduler.Backup && other.kind == scheduler.Backup
	return bothSave || (s.prunes() && other.prunes())
}

// prunes reports whether the job deletes backups.
func (s jobSettings) prunes() bool {
	hasRule := slices.ContainsFunc(strings.Fields(retention.RuleNames), func(flag string) bool { return s.effective(flag) != "" })
	return (s.kind == scheduler.Backup || s.kind == scheduler.Prune) && hasRule && s.effective("no-prune") != "true"
}

// sharesRepository reports whether two jobs name the same place. An endpoint that is not set may be any.
func (s jobSettings) sharesRepository(other jobSettings) bool {
	for _, flag := range []string{"s3-endpoint", "azure-endpoint"} {
		if a, b := s.effective(flag), other.effective(flag); a != "" && b != "" && path.Clean(a) != path.Clean(b) {
			return false
		}
	}
	return s.place() != "" && s.place() == other.place()
}

// place returns the location of the job's repository, in a form that is only for comparing.
func (s jobSettings) place() string {
	var below string
	if strings.HasPrefix(s.repository(), "@") {
		_, below, _ = strings.Cut(s.repository(), "/")
	}
	return path.Join(s.configured().URL, below)
}

// effective returns the job's own value of a flag, else that of its repository.
func (s jobSettings) effective(flag string) string {
	return cmp.Or(s.values.First(flag), strings.Join(s.configured().Settings[flag], ","))
}
