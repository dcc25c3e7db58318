package jobfile

import (
	"fmt"
	"maps"
	"slices"

	"github.com/etcdkit/etcdkit/internal/files/yamledit"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// With returns the file with changed settings of a job. Comments and the other lines stay.
func (f *File) With(name string, changes Values) (*File, error) {
	want := f.stored()
	content := f.content
	for _, key := range append(Keys(), changes.Flags()...) {
		values, isChanged := changes[key]
		switch {
		case !isChanged || slices.Equal(values, want[name][key]):
		case isKey(key):
			content = withEntry(content, values, keyJobs, name, key)
		default:
			content = withEntry(content, values, keyJobs, name, keyFlags, key)
		}
	}
	want[name], _ = f.Settings(name, nil, changes) // the change may correct a mistake
	return f.edited(content, want, f.shared)
}

// WithShared returns the file with changed settings for all jobs.
func (f *File) WithShared(changes Values) (*File, error) {
	content, want := f.content, maps.Clone(f.shared)
	for key, values := range changes {
		if !slices.Equal(values, want[key]) || f.sharedMistake != nil {
			content = withEntry(content, values, key)
		}
		want[key] = values
		if values == nil {
			delete(want, key)
		}
	}
	return f.edited(content, f.stored(), want)
}

// Without returns the file without a job.
func (f *File) Without(name string) (*File, error) {
	if !f.Has(name) {
		return f, nil
	}
	want := f.stored()
	delete(want, name)
	return f.edited(withEntry(f.content, nil, keyJobs, name), want, f.shared)
}

// withEntry sets the entry at a path of a YAML text, or removes it if values is nil.
func withEntry(content string, values []string, path ...string) string {
	doc := yamledit.New(content)
	switch {
	case values == nil:
		doc.Remove(path...)
	case len(values) == 1:
		doc.Set(values[0], path...)
	default:
		doc.SetList(values, path...)
	}
	return doc.String()
}

// stored returns the valid settings of each job.
func (f *File) stored() map[string]Values {
	all := map[string]Values{}
	for _, name := range f.Names() {
		all[name], _ = f.Settings(name, nil, nil)
	}
	return all
}

// edited returns an error unless the content means exactly what is wanted: through an anchor, one line can belong to several jobs.
func (f *File) edited(content string, want map[string]Values, shared Values) (*File, error) {
	edited, err := Parse(f.Path, []byte(content))
	isSame := func(a, b Values) bool { return maps.EqualFunc(a, b, slices.Equal) }
	if err != nil || !maps.EqualFunc(edited.stored(), want, isSame) || !isSame(edited.shared, shared) {
		return nil, hint.With(fmt.Errorf("cannot edit %s without affecting other settings; the file is unchanged", f.Path),
			"the file has YAML anchors or an unusual layout: make this change in an editor, and repeat the command without flags")
	}
	return edited, nil
}

// Equal reports whether two files have the same text.
func (f *File) Equal(other *File) bool { return f.content == other.content }

// Write replaces the file atomically. It is private, because a ping URL is a secret.
func (f *File) Write() error { return scheduler.ReplaceFile(f.Path, f.content, 0o600) }
