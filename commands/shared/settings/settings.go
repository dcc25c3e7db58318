package settings

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// A Setting is the value that a flag has in this run, and where it came from.
type Setting struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Source string `json:"source"` // flag, variable NAME, configuration file, or default
}

// Settings returns the value of every flag of fs that a variable can set, and the namespace of the
// context, sorted by name and without secrets. Call Fill first.
func (f *Flags) Settings(fs *pflag.FlagSet) []Setting {
	var all []Setting
	fs.VisitAll(func(flag *pflag.Flag) {
		if flag.Annotations[envMark] == nil {
			return
		}
		value := flag.Value.String()
		if isClusterSetting(flag.Name) {
			value = f.setting(flag.Name).String()
		}
		all = append(all, Setting{Name: flag.Name, Value: redactValue(flag.Name, value), Source: f.Origin(flag.Name).String()})
	})
	if namespace := f.File.Contexts[f.SelectedContext()].Namespace(); namespace != "" {
		all = append(all, Setting{Name: NamespaceSetting, Value: namespace, Source: Origin{Source: FromFile}.String()})
	}
	slices.SortStableFunc(all, func(a, b Setting) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// String returns a setting as a flag shows it.
func (s FileSetting) String() string {
	text := strings.Join(s.Values, ",")
	if s.List {
		return "[" + text + "]"
	}
	return text
}
