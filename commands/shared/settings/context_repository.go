package settings

import (
	"slices"

	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// RepositoryOfContext returns the repository that a context names. Else it returns, of those that belong to the context,
// the main one or the only one. It returns "" if there is no such repository.
func (f *File) RepositoryOfContext(name string) string {
	name = f.contextName(name)
	named, own := f.Contexts[name].repository(), f.RepositoriesOf(name)
	switch {
	case named != "":
		return named
	case slices.Contains(own, scheduler.Repository):
		return scheduler.Repository
	case len(own) == 1:
		return own[0]
	}
	return ""
}

// ContextName returns the name of a context as the file spells it, or name if there is none.
func (f *File) ContextName(name string) string { return f.contextName(name) }
