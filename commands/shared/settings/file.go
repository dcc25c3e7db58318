package settings

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

const (
	// systemFile is read when the user has no personal file. It is also the file of root.
	systemFile = "/etc/etcdkit/config.yaml"
)

// NoFile instead of a path means that no configuration file is read, not even a
// default one.
const NoFile = "none"

// A FileSetting is one value of the configuration file.
type FileSetting struct {
	Values []string // one value, or the items of a list
	List   bool
	Line   int // of the file, counted from 1
}

// Context holds the settings of one cluster by flag name.
type Context map[string]FileSetting

// Repository is a named place for backups.
type Repository struct {
	URL      string
	Context  string                 // its cluster, or ""; see ClusterOf
	Settings map[string]FileSetting // by the flag that overrides it
	Line     int
}

// File is the configuration file.
type File struct {
	Path         string // "" when there is none
	Current      string // the context used when none is asked for
	Contexts     map[string]Context
	Repositories map[string]Repository
	Warnings     []string      // valid but unsafe settings
	Machine      *machine.Root // on which the file is; nil if it was only parsed

	defaults []string // the default files, nil if the user has named a file
	hides    []string // the default files if the user has named a file
	denied   string   // a default file that this user may not read
	disabled error    // why no file may be used, or nil
}

// Load reads the configuration file: path if it is set, otherwise the user's file,
// otherwise the system's. The result is empty if path is NoFile or both default
// files are missing. An unreadable file of the user is a warning; an unreadable
// path is an error.
func Load(path string, env *cli.Env) (*File, error) {
	switch path {
	case "":
	case NoFile:
		return &File{disabled: errDisabled()}, nil
	default:
		file, err := read(path, env)
		if errors.Is(err, fs.ErrNotExist) && IsOfPlayground(path) {
			return &File{disabled: errPlaygroundEnded()}, nil
		}
		if err == nil {
			file.hides = defaultPaths(env)
		}
		return file, err
	}
	var warnings []string
	var denied string
	for _, p := range defaultPaths(env) {
		file, err := read(p, env)
		if errors.Is(err, fs.ErrPermission) {
			denied = p
		}
		switch {
		case errors.Is(err, fs.ErrNotExist) && isLink(p):
			warnings = append(warnings, fmt.Sprintf("configuration file %s is a broken symbolic link; the file is ignored", p))
			continue
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR): // HOME is /dev/null for many services
			continue
		case errors.Is(err, fs.ErrPermission) && p == systemPath(env): // it is root's; Searched names it if a setting is missing
			continue
		case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.ELOOP), errors.Is(err, syscall.ENAMETOOLONG):
			warnings = append(warnings, fmt.Sprintf("%v; the file is ignored", err))
			continue
		case err != nil:
			return nil, hint.Append(err, "to run a command without this file, add --config "+NoFile)
		}
		file.Warnings, file.defaults = append(warnings, file.Warnings...), defaultPaths(env)
		return file, nil
	}
	return &File{Warnings: warnings, defaults: defaultPaths(env), denied: denied}, nil
}

// Searched returns lines for a hint that say where the configuration came from. A cron job or
// sudo often reads another file than the user's shell.
func (f *File) Searched() (lines string) {
	switch {
	case f.Path != "":
		lines = "the configuration file is " + f.Path + "\n"
	case f.denied != "":
		lines = "this user may not read " + f.denied + ": run the command with sudo\n"
	case len(f.defaults) > 0:
		lines = "found no configuration file at " + strings.Join(f.defaults, " or ") + "\n"
	}
	if len(f.defaults) == 1 {
		lines += "HOME is not set, so ~/.config/etcdkit/config.yaml was skipped\n"
	}
	return lines
}

// CheckEnabled returns an error if NoFile has turned the configuration file off, or its playground has ended.
func (f *File) CheckEnabled() error { return f.disabled }

func errDisabled() error {
	return hint.With(errors.New(`the configuration file is set to "none"`), "unset the variable ETCDKIT_CONFIG, or name a file with --config")
}

func isLink(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}

func defaultPaths(env *cli.Env) []string {
	dir := env.Getenv("XDG_CONFIG_HOME")
	if home := env.Getenv("HOME"); dir == "" && home != "" {
		dir = filepath.Join(home, ".config")
	}
	if dir == "" {
		return []string{systemPath(env)}
	}
	return []string{filepath.Join(dir, "etcdkit", "config.yaml"), systemPath(env)}
}

func systemPath(env *cli.Env) string { return env.Machine.Path(systemFile) }

