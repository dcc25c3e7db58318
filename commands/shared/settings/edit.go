package settings

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/files/yamledit"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// An Edit changes the contexts and repositories of a configuration file. It rewrites only the lines that
// change, so the comments and the layout of the others stay.
type Edit struct {
	File *File // what the edited text must mean
	doc  *yamledit.Document
}

// NewEdit starts to edit the content of the configuration file at path.
func NewEdit(path string, content []byte) (*Edit, error) {
	file, err := Parse(path, content)
	if err != nil {
		return nil, text.Fault(fmt.Errorf("configuration file %s: %w", path, err))
	}
	return &Edit{File: file, doc: yamledit.New(string(text.Decode(content)))}, nil
}

// Use selects the context that commands use by default.
func (e *Edit) Use(name string) error {
	if _, err := e.File.context(name); err != nil {
		return err
	}
	e.File.Current = name
	e.doc.Set(name, "context")
	return nil
}

// Set adds a context, or changes some of its settings. A setting without values is removed.
func (e *Edit) Set(name string, changes Context) error {
	settings, exists := e.File.Contexts[name]
	if !exists {
		if err := checkContextName(name); err != nil {
			return err
		}
		settings = Context{}
		e.File.Contexts[name] = settings
	}
	for _, key := range ContextSettings() {
		if s, ok := changes[key]; ok {
			e.setSetting(settings, key, s, "contexts", name, key)
		}
	}
	if !settings.namesCluster() {
		return hint.With(fmt.Errorf("context %s needs endpoints", name), "add --endpoints HOST:PORT")
	}
	if (settings["cert"].Values == nil) != (settings["key"].Values == nil) {
		return fmt.Errorf("context %s: --cert and --key must be set together", name)
	}
	return settings.checkNamespace()
}

// setSetting changes a setting both in settings and at its path in the text.
func (e *Edit) setSetting(settings map[string]FileSetting, key string, s FileSetting, path ...string) {
	switch {
	case sameSetting(s, settings[key]):
	case s.Values == nil:
		delete(settings, key)
		e.doc.Remove(path...)
	default:
		settings[key] = s
		s.writeTo(e.doc, path)
	}
}

// Delete removes a context. If it was selected, no context is selected afterwards.
func (e *Edit) Delete(name string) error {
	if _, err := e.File.context(name); err != nil {
		return err
	}
	delete(e.File.Contexts, name)
	e.doc.RemoveWithComments("contexts", name)
	if e.File.Current == name {
		e.File.Current = ""
		e.doc.Remove("context")
	}
	return nil
}

// Rename renames a context. It stays selected, and stays the cluster of the repositories that name it.
func (e *Edit) Rename(from, to string) error {
	settings, err := e.File.context(from)
	if err != nil {
		return err
	}
	if err := checkContextName(to); err != nil {
		return err
	}
	if _, taken := e.File.Contexts[to]; taken {
		return hint.With(fmt.Errorf("context %q already exists in %s", to, e.File.Path), "choose another name, or delete that context first")
	}
	for name, r := range e.File.Repositories {
		if e.File.contextName(r.Context) == from {
			e.SetCluster(name, to)
		}
	}
	delete(e.File.Contexts, from)
	e.File.Contexts[to] = settings
	e.doc.Rename(to, "contexts", from)
	if e.File.Current == from {
		return e.Use(to)
	}
	return nil
}

// Content returns the edited file. It returns an error unless the text is valid and means
// exactly what was asked for: through an anchor, one line can belong to several contexts.
func (e *Edit) Content() ([]byte, error) {
	content, want := []byte(e.doc.String()), e.File
	got, err := Parse(want.Path, content)
	sameContext := func(a, b Context) bool { return maps.EqualFunc(a, b, sameSetting) }
	sameRepository := func(a, b Repository) bool {
		return a.URL == b.URL && a.Context == b.Context && sameContext(a.Settings, b.Settings)
	}
	if err != nil || len(content) > text.MaxFileSize || got.Current != want.Current ||
		!maps.EqualFunc(got.Contexts, want.Contexts, sameContext) || !maps.EqualFunc(got.Repositories, want.Repositories, sameRepository) {
		return nil, hint.With(fmt.Errorf("cannot edit %s without affecting other settings; the file is unchanged", want.Path),
			"make this change in an editor: the file has YAML anchors or an unusual layout")
	}
	return content, nil
}

func sameSetting(a, b FileSetting) bool { return slices.Equal(a.Values, b.Values) }

// checkContextName refuses a name that could not be an item of --context a,b.
func checkContextName(name string) error {
	if strings.ContainsFunc(name, func(r rune) bool { return r == ',' || r <= ' ' }) {
		return errors.New("the name of a context cannot contain commas or spaces")
	}
	return nil
}

func (s FileSetting) writeTo(doc *yamledit.Document, path []string) {
	if s.List {
		doc.SetList(s.Values, path...)
		return
	}
	doc.Set(s.Values[0], path...)
}
