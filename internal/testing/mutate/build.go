package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

//go:embed helpers.txt
var helpers string

// build writes the test program of a package to dir, with all changes of the named
// files, or of all files. If pure is not empty, it contains only these test files.
func build(ctx context.Context, dir, pkg string, names, pure []string) (pkgDir string, mutants []*mutant, err error) {
	files, r, err := load(ctx, pkg)
	if err != nil {
		return "", nil, err
	}
	overlay := map[string]string{} // the changed file, by the path of the original
	write := func(path, text string) error {
		pkgDir = filepath.Dir(path)
		overlay[path] = filepath.Join(dir, filepath.Base(path))
		return os.WriteFile(overlay[path], []byte(text), 0o600)
	}
	for _, file := range files {
		path := r.fset.Position(file.FileStart).Filename
		if len(names) > 0 && !slices.Contains(names, filepath.Base(path)) {
			continue
		}
		r.src, err = os.ReadFile(path)
		if err != nil {
			return "", nil, err
		}
		if err := write(path, r.rewrite(file)); err != nil {
			return "", nil, err
		}
	}
	if len(overlay) == 0 {
		return "", nil, fmt.Errorf("%s has no file %s", pkg, strings.Join(names, " or "))
	}
	if err := write(filepath.Join(pkgDir, "mutant_helpers.go"), "package "+r.pkg.Name()+"\n"+helpers); err != nil {
		return "", nil, err
	}
	if len(pure) > 0 {
		if err := keepTests(pkgDir, r.pkg.Name(), pure, overlay, write); err != nil {
			return "", nil, err
		}
	}
	replace, err := json.Marshal(map[string]any{"Replace": overlay})
	if err != nil {
		return "", nil, err
	}
	list := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(list, replace, 0o600); err != nil {
		return "", nil, err
	}
	_, err = output(ctx, "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", list, "-o", filepath.Join(dir, "tests"), pkg)
	return pkgDir, r.mutants, err
}

// load parses the files of a package and finds the types of all expressions.
func load(ctx context.Context, pkg string) ([]*ast.File, *rewriter, error) {
	paths, err := output(ctx, "go", "list", "-f", `{{$d := .Dir}}{{range .GoFiles}}{{$d}}/{{.}}{{"\n"}}{{end}}`, pkg)
	if err != nil {
		return nil, nil, err
	}
	compiled, err := output(ctx, "go", "list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}", pkg)
	if err != nil {
		return nil, nil, err
	}
	exports := map[string]string{}
	for line := range strings.Lines(compiled) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	r := &rewriter{fset: token.NewFileSet(), info: &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}}
	var files []*ast.File
	for _, path := range strings.Fields(paths) {
		file, err := parser.ParseFile(r.fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, nil, err
		}
		files = append(files, file)
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	config := types.Config{Importer: importer.ForCompiler(r.fset, "gc", open)}
	r.pkg, err = config.Check(pkg, r.fset, files, r.info)
	return files, r, err
}

func output(ctx context.Context, command ...string) (string, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	var problems strings.Builder
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", strings.Join(command, " "), err, problems.String())
	}
	return string(out), nil
}
