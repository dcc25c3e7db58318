package settings

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

const (
	repositoryVariable = nativePrefix + "REPOSITORY"
	// RepositorySetting is the setting of a context that names its repository.
	RepositorySetting = "repository"
)

// ErrNoRepository means that neither the variable nor the configuration file names any repository.
var ErrNoRepository = errors.New("no repository is configured")

// DefaultRepository is the repository of commands that do not name one.
type DefaultRepository struct {
	Location  string // @NAME, or a folder or bucket that ends with a slash
	Reason    string // why it is the default
	OfContext bool   // the context in use names it
}

// DefaultRepository returns the repository of the variable, else that of the cluster, else the only one. It returns an
// error if that repository may belong to another cluster. Call Fill first.
func (f *Flags) DefaultRepository(env *cli.Env) (DefaultRepository, error) {
	if f.byDefault.Location != "" {
		return f.byDefault, nil
	}
	own, err := f.repositoryInFile()
	location := strings.TrimSpace(env.Getenv(repositoryVariable)) // a file with variables may have the line ends of Windows
	if f.isUnclear && len(f.File.Contexts) > 0 && (location != "" || !errors.Is(err, ErrNoRepository)) {
		return DefaultRepository{}, f.Unusable()
	}
	typed := f.Typed("context")
	if location == "" || (typed && own.OfContext) { // a typed context overrides the variables for a cluster
		return own, err
	}
	if before, _, found := strings.Cut(location, "@"); found && strings.Contains(before, ":") {
		return DefaultRepository{}, fmt.Errorf("invalid %s: want a directory, s3://BUCKET/PREFIX/ or @NAME, without credentials", repositoryVariable)
	}
	if !strings.HasPrefix(location, "@") {
		location = store.WithSlash(location)
	}
	switch {
	case own.Location == location:
		return own, nil
	case typed, !own.OfContext && f.isOfAnotherContext(location):
		return DefaultRepository{}, hint.With(fmt.Errorf("no repository given, and %s may belong to another cluster than context %s", repositoryVariable, f.context),
			"name the repository, or unset %s", repositoryVariable)
	case !own.OfContext:
		return DefaultRepository{Location: location, Reason: "from " + repositoryVariable}, nil
	}
	return DefaultRepository{}, hint.With(fmt.Errorf("%s is %s, but %s is %s", repositoryVariable, location, own.Reason, own.Location),
		"name the repository, or unset %s", repositoryVariable)
}

// repositoryInFile returns the repository of the context, or the only repository of a file with at most one cluster.
func (f *Flags) repositoryInFile() (none DefaultRepository, err error) {
	names := slices.Sorted(maps.Keys(f.File.Repositories))
	name := cmp.Or(f.context, f.leftOut)
	settings := f.File.Contexts[name]
	own := settings.repository()
	if len(names) == 0 && own == "" {
		return none, ErrNoRepository
	}
	choose := "name one of: @" + strings.Join(names, ", @")
	isOnlyOne := len(names) == 1 && len(f.File.Contexts) <= 1
	var ofCluster string
	if f.ReachedContext() != "" {
		ofCluster = f.File.RepositoryOfContext(name)
	}
	switch {
	case len(f.File.Contexts) > 0 && f.usesNode() && len(f.File.RepositoriesOf("")) > 0:
		return DefaultRepository{Location: "@" + scheduler.Repository, Reason: "the repository of this node"}, nil
	case len(f.File.Contexts) > 0 && f.ReachedContext() == "":
		return none, hint.With(errors.New("no repository given, and the cluster is not selected by a context"), "%s", choose)
	case own != "":
		if err := f.File.CheckRepositoryOf(settings); err != nil {
			return none, err
		}
		if other := f.File.otherClusterAt(f.File.Repositories[own].URL, settings); other != "" {
			return none, hint.With(fmt.Errorf("no repository given, and the contexts %s and %s share @%s", name, other, own), "give each cluster its own repository, or %s", choose)
		}
		return DefaultRepository{Location: "@" + own, Reason: "the repository of context " + name, OfContext: true}, nil
	case isOnlyOne:
		return DefaultRepository{Location: "@" + names[0], Reason: "the only configured repository"}, nil
	case ofCluster == scheduler.Repository: // as long as it was the only one, it was not OfContext
		return DefaultRepository{Location: "@" + scheduler.Repository, Reason: "the repository of context " + name}, nil
	case ofCluster != "" && (!f.ActsOnNode || f.Typed("context")):
		return DefaultRepository{Location: "@" + ofCluster, Reason: "the repository of context " + name, OfContext: true}, nil
	case name == "":
		return none, hint.With(errors.New("no repository given, and several are configured"), "set %s, or %s", repositoryVariable, choose)
	}
	return none, hint.With(fmt.Errorf("no repository given, and context %s does not name one", name), "%s\nor set the default of this context:%s",
		choose, hint.Command("etcdkit", "config", "set-context", name, "--repository", "NAME"))
}

