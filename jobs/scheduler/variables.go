package scheduler

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
)

const maxFileSize = 1 << 20

// Variables is a file with lines NAME=VALUE, in the forms that systemd accepts.
type Variables struct {
	Path    string
	Values  map[string]string
	Changed []string // the names whose values are not written yet

	lines []string // a value that spans lines is one item
	raw   string
}

// ReadVariables reads the file of a job. The file may be missing.
func ReadVariables(path string) (*Variables, error) {
	raw, err := regular.ReadFile(path, maxFileSize)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return parseVariables(path, raw)
}

// CheckForSystemd returns an error if systemd would write a line of the file to the journal. It does not quote that line.
func (v *Variables) CheckForSystemd() error {
	i := slices.IndexFunc(strings.Split(v.raw, "\n"), regexp.MustCompile(`^\s*export\s`).MatchString)
	if i < 0 {
		return nil
	}
	return hint.With(fmt.Errorf(`%s: line %d begins with "export", so systemd ignores it, and writes it to the journal`, v.Path, i+1),
		`delete "export" from each line; if such a line has a secret, replace that secret`)
}

// VariablesOf returns the variables of the job that uses a configuration file, for a command outside that job. They
// are empty if there is no such job.
//
// Whoever can change either file could send the credentials to a server of their own. So it is an error if anybody but
// this user and root can.
func VariablesOf(configFile string) (map[string]string, error) {
	if configFile == "" {
		return nil, nil
	}
	path := filepath.Join(filepath.Dir(configFile), VariablesFile)
	raw, err := regular.ReadFile(path, maxFileSize)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, file := range []string{path, configFile} {
		if who := owner.WritableByOthers(file); who != "" {
			return nil, fmt.Errorf("%s: %s", file, who)
		}
	}
	v, err := parseVariables(path, raw)
	if err != nil {
		return nil, err
	}
	// Only the names are compared, because the folder may be a copy in another place.
	if filepath.Base(cmp.Or(v.Values[ConfigVariable], ConfigFile)) != filepath.Base(configFile) {
		return nil, nil
	}
	return v.Values, nil
}

const lineHint = "write NAME='VALUE', and nothing else in that line"

// assignment matches a line that sets a variable to a literal value. A value that a shell would expand or run does not match.
// Its groups are the name, and the value in single quotes, in double quotes and without quotes.
func assignment() *regexp.Regexp {
	return regexp.MustCompile(`^\s*(?:export\s+)?` + namePattern + `\s*=\s*` + valuePattern + `(?:\s+#.*)?\s*$`)
}

const (
	namePattern  = `([A-Za-z_]\w*)`
	valuePattern = `(?:'([^']*)'|"((?:[^"\\$\x60]|\\["\\$\x60])*)"|([^\s'"\\$\x60;&|<>()]*))`
)

// parseVariables also accepts the habits of a shell: export, and a comment after a value. Like systemd, it expands nothing,
// and ignores a line that sets no variable. It never quotes a line in its error, because the line can contain a secret.
func parseVariables(path string, raw []byte) (*Variables, error) {
	v := &Variables{Path: path, Values: map[string]string{}, raw: string(raw)}
	content := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text.Decode(raw)))
	simple, start := assignment(), regexp.MustCompile(`^\s*(?:export\s+)?`+namePattern+`\s*=`)
	for rest := content; rest != ""; {
		line, _, _ := strings.Cut(rest, "\n")
		if parts := simple.FindStringSubmatch(line); parts != nil {
			v.Values[parts[1]] = parts[2] + unescapeQuoted(parts[3]) + parts[4]
		} else if parts := start.FindStringSubmatch(line); parts != nil {
			value, after, isClosed := cutValue(rest[len(parts[0]):])
			if !isClosed {
				number := 1 + strings.Count(strings.TrimSuffix(content, rest), "\n")
				return nil, hint.With(fmt.Errorf("%s: line %d: the closing quote is missing", path, number), lineHint)
			}
			v.Values[parts[1]] = value
			line = strings.TrimSuffix(rest, after)
		}
		v.lines = append(v.lines, line)
		rest = strings.TrimPrefix(rest[len(line):], "\n")
	}
	return v, nil
}

