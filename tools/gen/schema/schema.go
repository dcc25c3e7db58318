package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// schema has the packages by their short name.
type schema map[string]*apiPackage

type apiPackage struct {
	apiVersion string // "apps/v1"; "-" for a package without kinds
	messages   map[string]*message
}

type message struct {
	form   string // how its JSON differs from an object with its fields, see text
	fields []field
}

type field struct {
	protoField
	goField
	removed bool // only older modules have it
}

// readModule reads every package of a module that has a .proto file.
func readModule(dir string) (schema, error) {
	found := make(schema)
	err := filepath.WalkDir(dir, func(file string, e fs.DirEntry, err error) error {
		if err != nil || e.Name() != "generated.proto" {
			return err
		}
		if strings.Contains(file, "/vendor/") || strings.Contains(file, "/testing/") || strings.Contains(file, "/testapigroup/") {
			return nil
		}
		pkg, messages, err := readProto(file)
		if err != nil {
			return err
		}
		types, err := readTypes(filepath.Dir(file))
		if err != nil {
			return err
		}
		found[pkg], err = join(path.Base(filepath.Dir(file)), messages, types)
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		return nil
	})
	return found, err
}

// join combines the messages of a package with the Go types of the same names.
func join(version string, messages []protoMessage, types *goTypes) (*apiPackage, error) {
	p := &apiPackage{apiVersion: "-", messages: make(map[string]*message)}
	if types.hasGroup {
		p.apiVersion = strings.TrimPrefix(types.group+"/"+version, "/")
	}
	for _, m := range messages {
		joined := &message{}
		switch {
		case types.own[m.name]:
			joined.form = m.name
		case types.lists[m.name]:
			joined.form = "items"
		}
		for _, f := range m.fields {
			tags, ok := types.structs[m.name][f.number]
			if !ok && !types.nameless(m.name) {
				return nil, fmt.Errorf("no Go field has the number of %s.%s", m.name, f.name)
			}
			if !ok {
				tags = goField{name: f.name}
			}
			joined.fields = append(joined.fields, field{protoField: f, goField: tags})
		}
		p.messages[m.name] = joined
	}
	return p, nil
}

// merge adds what only the older schema has. A name or type in s takes precedence.
func (s schema) merge(older schema) {
	for _, name := range slices.Sorted(maps.Keys(older)) {
		from, to := older[name], s[name]
		if to == nil {
			s[name] = from
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(from.messages)) {
			m := from.messages[name]
			if to.messages[name] == nil {
				to.messages[name] = m
				continue
			}
			to.messages[name].merge(m)
			s.mergeTypes(to.messages[name], m, older)
		}
	}
}

// mergeTypes merges the types of fields whose type has another name now. An object
// may still have what only the older type had.
func (s schema) mergeTypes(now, before *message, older schema) {
	for _, f := range before.fields {
		i := slices.IndexFunc(now.fields, func(now field) bool { return now.number == f.number })
		if now.fields[i].typ == f.typ {
			continue
		}
		to, from := s.message(now.fields[i].typ), older.message(f.typ)
		if to != nil && from != nil {
			to.merge(from)
		}
	}
}

// message returns the message of a field's type, or nil for other types.
func (s schema) message(typ string) *message {
	typ = typ[strings.LastIndex(typ, "]")+1:]
	dot := strings.LastIndex(typ, ".")
	if dot < 0 || s[typ[:dot]] == nil {
		return nil
	}
	return s[typ[:dot]].messages[typ[dot+1:]]
}

// merge inserts each removed field after the field that preceded it.
func (m *message) merge(older *message) {
	at := 0
	for _, f := range older.fields {
		i := slices.IndexFunc(m.fields, func(now field) bool { return now.number == f.number })
		if i < 0 {
			f.removed = true
			m.fields = slices.Insert(m.fields, at, f)
			i = at
		}
		at = i + 1
	}
}

const header = `# Code generated from Kubernetes' API modules by tools/gen/schema; DO NOT EDIT.
#
# package NAME APIVERSION
# MESSAGE [FORM]
# NUMBER JSONNAME[?][!][~] TYPE
#
# ? omitempty, ! omitzero, ~ removed from the API, + fields of an embedded struct.
# A type with * is a pointer in Go. A message without package is of the same one.
`

// text writes the schema in the form that package schema reads.
func (s schema) text() ([]byte, error) {
	b := bytes.NewBufferString(header)
	for _, name := range slices.Sorted(maps.Keys(s)) {
		fmt.Fprintf(b, "\npackage %s %s\n", name, s[name].apiVersion)
		for _, m := range slices.Sorted(maps.Keys(s[name].messages)) {
			fmt.Fprintln(b, strings.TrimSpace(m+" "+s[name].messages[m].form))
			for _, f := range s[name].messages[m].fields {
				if err := s.check(f); err != nil {
					return nil, fmt.Errorf("%s.%s: %w", name, m, err)
				}
				fmt.Fprintln(b, f.text(name))
			}
		}
	}
	return b.Bytes(), nil
}

// check reports a field whose type is missing.
func (s schema) check(f field) error {
	if !strings.Contains(f.typ, ".") || s.message(f.typ) != nil {
		return nil
	}
	return fmt.Errorf("field %s has the unknown type %s", f.protoField.name, f.typ)
}

func (f field) text(pkg string) string {
	name := f.goField.name
	if name == "" {
		name = "+"
	}
	for _, mark := range []struct {
		set  bool
		text string
	}{{f.omitEmpty, "?"}, {f.omitZero, "!"}, {f.removed, "~"}} {
		if mark.set {
			name += mark.text
		}
	}
	bracket := strings.LastIndex(f.typ, "]") + 1
	typ := f.typ[:bracket] + strings.TrimPrefix(f.typ[bracket:], pkg+".")
	if f.pointer {
		typ = "*" + typ
	}
	return f.number + " " + name + " " + typ
}
