package jobs

import (
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// Parser reads the settings whose syntax belongs to the commands of etcdkit.
type Parser interface {
	// ReadConfig reads a configuration file. A missing one is empty.
	ReadConfig(path string) (*Config, error)
	// ParseFlags reads flags of a kind's command. Its errors quote no value, because that may be a secret.
	ParseFlags(kind scheduler.Kind, words []string) (jobfile.Values, error)
	// FormatFlags checks the flags among the settings of a job, and returns them as arguments.
	FormatFlags(kind scheduler.Kind, values jobfile.Values) ([]string, error)
	// CheckFlag returns an error if a kind's command lacks a flag.
	CheckFlag(kind scheduler.Kind, name string) error
	// IsSecret reports whether the value of a flag or a key must not be shown.
	IsSecret(name string) bool
	// ReadSecret is a SecretReader with these variables.
	ReadSecret(reference string, environ []string) (string, error)
}

// Config is what jobs use of a configuration file.
type Config struct {
	Current      string // the name of a context
	Contexts     map[string]jobfile.Values
	Repositories map[string]Repository
	// RepositoryName returns the key in Repositories that a typed name means.
	RepositoryName func(typed string) string
	// ContextName returns the key in Contexts that a typed name means.
	ContextName func(typed string) string
	// RepositoryOfContext returns the name of the repository that a context has, or "".
	RepositoryOfContext func(context string) string
}

// Repository is a place for backups.
type Repository struct {
	URL      string
	Settings jobfile.Values // by flag
	// KnowsCluster means that saves use Context, or without one the etcd of this machine, whatever the current context is.
	KnowsCluster bool
	Context      string
	// IsAt reports whether a location names the repository. Only one of a Config has it.
	IsAt func(location string) bool
}
