package main

import (
	"bytes"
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
)

const module = "github.com/etcdkit/etcdkit/"

// source is the type-checked code of the program, with its comments.
type source struct {
	positions *token.FileSet
	files     map[string]*ast.File // by path below the module
	info      *types.Info
	packages  map[string]*types.Package
	compiled  types.Importer // for other modules
}

// Import implements types.Importer.
func (s *source) Import(path string) (*types.Package, error) {
	if p := s.packages[path]; p != nil {
		return p, nil
	}
	return s.compiled.Import(path)
}

// loadSource reads the packages of this module that the commands use.
func loadSource() (*source, error) {
	list := exec.Command("go", "list", "-deps", "-export", "-json=ImportPath,Dir,GoFiles,Export,Module", "./commands")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	s := &source{
		positions: token.NewFileSet(), files: map[string]*ast.File{}, packages: map[string]*types.Package{},
		info: &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}},
	}
	exports := map[string]string{}
	s.compiled = importer.ForCompiler(s.positions, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	for listed := json.NewDecoder(bytes.NewReader(out)); listed.More(); { // a package follows its imports
		var p struct {
			ImportPath, Dir, Export string
			GoFiles                 []string
			Module                  struct{ Main bool }
		}
		if err := listed.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		exports[p.ImportPath] = p.Export
		if !p.Module.Main {
			continue
		}
		var files []*ast.File
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(s.positions, filepath.Join(p.Dir, name), nil, parser.ParseComments|parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			files = append(files, file)
			s.files[p.ImportPath[len(module):]+"/"+name] = file
		}
		s.packages[p.ImportPath], err = (&types.Config{Importer: s}).Check(p.ImportPath, s.positions, files, s.info)
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}
