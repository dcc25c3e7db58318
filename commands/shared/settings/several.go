package settings

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// selectSeveral sets Several if the flags select more than one context: a list in
// --context, or --all-contexts.
func (f *Flags) selectSeveral(file *File) error {
	if f.AllContexts {
		if f.Typed("context") {
			return errors.New("--context and --all-contexts cannot be used together")
		}
		if len(file.Contexts) == 0 {
			return hint.With(errors.New("--all-contexts: no contexts are configured"), "%s", AddContext("NAME"))
		}
		f.Several = slices.Sorted(maps.Keys(file.Contexts))
		return nil
	}
	if _, exact := file.Contexts[f.Context]; exact || !strings.Contains(f.Context, ",") {
		return nil
	}
	for _, name := range splitList(f.Context) {
		name = file.contextName(name)
		if _, err := file.context(name); err != nil {
			return err
		}
		if name == "" || slices.Contains(f.Several, name) {
			return errors.New("--context: a name is empty or repeated")
		}
		f.Several = append(f.Several, name)
	}
	return nil
}

// contextList is the value of --context. A repeated flag adds to the list, because the last one alone could hide a cluster.
type contextList struct{ names *string }

func (l contextList) Type() string   { return "string" }
func (l contextList) String() string { return *l.names }

func (l contextList) Set(name string) error {
	switch {
	case name == NoContexts:
		*l.names = ""
	case *l.names == "" || *l.names == name: // completion parses a line twice
		*l.names = name
	default:
		*l.names += "," + name
	}
	return nil
}

// NoContexts is a value of --context that drops the earlier ones. A user cannot type it.
const NoContexts = "\x00"
