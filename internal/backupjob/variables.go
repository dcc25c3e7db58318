package backupjob

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
)

const maxFileSize = 1 << 20

// Variables is a file with lines NAME=VALUE, which both a shell and systemd read.
type Variables struct {
	Path   string
	Values map[string]string
	Added  []string // the names that the file does not have yet

	lacksNewline bool
}

// ReadVariables reads a file, which may be missing. It refuses a line that a shell and systemd could read differently.
func ReadVariables(path string) (*Variables, error) {
	raw, err := regular.ReadFile(path, maxFileSize)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	v := &Variables{Path: path, Values: map[string]string{}, lacksNewline: len(raw) > 0 && raw[len(raw)-1] != '\n'}
	assignment := regexp.MustCompile(`^([A-Za-z_]\w*)=(?:'([^']*)'|"((?:[^"\\$\x60]|\\["\\$\x60])*)"|([^\s'"\\$\x60;&|<>()]*))$`)
	escape := regexp.MustCompile(`\\(.)`)
	for i, line := range strings.Split(string(raw), "\n") {
		line = strings.Trim(line, " \t")
		if line == "" || line[0] == '#' {
			continue
		}
		parts := assignment.FindStringSubmatch(line)
		if parts == nil { // not shown, because it can contain a secret
			return nil, hint.With(fmt.Errorf("%s: line %d: a shell and systemd would not read the same variable", path, i+1),
				"write NAME='VALUE', without export, a comment or the line ends of Windows")
		}
		v.Values[parts[1]] = parts[2] + escape.ReplaceAllString(parts[3], "$1") + parts[4]
	}
	return v, nil
}

// Add adds variables that belong together, such as the halves of a key. If the file has other values for some,
// it adds none, and returns their names.
func (v *Variables) Add(values map[string]string) (differing []string) {
	var missing []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if own, exists := v.Values[name]; !exists {
			missing = append(missing, name)
		} else if own != values[name] {
			differing = append(differing, name)
		}
	}
	if differing != nil {
		return differing
	}
	for _, name := range missing {
		v.Values[name], v.Added = values[name], append(v.Added, name)
	}
	return nil
}

// Check returns an error if a value cannot be stored.
func (v *Variables) Check() error {
	for _, name := range v.Added {
		if strings.ContainsAny(v.Values[name], "\r\n") {
			return fmt.Errorf("the variable %s contains a line break", name)
		}
	}
	return nil
}

// Write appends the added variables, and makes the file private.
func (v *Variables) Write() error {
	var lines strings.Builder
	if v.lacksNewline {
		lines.WriteString("\n")
	}
	plain, special := regexp.MustCompile(`^[\w/.:,+=@-]*$`), regexp.MustCompile(`["\\$\x60]`)
	for _, name := range v.Added {
		value := v.Values[name]
		if !plain.MatchString(value) {
			value = `"` + special.ReplaceAllString(value, `\$0`) + `"`
		}
		fmt.Fprintf(&lines, "%s=%s\n", name, value)
	}
	f, err := os.OpenFile(v.Path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	if err = f.Chmod(0o600); err == nil {
		_, err = f.WriteString(lines.String())
	}
	return errors.Join(err, f.Sync(), f.Close())
}

// StoreVariables returns those variables of a shell that a job needs to reach the store at a location.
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

// LoadCommand returns the line of a hint that loads the variables into a shell.
func (v *Variables) LoadCommand() string {
	return "\n" + hint.Indent + "set -a; . " + hint.ShellLine(v.Path) + "; set +a"
}
