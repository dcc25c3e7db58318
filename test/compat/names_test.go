//go:build compat && linux

package compat_test

import (
	"cmp"
	"encoding/json"
	"go/ast"
	"go/constant"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This test also finds names that only rare results contain. It does not mind where the code is.
func TestNoNameOfAReleaseIsGone(t *testing.T) {
	t.Parallel()
	present, objects := map[string]bool{}, [][]string{}
	for _, line := range today.names(t, "-all") {
		present[line] = true
		if fields, ok := fieldsOf(line); ok {
			objects = append(objects, fields)
		}
	}
	isException := exceptions(t)
	eachRelease(t, "names.txt", func(t *testing.T, release string) {
		for _, line := range readLines(t, release, "names.txt") {
			if present[line] || isException(line) {
				continue
			}
			fields, isObject := fieldsOf(line)
			if !isObject {
				t.Errorf("gone: %s", line)
			} else if gone := missingInNearest(fields, objects); len(gone) > 0 {
				t.Errorf("gone: %v of %s", gone, line)
			}
		}
	})
}

// fieldsOf parses a line "json TYPE: FIELD...". The type is only there for readers.
func fieldsOf(line string) (fields []string, ok bool) {
	_, list, _ := strings.Cut(line, ": ")
	return strings.Fields(list), strings.HasPrefix(line, "json ")
}

// missingInNearest returns the fields that the most similar object lacks.
func missingInNearest(fields []string, objects [][]string) []string {
	fewest := fields
	for _, object := range objects {
		missing := slices.DeleteFunc(slices.Clone(fields), func(f string) bool { return slices.Contains(object, f) })
		if len(missing) < len(fewest) {
			fewest = missing
		}
	}
	return fewest
}

// names returns the lines of names.txt for a build.
func (b build) names(t *testing.T, treeFlags ...string) []string {
	t.Helper()
	tree := mustOutput(t, b.bin, "./tree", treeFlags...)
	lines := slices.Concat(strings.Split(strings.TrimSpace(tree), "\n"), b.namesInSource(t), b.roleVariables(t))
	slices.Sort(lines)
	return slices.Compact(lines)
}

// roleVariables returns the variables of the role for Ansible.
func (b build) roleVariables(t *testing.T) (lines []string) {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(b.source, "packaging/ansible/roles/etcdkit/defaults/main.yaml"))
	check(t, err)
	for _, name := range regexp.MustCompile(`(?m)^etcdkit_\w+`).FindAllString(string(raw), -1) {
		lines = append(lines, "role variable "+name)
	}
	return lines
}

type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

// namesInSource returns the JSON objects, the metrics and the variables without a flag in the packages of the program.
func (b build) namesInSource(t *testing.T) (lines []string) {
	t.Helper()
	packages := map[string]listedPackage{}
	list := mustOutput(t, b.source, "go", "list", "-buildvcs=false", "-deps", "-export", "-json=ImportPath,Dir,Export,GoFiles", "./cmd/etcdkit")
	for decoder := json.NewDecoder(strings.NewReader(list)); decoder.More(); {
		var p listedPackage
		check(t, decoder.Decode(&p))
		packages[p.ImportPath] = p
	}
	positions := token.NewFileSet()
	checker := types.Config{Importer: importer.ForCompiler(positions, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(packages[path].Export)
	})}
	for path, p := range packages {
		folder, ours := strings.CutPrefix(path, module+"/")
		if !ours {
			continue
		}
		var files []*ast.File
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			check(t, err)
			files = append(files, file)
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
		_, err := checker.Check(path, positions, files, info)
		check(t, err)
		for _, file := range files {
			lines = append(lines, namesInFile(folder, file, info)...)
		}
	}
	return lines
}

var (
	metricName   = regexp.MustCompile(`^etcdkit(_[a-z0-9]+){2,}$`)
	variableName = regexp.MustCompile(`^(ETCDKIT|ETCDCTL|AWS|XDG)_[A-Z0-9_]*[A-Z0-9]$|^NO_COLOR$`)
)

func namesInFile(folder string, file *ast.File, info *types.Info) (lines []string) {
	owner := "" // the type or function that is being declared
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.TypeSpec:
			owner = node.Name.Name
		case *ast.FuncDecl:
			owner = node.Name.Name
		case *ast.StructType:
			if fields, tagged := jsonFields(info.TypeOf(node)); tagged && len(fields) > 0 {
				slices.Sort(fields)
				lines = append(lines, "json "+folder+"."+owner+": "+strings.Join(slices.Compact(fields), " "))
			}
		case ast.Expr:
			value := info.Types[node].Value
			if value == nil || value.Kind() != constant.String {
				continue
			}
			switch text := constant.StringVal(value); {
			case metricName.MatchString(text):
				lines = append(lines, "metric "+text)
			case variableName.MatchString(text):
				lines = append(lines, "variable "+text)
			}
		}
	}
	return lines
}

// jsonFields returns the names that encoding/json gives the fields of a struct, and whether a field has a tag for it.
func jsonFields(of types.Type) (names []string, tagged bool) {
	if pointer, ok := of.(*types.Pointer); ok {
		of = pointer.Elem()
	}
	object, ok := of.Underlying().(*types.Struct)
	if !ok {
		return nil, false
	}
	for i := range object.NumFields() {
		field := object.Field(i)
		tag, hasTag := reflect.StructTag(object.Tag(i)).Lookup("json")
		name, _, _ := strings.Cut(tag, ",")
		tagged = tagged || hasTag
		switch {
		case tag == "-":
		case field.Embedded() && name == "":
			inner, _ := jsonFields(field.Type())
			names = append(names, inner...)
		case field.Exported():
			names = append(names, cmp.Or(name, field.Name()))
		}
	}
	return names, tagged
}
