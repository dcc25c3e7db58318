package snapshot

import (
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// writeVariables stores the new variables of the job.
func (s *initRun) writeVariables() error {
	names := slices.Sorted(slices.Values(s.variables.Changed))
	err := s.variables.Write()
	if err == nil && len(names) > 0 {
		s.stored = append(s.stored, s.variables.Path+": "+strings.Join(names, ", "))
	}
	return err
}

// noteEdit records how the configuration file differs from the one before this run.
func (s *initRun) noteEdit(file *settings.File) {
	var entries []string
	add := func(entry string, existed bool, before, after map[string]settings.FileSetting) {
		both := map[string]settings.FileSetting{}
		maps.Copy(both, before)
		maps.Copy(both, after)
		changed := slices.DeleteFunc(slices.Sorted(maps.Keys(both)), func(name string) bool { return slices.Equal(before[name].Values, after[name].Values) })
		if !existed {
			entries = append(entries, entry+" (new)")
		} else if len(changed) > 0 {
			entries = append(entries, entry+" ("+strings.Join(changed, ", ")+")")
		}
	}
	before, existed := s.file.Repositories[s.name]
	add(s.named(), existed, before.Settings, file.Repositories[s.name].Settings)
	if existed && before.Context != file.Repositories[s.name].Context {
		entries = append(entries, s.context+" as the context of "+s.named())
	}
	if s.context != "" {
		add("context "+s.context, s.file.Contexts[s.context] != nil, s.file.Contexts[s.context], file.Contexts[s.context])
	}
	if file.Current != s.file.Current {
		entries = append(entries, file.Current+" as the current context")
	}
	if len(entries) > 0 {
		s.stored = append(s.stored, s.file.Path+": "+strings.Join(entries, ", "))
	}
}

// withStored adds to the error of a run what that run has stored, because it is not undone.
func (s *initRun) withStored(err error) error {
	if err == nil {
		return nil
	}
	stored, hasKey := s.stored, exists(s.plan.Key)
	if s.plan.CreatesKey && hasKey {
		stored = append(stored, s.plan.Key+": a new secret key")
	}
	if len(stored) > 0 {
		err = hint.Append(err, "this run has stored the following, which stays:\n- "+strings.Join(stored, "\n- "))
	}
	if hasKey && !s.isInPlayground() {
		err = hint.Append(err, s.adviseKeyCopy())
	}
	return err
}
