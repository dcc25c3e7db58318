package sources

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"aead.dev/minisign"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// StoredRules says when a command uses the retention rules of a configured repository.
type StoredRules int

// The values of StoredRules.
const (
	RulesAlways StoredRules = iota // also if a path or a URL names the repository
	RulesByName                    // only for @NAME
	RulesNever
)

// Inputs are what the command line and the variables say about a repository.
type Inputs struct {
	// Settings has each setting that the command uses, by the name of its flag. The others are not even read from the file.
	Settings settings.Layer
	Rules    StoredRules
	Deletes  bool // the command deletes backups even without rules
}

// Repo is a location with the settings that apply to it.
type Repo struct {
	Options
	Path     string         // as it was typed, with the URL in place of @NAME
	Settings settings.Layer // the texts of Options, with their origins
	Name     string         // of the configured repository at Path, or ""
	IsNamed  bool           // the user has written @NAME
	Remarks  hint.Remarks   // about the settings that a path or a URL has got
	Outage   *store.Outage  // of all stores that are opened with these settings

	deletes bool
	prefix  string               // of the flags
	key     *minisign.PrivateKey // of SignWith, read once, because decrypting it is slow

	keyFiles map[string][]byte // the content of those that were read, by path; a pipe can be read only once
}

// Configuration is what a merge knows besides the command line.
type Configuration struct {
	File *settings.File
	// OfName returns the file that has a repository, which is File unless that hides the file of the backup job.
	OfName    func(name string) *settings.File
	Variables *cli.Env               // only its variables are read
	IsMissing func(path string) bool // a key file does not exist
}

// errUnknownRepository means that no file has the @NAME of a location.
var errUnknownRepository = errors.New("is not in the configuration file")

// Merge returns a location with its settings. Each setting comes from its flag, else from its variable, else from the
// configured repository at that location. Merge changes none of its arguments.
func Merge(given Inputs, c Configuration, location string) (*Repo, error) {
	r, err := given.at(location)
	if err != nil {
		return nil, err
	}
	rest, isNamed := strings.CutPrefix(location, "@")
	if !isNamed {
		return r, cmp.Or(r.inherit(c), r.addRules(c, given.Rules))
	}
	name, below, _ := strings.Cut(rest, "/")
	file := c.OfName(name)
	r.Name, r.IsNamed = file.RepositoryName(name), true
	stored, exists := file.Repositories[r.Name]
	if !exists {
		return r, fmt.Errorf("repository @%s %w", r.Name, errUnknownRepository)
	}
	r.Path = store.WithSlash(stored.URL) + below
	for _, flag := range slices.Sorted(maps.Keys(stored.Settings)) {
		if r.lacks(flag) && (given.Rules != RulesNever || !isKeepFlag(flag)) {
			err = cmp.Or(err, r.take(file, r.Name, flag))
		}
	}
	return r, err
}

// at returns a location with the given settings alone.
func (g Inputs) at(location string) (*Repo, error) {
	r := &Repo{Path: location, Settings: maps.Clone(g.Settings), keyFiles: map[string][]byte{}, Outage: &store.Outage{}}
	for _, flag := range slices.Sorted(maps.Keys(g.Settings)) {
		if value := g.Settings[flag].FileSetting; len(value.Values) > 0 {
			if err := r.set(flag, value); err != nil {
				return nil, cli.Usagef("--%s: %v", flag, err)
			}
		}
	}
	r.deletes = g.Deletes || !r.Keep.IsZero()
	return r, nil
}

// uses reports whether the command uses a setting.
func (r *Repo) uses(flag string) bool {
	_, isUsed := r.Settings[flag]
	return isUsed
}

// lacks reports whether the command uses a setting that has no value yet.
func (r *Repo) lacks(flag string) bool {
	return r.uses(flag) && r.Settings[flag].Origin.Source == settings.FromDefault
}

// take sets a setting to its value in a configured repository.
func (r *Repo) take(file *settings.File, name, flag string) error {
	value := file.Repositories[name].Settings[flag]
	if err := r.set(flag, value); err != nil {
		return badRepositorySetting(file, name, flag, err)
	}
	r.Settings[flag] = settings.Value{FileSetting: value, Origin: settings.Origin{Source: settings.FromFile}}
	if _, isDuration := r.fields()[flag].(*keepDuration); isDuration && guessOf(value.Values[0]) != "" {
		r.Remarks.Warn("--%s %s", flag, guessOf(value.Values[0]))
	}
	return nil
}

// storedArguments returns the flags that repeat a setting from the file, or nil if it has another origin.
func (r *Repo) storedArguments(flag string) []string {
	s := r.Settings[flag]
	if s.Origin.Source != settings.FromFile {
		return nil
	}
	switch field := r.fields()[flag].(type) {
	case *[]string:
		return settings.Arguments(flag, *field...)
	case *bool:
		if *field {
			return []string{"--" + flag}
		}
		return nil
	}
	return settings.Arguments(flag, s.Values...)
}