// cutValue reads a value as systemd does: any quoted parts, and then the rest of the line, in which quotes are plain characters.
func cutValue(content string) (value, rest string, isClosed bool) {
	quoted := regexp.MustCompile(`(?s)^(?:'([^']*)'|"((?:[^"\\]|\\.)*)")[ \t]*`)
	rest = strings.TrimLeft(content, " \t")
	for strings.IndexAny(rest, `'"`) == 0 {
		parts := quoted.FindStringSubmatch(rest)
		if parts == nil {
			return "", "", false
		}
		value += parts[1] + unescapeQuoted(parts[2])
		rest = rest[len(parts[0]):]
	}
	plain := regexp.MustCompile(`(?s)^((?:[ \t]*(?:[^\\ \t\n]|\\.))*)[ \t\\]*`).FindStringSubmatch(rest)
	return value + regexp.MustCompile(`\\\n|\\(.)`).ReplaceAllString(plain[1], "$1"), rest[len(plain[0]):], true
}

// unescapeQuoted returns the meaning of a text in double quotes.
func unescapeQuoted(quoted string) string {
	return regexp.MustCompile(`\\\n|\\(["\\$\x60])`).ReplaceAllString(quoted, "$1")
}

// Add adds variables that belong together, such as the halves of a key. If the file has other values for some,
// it adds none, and returns their names.
func (v *Variables) Add(values map[string]string) (differing []string) {
	names := slices.Sorted(maps.Keys(values))
	for _, name := range names {
		if own, exists := v.Values[name]; exists && own != values[name] {
			differing = append(differing, name)
		}
	}
	if differing != nil {
		return differing
	}
	for _, name := range names {
		v.Set(name, values[name])
	}
	return nil
}

// Set adds a variable, or changes its value.
func (v *Variables) Set(name, value string) {
	own, exists := v.Values[name]
	if exists && own == value {
		return
	}
	v.Values[name] = value
	v.Changed = append(v.Changed, name)
	if !regexp.MustCompile(`^[\w/.:,+=@-]*$`).MatchString(value) {
		value = `"` + regexp.MustCompile(`["\\$\x60]`).ReplaceAllString(value, `\$0`) + `"`
	}
	if !exists {
		v.lines = append(v.lines, name+"="+value)
		return
	}
	for i, line := range v.lines {
		if regexp.MustCompile(`^\s*(export\s+)?` + regexp.QuoteMeta(name) + `\s*=`).MatchString(line) {
			v.lines[i] = name + "=" + value
		}
	}
}

// Check returns an error if a value cannot be stored.
func (v *Variables) Check() error {
	for _, name := range v.Changed {
		if strings.ContainsAny(v.Values[name], "\r\n") {
			return fmt.Errorf("the variable %s contains a line break", name)
		}
	}
	return nil
}

// Write stores the changes, if there are any, and makes the file private. All other lines stay as they are.
func (v *Variables) Write() error {
	if len(v.Changed) == 0 {
		return nil
	}
	if err := ReplaceFile(v.Path, strings.Join(v.lines, "\n")+"\n", 0o600); err != nil {
		return err
	}
	v.Changed = nil
	return nil
}

// StoreVariables returns those variables of an environment that are needed to reach the store at a location.
func StoreVariables(environ []string, location string) map[string]string {
	scheme, _, isRemote := strings.Cut(location, "://")
	own := "AWS"
	if strings.EqualFold(scheme, "azblob") {
		own = "AZURE"
	}
	needed, values := regexp.MustCompile(`^(`+own+`_\w+|SSL_CERT_(FILE|DIR)|(?i:(https?|no)_proxy))$`), map[string]string{}
	for _, variable := range environ {
		if name, value, _ := strings.Cut(variable, "="); isRemote && value != "" && needed.MatchString(name) {
			values[name] = value
		}
	}
	return values
}

// Environ returns variables in the form of an environment.
func Environ(values map[string]string) (environ []string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		environ = append(environ, name+"="+values[name])
	}
	return environ
}