// EditPaths returns the file that commands edit: the one that they read, or else a new one. Root's new file is that of the
// system, which its jobs read. The personal file then follows, for a machine whose /etc is read-only. Call Fill first.
func (f *Flags) EditPaths(env *cli.Env) ([]string, error) {
	if err := f.File.CheckEnabled(); err != nil {
		return nil, err
	}
	if path := cmp.Or(f.ConfigFile, f.File.Path); path != "" {
		return []string{path}, nil
	}
	paths := defaultPaths(env)
	if _, err := os.Lstat(paths[0]); err == nil || !env.IsRoot() || env.Getenv("XDG_CONFIG_HOME") != "" {
		return paths[:1], nil
	}
	slices.Reverse(paths)
	return paths, nil
}

// OtherFileOfRoot returns the other default file if root has both, and f is one of them. Otherwise it returns "".
func (f *File) OtherFileOfRoot(env *cli.Env) string {
	own, _ := os.Stat(f.Path) // nil equals no file
	var isDefault bool
	var other string
	for _, path := range defaultPaths(env) {
		if info, err := os.Stat(path); err == nil && os.SameFile(own, info) {
			isDefault = true
		} else if err == nil {
			other = path
		}
	}
	if !isDefault || !env.IsRoot() {
		return ""
	}
	return other
}

// Parse decodes the content of a configuration file at path.
func Parse(path string, content []byte) (*File, error) {
	file := &File{Path: path, Contexts: map[string]Context{}, Repositories: map[string]Repository{}}
	return file, file.parse(content)
}

// read reads the file and decodes it strictly. A signal interrupts a blocked read.
func read(path string, env *cli.Env) (*File, error) {
	var file *File
	content, err := cli.Interruptible(env, func() ([]byte, error) { return readBounded(path) })
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fmt.Errorf("configuration file: %w", pathErr)
	}
	if err == nil {
		file, err = Parse(path, content)
	}
	if err != nil {
		return nil, text.Fault(fmt.Errorf("configuration file %s: %w", path, err))
	}
	file.Machine = &env.Machine
	if who := owner.WritableByOthers(path); who != "" {
		file.Warnings = append(file.Warnings, fmt.Sprintf("configuration file %s: %s, who can redirect your commands to another cluster", path, who))
	}
	return file, nil
}

// readBounded reads a regular file of at most text.MaxFileSize bytes. A file below /proc has no size, and may not end. Some of them
// refuse a read of a single byte, so it reads a whole page beyond the limit.
func readBounded(path string) ([]byte, error) {
	f, err := regular.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, text.MaxFileSize+int64(os.Getpagesize())))
	if len(content) > text.MaxFileSize {
		return nil, &fs.PathError{Op: "read", Path: path, Err: fmt.Errorf("the file is larger than %d bytes", text.MaxFileSize)}
	}
	return content, err
}

// contextName returns the name of a context as the file spells it, or name if there is none.
func (f *File) contextName(name string) string { return nameIn(f.Contexts, name) }

// RepositoryName returns the name of a repository as the file spells it, or name if there is none.
func (f *File) RepositoryName(name string) string { return nameIn(f.Repositories, name) }

// nameIn returns the only key that differs from name at most in its letter case. Otherwise it returns name.
func nameIn[T any](all map[string]T, name string) string {
	found := slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(key string) bool { return !strings.EqualFold(key, name) })
	if len(found) != 1 {
		return name
	}
	return found[0]
}

// context returns the settings of the context called name, otherwise of the current
// context, otherwise nil.
func (f *File) context(name string) (Context, error) {
	if name == "" {
		name = f.Current
	}
	if name == "" {
		return nil, nil
	}
	if settings, ok := f.Contexts[name]; ok {
		return settings, nil
	}
	if err := f.CheckEnabled(); err != nil {
		return nil, fmt.Errorf("context %q: %w", name, err)
	}
	if f.Path == "" {
		return nil, hint.With(fmt.Errorf("context %q: no configuration file found", name), "%sset --config, or %s", f.Searched(), AddContext(name))
	}
	err := fmt.Errorf("context %q is not in the configuration file %s", name, f.Path)
	if len(f.Contexts) == 0 {
		return nil, hint.With(err, "%s", AddContext(name))
	}
	return nil, hint.With(err, "%s", Known("contexts", slices.Sorted(maps.Keys(f.Contexts)), name))
}

// AddContext returns the next step for a user without contexts.
func AddContext(name string) string {
	return "add a context:" + hint.Command("etcdkit", "config", "set-context", name, "--endpoints", "HOST:PORT")
}

// Known returns a hint for a name that is not in the configuration file: the same
// name in another case, or all names.
func Known(what string, names []string, wrong string) string {
	for _, name := range names {
		if strings.EqualFold(name, wrong) {
			return "names are case-sensitive here; did you mean " + name + "?"
		}
	}
	if len(names) == 0 {
		return "the file has no " + what
	}
	known := "known " + what + ": " + strings.Join(names, ", ")
	if nearest := hint.Nearest(wrong, names); nearest != "" {
		return known + "; did you mean " + nearest + "?"
	}
	return known
}
