package settings

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// RepositorySettings returns the sorted flags that a repository can store.
func RepositorySettings() []string { return slices.Sorted(maps.Values(repositoryFlags())) }

// RepositoryChanges returns given settings in the form in which a repository stores them. Those in unset have no values.
func RepositoryChanges(given map[string]FileSetting, unset []string) (map[string]FileSetting, error) {
	changes, known := map[string]FileSetting{}, RepositorySettings()
	for _, name := range slices.Sorted(maps.Keys(given)) {
		s := FileSetting{Values: slices.Clone(given[name].Values), List: given[name].List}
		for i, text := range s.Values {
			var err error
			s.Values[i], err = storableInRepository(name, text)
			if err != nil {
				return nil, fmt.Errorf("--%s: %w", name, err)
			}
		}
		changes[name] = s
	}
	for _, name := range unset {
		if !slices.Contains(known, name) {
			return nil, hint.With(fmt.Errorf("--unset: unknown setting %q", name), "%s", Known("settings", known, name))
		}
		if _, isGiven := given[name]; isGiven {
			return nil, fmt.Errorf("--%[1]s cannot be used with --unset %[1]s", name)
		}
		changes[name] = FileSetting{}
	}
	return changes, nil
}

// storableInRepository returns a value in a form that works in every folder and contains no secret.
func storableInRepository(flag, text string) (string, error) {
	prefix := map[string]string{"s3-sse": "c:", "s3-proxy": "file:"}[flag]
	path, hasPrefix := strings.CutPrefix(text, prefix)
	info, err := os.Stat(path)
	switch {
	case text == "":
		return "", hint.With(errors.New("the value is empty"), "to remove the setting, use --unset %s", flag)
	case flag == "include":
		return filepath.Abs(text)
	case prefix != "" && hasPrefix, slices.Contains([]string{"s3-ca-file", "identity", "sign-with", "sign-password-file"}, flag),
		err == nil && (flag == "encrypt-to" || flag == "trust"):
		if err != nil || !info.Mode().IsRegular() {
			return "", errors.New("want the name of an existing file") // the value may be the secret itself
		}
		path, err = filepath.Abs(path)
		return prefix + path, err
	case (flag == "s3-proxy" || IsEndpointFlag(flag)) && strings.Contains(text, "@"):
		return "", hint.With(errors.New("refusing to store a secret in the configuration file"), "remove the credentials from the URL; --s3-proxy also accepts file:PATH or env:NAME")
	}
	return text, nil
}

// SetRepository adds a repository, or changes some of its settings, and its URL unless the new one is "". A setting
// without values is removed.
func (e *Edit) SetRepository(name string, changes Repository) error {
	if name == "" || strings.ContainsFunc(name, func(r rune) bool { return r == '/' || r <= ' ' }) {
		return errors.New("the name of a repository cannot be empty, or contain slashes or spaces")
	}
	r, exists := e.File.Repositories[name]
	if !exists && changes.URL == "" {
		return fmt.Errorf("missing URL for the new repository @%s", name)
	}
	if !exists {
		r.Settings = map[string]FileSetting{}
	}
	if changes.URL != "" && r.URL != changes.URL {
		r.URL = changes.URL
		e.doc.Set(r.URL, "repositories", name, "url")
	}
	for _, flag := range RepositorySettings() {
		if s, ok := changes.Settings[flag]; ok {
			e.setSetting(r.Settings, flag, s, "repositories", name, RepositoryKey(flag))
		}
	}
	e.File.Repositories[name] = r
	return nil
}

// DeleteRepository removes a repository from the file.
func (e *Edit) DeleteRepository(name string) error {
	if _, exists := e.File.Repositories[name]; !exists {
		err := fmt.Errorf("unknown repository %q", name)
		if strings.Contains(name, "/") { // not shown, because a URL can contain credentials
			err = errors.New("want the name of a repository, not its URL")
		}
		return hint.With(err, "%s", Known("repositories", slices.Sorted(maps.Keys(e.File.Repositories)), name))
	}
	delete(e.File.Repositories, name)
	e.doc.RemoveWithComments("repositories", name)
	return nil
}

// ContextsOf returns the sorted contexts that name a repository.
func (f *File) ContextsOf(repository string) []string {
	names := []string{}
	for _, name := range slices.Sorted(maps.Keys(f.Contexts)) {
		if repository != "" && f.Contexts[name].repository() == repository {
			names = append(names, name)
		}
	}
	return names
}