// usesNode reports whether the run is about the etcd that commands find on this machine. It compares only settings,
// because the repository can select the connection, and must be found while the cluster is down.
func (f *Flags) usesNode() bool {
	if (f.ActsOnNode && !f.Typed("context")) || f.addressOrigin().Source == FromDefault {
		return !f.IgnoreContext || f.context == ""
	}
	node := ConnectionSettings{Conn: etcd.Config{Endpoints: f.Node().ClientURLs()}}
	isOfNode := func(endpoint string) bool { return node.lists([]string{endpoint}) }
	return f.ReachedContext() == "" && f.DiscoverySRV == "" && slices.ContainsFunc(f.Conn.Endpoints, isOfNode)
}

// isOfAnotherContext reports whether this run uses a context, and the file assigns location to another cluster.
func (f *Flags) isOfAnotherContext(location string) bool {
	if name, ok := strings.CutPrefix(location, "@"); ok {
		location = f.File.Repositories[f.File.RepositoryName(strings.TrimSuffix(name, "/"))].URL
	}
	settings := f.File.Contexts[f.ContextInUse()]
	return settings != nil && f.File.otherClusterAt(location, settings) != ""
}

// otherClusterAt returns a context with a repository at location and with other endpoints than c, or "".
func (f *File) otherClusterAt(location string, c Context) string {
	for _, name := range slices.Sorted(maps.Keys(f.Contexts)) {
		other := f.Contexts[name]
		sameCluster := slices.Equal(other.endpoints(), c.endpoints()) && other.first("discovery-srv") == c.first("discovery-srv")
		isAt := func(r Repository) bool { return r.Context == name && r.IsAt(location) }
		if (f.Repositories[other.repository()].IsAt(location) || slices.ContainsFunc(slices.Collect(maps.Values(f.Repositories)), isAt)) && !sameCluster {
			return name
		}
	}
	return ""
}

// IsAt reports whether location is another spelling of the repository's folder or bucket. It does not
// follow links, because the disk of a repository that this run does not use may hang.
func (r Repository) IsAt(location string) bool {
	own, ownErr := filepath.Abs(r.URL)
	other, otherErr := filepath.Abs(location)
	return r.URL != "" && (r.URL == location || (ownErr == nil && otherErr == nil && own == other))
}

// repository returns the name of the context's repository, or "".
func (c Context) repository() string { return strings.TrimPrefix(c.first(RepositorySetting), "@") }

// CheckRepositoryOf returns an error if a context names a repository that the file does not have.
func (f *File) CheckRepositoryOf(c Context) error {
	if _, ok := f.Repositories[c.repository()]; ok || c.first(RepositorySetting) == "" {
		return nil
	}
	return hint.With(fmt.Errorf("unknown repository %q: want the name of a configured repository", c.repository()), "%s\nto add one, run:%s",
		Known("repositories", slices.Sorted(maps.Keys(f.Repositories)), c.repository()), hint.Command("etcdkit", "config", "set-repository", "NAME", "URL"))
}
