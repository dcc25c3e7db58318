package main

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
)

// goField is what the tags and the type of a Go field say about its JSON.
type goField struct {
	name                string // "" for an embedded struct whose fields are written in its place
	omitEmpty, omitZero bool
	pointer             bool
}

// goTypes are the declarations of a Go package that matter for JSON.
type goTypes struct {
	group    string                        // the value of the constant GroupName
	hasGroup bool                          // whether there is such a constant
	structs  map[string]map[string]goField // by type and protobuf number
	lists    map[string]bool               // types that are a slice or a map
	own      map[string]bool               // types with a form of their own: they have MarshalJSON
	same     map[string][2]string          // types defined as one of another version: its version and name
}

// readTypes reads the Go files of a folder, except generated ones and tests.
func readTypes(dir string) (*goTypes, error) {
	t := &goTypes{structs: map[string]map[string]goField{}, lists: map[string]bool{}, own: map[string]bool{}, same: map[string][2]string{}}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		name := e.Name()
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") || strings.Contains(name, "generated") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, d := range file.Decls {
			t.add(d)
		}
	}
	return t, t.resolve(dir)
}

// resolve finds the fields of types that are defined as one of another version,
// such as "type MatchCondition v1.MatchCondition".
func (t *goTypes) resolve(dir string) error {
	versions := make(map[string]*goTypes)
	for name, other := range t.same {
		version := other[0]
		if versions[version] == nil {
			from, err := readTypes(filepath.Join(filepath.Dir(dir), version))
			if errors.Is(err, fs.ErrNotExist) { // not a version of this API
				continue
			}
			if err != nil {
				return err
			}
			versions[version] = from
		}
		t.structs[name] = versions[version].structs[other[1]]
	}
	return nil
}

func (t *goTypes) add(d ast.Decl) {
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Recv != nil && d.Name.Name == "MarshalJSON" {
			t.own[baseName(d.Recv.List[0].Type)] = true
		}
	case *ast.GenDecl:
		for _, s := range d.Specs {
			switch s := s.(type) {
			case *ast.TypeSpec:
				t.addType(s)
			case *ast.ValueSpec:
				t.addValue(s)
			}
		}
	}
}

func (t *goTypes) addValue(s *ast.ValueSpec) {
	for i, name := range s.Names {
		if name.Name != "GroupName" || i >= len(s.Values) {
			continue
		}
		if lit, ok := s.Values[i].(*ast.BasicLit); ok {
			t.group, _ = strconv.Unquote(lit.Value)
			t.hasGroup = true
		}
	}
}

func (t *goTypes) addType(s *ast.TypeSpec) {
	switch typ := s.Type.(type) {
	case *ast.ArrayType, *ast.MapType:
		t.lists[s.Name.Name] = true
	case *ast.SelectorExpr:
		t.same[s.Name.Name] = [2]string{typ.X.(*ast.Ident).Name, typ.Sel.Name}
	case *ast.StructType:
		fields := make(map[string]goField)
		for _, f := range typ.Fields.List {
			if number, field, ok := readField(f); ok {
				fields[number] = field
			}
		}
		t.structs[s.Name.Name] = fields
	}
}

// nameless reports whether the fields of a type have no tags of their own, so
// that the names in the .proto file must do.
func (t *goTypes) nameless(name string) bool {
	_, elsewhere := t.same[name]
	return t.own[name] || t.lists[name] || elsewhere || name == "Timestamp" || name == "QuantityValue"
}

// readField returns a field and its protobuf number. It returns false for a field
// that is not stored.
func readField(f *ast.Field) (number string, field goField, ok bool) {
	if f.Tag == nil {
		return "", goField{}, false
	}
	text, _ := strconv.Unquote(f.Tag.Value)
	tag := reflect.StructTag(text)
	parts := strings.Split(tag.Get("protobuf"), ",")
	if len(parts) < 2 {
		return "", goField{}, false
	}
	name, options, _ := strings.Cut(tag.Get("json"), ",")
	for option := range strings.SplitSeq(options, ",") {
		field.omitEmpty = field.omitEmpty || option == "omitempty"
		field.omitZero = field.omitZero || option == "omitzero"
	}
	field.name = name
	if name == "" && len(f.Names) > 0 {
		field.name = f.Names[0].Name
	}
	_, field.pointer = f.Type.(*ast.StarExpr)
	return parts[1], field, true
}

func baseName(e ast.Expr) string {
	if star, ok := e.(*ast.StarExpr); ok {
		e = star.X
	}
	if id, ok := e.(*ast.Ident); ok {
		return id.Name
	}
	return ""
}
