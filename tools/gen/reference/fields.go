package main

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

const fieldsIntroduction = `# JSON fields

Generated from the types of the results and their comments. [Scripting](../scripting.md#json) describes the conventions, and what
is stable. The commands of etcdctl print the responses of etcd's API, and the ` + "`kube`" + ` commands that show objects print those.

` + "`a[].b`" + ` is the field b of each element of the list a. An optional field is absent if it is empty or does not apply.
`

// fieldsPage returns a table of the JSON fields for each command.
func fieldsPage() (string, error) {
	s, err := loadSource()
	if err != nil {
		return "", err
	}
	results, err := s.results()
	if err != nil {
		return "", err
	}
	index := s.index()
	var page strings.Builder
	page.WriteString(fieldsIntroduction)
	for _, title := range slices.Sorted(maps.Keys(results)) {
		fmt.Fprintf(&page, "\n## %s\n\n| field | type | meaning |\n|---|---|---|\n", title)
		t, r := table{index: index, page: &page, shown: map[string]string{}}, results[title]
		if fields := index.fieldsOfMap(r.value); fields != nil {
			t.rows("", fields)
		} else {
			element, suffix := elementOf(r.typ)
			t.rows(suffix, index.fieldsOf(element))
		}
	}
	return page.String(), nil
}

// An index has what the types alone do not say.
type index struct {
	info     *types.Info
	comments map[types.Object]string   // of fields
	values   map[types.Object]ast.Expr // of variables, at their declaration
	encoded  map[types.Type]types.Type // the struct that a MarshalJSON method encodes in place of its receiver
}

func (s *source) index() index {
	x := index{s.info, map[types.Object]string{}, map[types.Object]ast.Expr{}, map[types.Type]types.Type{}}
	for _, file := range s.files {
		ast.Inspect(file, func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.Field:
				for _, name := range n.Names {
					x.comments[s.info.Defs[name]] = n.Doc.Text() + n.Comment.Text()
				}
			case *ast.AssignStmt:
				if name, ok := n.Lhs[0].(*ast.Ident); ok && s.info.Defs[name] != nil {
					x.values[s.info.Defs[name]] = n.Rhs[0]
				}
			case *ast.FuncDecl:
				if n.Name.Name == "MarshalJSON" && n.Recv != nil {
					x.noteEncoded(n)
				}
			}
			return true
		})
	}
	return x
}

func (x index) noteEncoded(method *ast.FuncDecl) {
	for node := range ast.Preorder(method.Body) {
		if fields, ok := node.(*ast.StructType); ok {
			x.encoded[x.info.TypeOf(method.Recv.List[0].Type)] = x.info.TypeOf(fields)
			return
		}
	}
}

// A field is a member of a JSON object.
type field struct {
	name, goName, comment string
	typ                   types.Type
	optional              bool
}

// fieldsOf returns the fields that encoding/json writes for a struct, and nil for other types.
func (x index) fieldsOf(t types.Type) (all []field) {
	if encoded := x.encoded[t]; encoded != nil {
		t = encoded
	}
	s, ok := t.Underlying().(*types.Struct)
	if !ok {
		return nil
	}
	var inherited []field
	for i := range s.NumFields() {
		v := s.Field(i)
		name, options, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get("json"), ",")
		switch {
		case v.Embedded() && name == "":
			embedded, _ := elementOf(v.Type())
			inherited = append(inherited, x.fieldsOf(embedded)...)
		case v.Exported() && name != "-":
			if name == "" {
				name = v.Name()
			}
			all = append(all, field{name, v.Name(), x.comments[v.Origin()], v.Type(), strings.Contains(options, "omit")})
		}
	}
	isHidden := func(f field) bool {
		return slices.ContainsFunc(all, func(own field) bool { return own.name == f.name })
	}
	return append(slices.DeleteFunc(inherited, isHidden), all...)
}

// fieldsOfMap returns the fields of a map literal, or of a variable that begins as one. For other expressions it returns nil.
func (x index) fieldsOfMap(value ast.Expr) (all []field) {
	if name, ok := value.(*ast.Ident); ok {
		value = x.values[x.info.Uses[name]]
	}
	literal, ok := value.(*ast.CompositeLit)
	if !ok {
		return nil
	}
	for _, element := range literal.Elts {
		if pair, ok := element.(*ast.KeyValueExpr); ok && x.info.Types[pair.Key].Value != nil {
			all = append(all, field{name: constant.StringVal(x.info.Types[pair.Key].Value), typ: x.info.TypeOf(pair.Value)})
		}
	}
	return all
}

// elementOf returns the type inside pointers, lists and maps, and the path that leads to it.
func elementOf(t types.Type) (element types.Type, path string) {
	for {
		switch u := t.Underlying().(type) {
		case *types.Pointer:
			t = u.Elem()
		case *types.Map:
			t, path = u.Elem(), path+".NAME"
		case *types.Slice:
			if types.Identical(u.Elem(), types.Typ[types.Byte]) {
				return t, path
			}
			t, path = u.Elem(), path+"[]"
		default:
			return types.Unalias(t), path
		}
	}
}

// A table writes the rows for one result.
type table struct {
	index
	page  *strings.Builder
	shown map[string]string // the path at which the fields of a type are listed
}

func (t table) rows(parent string, fields []field) {
	for _, f := range fields {
		element, suffix := elementOf(f.typ)
		path := strings.TrimPrefix(parent+"."+f.name, ".") + suffix
		kind, children := kindOf(element), t.fieldsOf(element)
		if first, ok := t.shown[element.String()]; ok {
			kind, children = "like `"+first+"`", nil
		} else if children != nil {
			t.shown[element.String()] = path
		}
		if f.optional {
			kind += ", optional"
		}
		fmt.Fprintf(t.page, "| `%s` | %s | %s |\n", path, kind, cell(inJSONNames(f.comment, fields)))
		t.rows(path, children)
	}
}

// inJSONNames replaces the Go names of fields in a comment, and nil.
func inJSONNames(comment string, fields []field) string {
	return regexp.MustCompile(`\b([A-Z]\w+|nil)\b`).ReplaceAllStringFunc(comment, func(word string) string {
		if word == "nil" {
			return "null"
		}
		if i := slices.IndexFunc(fields, func(f field) bool { return f.goName == word }); i >= 0 {
			return "`" + fields[i].name + "`"
		}
		return word
	})
}

// kindOf describes the JSON type of a value that is neither a list nor a map.
func kindOf(t types.Type) string {
	switch t.String() {
	case "time.Time":
		return "time"
	case "[]byte":
		return "base64"
	}
	switch u := t.Underlying().(type) {
	case *types.Struct:
		return "object"
	case *types.Basic:
		switch {
		case u.Info()&types.IsBoolean != 0:
			return "boolean"
		case u.Info()&types.IsNumeric != 0:
			return "number"
		case wordsOf(t) != nil:
			return strings.Join(wordsOf(t), " / ")
		}
		return "string"
	}
	return "any"
}

// wordsOf returns the constants of a string type.
func wordsOf(t types.Type) (words []string) {
	named, ok := t.(*types.Named)
	if !ok {
		return nil
	}
	scope := named.Obj().Pkg().Scope()
	for _, name := range scope.Names() {
		if c, ok := scope.Lookup(name).(*types.Const); ok && c.Type() == t && constant.StringVal(c.Val()) != "" {
			words = append(words, "`"+constant.StringVal(c.Val())+"`")
		}
	}
	slices.Sort(words)
	return slices.Compact(words)
}
