// Package jobfile reads and edits jobs.yaml, which has the scheduled jobs of a machine.
//
// viper reads the file, and layers the defaults of a kind, the file and the typed flags. viper folds the case of keys, splits
// them at dots and converts types, so the decoder of this package refuses whatever that would change. A mistake in one
// job does not affect the others.
package jobfile

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/viper"

	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// The keys of a job, except its flags.
const (
	KeyKind        = "kind"
	KeySchedule    = "schedule"
	KeyRepository  = "repository"
	KeyPingURL     = "ping-url"
	KeyFailURL     = "ping-fail-url"
	KeyChatURL     = "chat-url"
	KeyRetryFor    = "retry-for"
	KeyMetricsFile = "metrics-file"
	KeyTimeLimit   = "time-limit"

	keyJobs  = "jobs"
	keyFlags = "flags"
)

// Keys returns the keys of a job, except its flags.
func Keys() []string {
	return []string{KeyKind, KeySchedule, KeyRepository, KeyPingURL, KeyFailURL, KeyChatURL, KeyMetricsFile, KeyTimeLimit, KeyRetryFor}
}

// Values are settings of one job, by key or by the name of a flag of its command. As a change, nil removes a setting.
type Values map[string][]string

// First returns the first value of a setting, or "".
func (v Values) First(name string) string {
	if len(v[name]) == 0 {
		return ""
	}
	return v[name][0]
}

// Flags returns the sorted names of the settings that are flags of the job's command.
func (v Values) Flags() []string { return slices.DeleteFunc(slices.Sorted(maps.Keys(v)), isKey) }

func isKey(name string) bool { return slices.Contains(Keys(), name) }

func isName(word string) bool {
	return regexp.MustCompile(`^` + scheduler.NamePattern + `$`).MatchString(word)
}

// CheckName returns an error if a job cannot have a name.
func CheckName(name string) error {
	const longest = 64 // it becomes part of the names of units
	if !isName(name) || len(name) > longest {
		return fmt.Errorf("invalid job name %q: want up to %d lowercase letters, digits and hyphens, with a letter first", name, longest)
	}
	return nil
}

// File is the content of a jobs.yaml.
type File struct {
	Path string

	content  string
	values   *viper.Viper
	mistakes map[string]error // has each job; nil for one without a mistake

	shared        Values
	sharedMistake error
}

// Read reads a file that no other user can change. A missing file has no jobs.
func Read(path string) (*File, error) {
	raw, err := regular.ReadFile(path, text.MaxFileSize)
	if errors.Is(err, fs.ErrNotExist) {
		return Parse(path, nil)
	}
	if err == nil {
		err = CheckTrusted(path)
	}
	if err != nil {
		return nil, err
	}
	return Parse(path, raw)
}

// IsAt reports whether a file is meant to have jobs: by its name, or because it has their key at the top.
func IsAt(path string) bool {
	raw, _ := regular.ReadFile(path, text.MaxFileSize) // the caller reads it again, and reports the error
	return filepath.Base(path) == scheduler.JobsFile || regexp.MustCompile(`(?m)^\{?"?`+keyJobs+`"?:`).Match(text.Decode(raw))
}

// CheckTrusted returns an error if another user can change a file that a job obeys.
func CheckTrusted(path string) error {
	if who := owner.WritableByOthers(path); who != "" {
		return hint.With(fmt.Errorf("refusing to use %s: %s", path, who), "check its content, then let only this user or root write to the file and its directory")
	}
	return nil
}

// Parse decodes the content of the file at a path.
func Parse(path string, raw []byte) (*File, error) {
	f := &File{Path: path, content: string(text.Decode(raw)), mistakes: map[string]error{}, shared: Values{}}
	f.values = viper.NewWithOptions(viper.WithDecoderRegistry(decoder{f}))
	f.values.SetConfigType("yaml")
	if err := f.values.ReadConfig(strings.NewReader(f.content)); err != nil {
		if wrapper, ok := errors.AsType[viper.ConfigParseError](err); ok {
			err = wrapper.Unwrap()
		}
		return nil, text.Fault(fmt.Errorf("%s: %w", path, err))
	}
	return f, nil
}

// Names returns the sorted names of all jobs, also of those with mistakes.
func (f *File) Names() []string { return slices.Sorted(maps.Keys(f.mistakes)) }

// Has reports whether the file has a job.
func (f *File) Has(name string) bool {
	_, has := f.mistakes[name]
	return has
}

// Shared returns the settings at the top of the file, which apply to each job that lacks its own. Only KeyChatURL can stand there.
func (f *File) Shared() (Values, error) { return maps.Clone(f.shared), f.sharedMistake }

// Fault names the file and the job in an error about a setting.
func (f *File) Fault(name string, err error) error {
	if err == nil {
		return nil
	}
	return text.Fault(fmt.Errorf("%s: job %s: %w", f.Path, name, err))
}

// Settings returns the settings of a job: the typed ones, else those of the file, else the defaults. After a mistake
// in the file, it still returns the valid ones, so that the failure can reach the ping URL.
func (f *File) Settings(name string, defaults, typed Values) (Values, error) {
	layers := viper.New()
	for key, value := range defaults {
		layers.SetDefault(key, value)
	}
	stored := map[string]any{}
	if isName(name) {
		maps.Copy(stored, f.values.GetStringMap(keyJobs+"."+name))
	}
	for key, value := range typed {
		if value == nil {
			delete(stored, key)
		} else {
			layers.Set(key, value)
		}
	}
	err := layers.MergeConfigMap(stored)
	settings := Values{}
	for _, key := range layers.AllKeys() {
		settings[key] = layers.GetStringSlice(key)
	}
	return settings, f.Fault(name, errors.Join(f.mistakes[name], err))
}
