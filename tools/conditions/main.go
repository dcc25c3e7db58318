// Conditions is the part of "make lint" that keeps conditions plain. It checks the Go files below the
// current folder, for every operating system and build tag:
//
//   - No if or switch begins with a bare call, or changes an existing variable other than an error.
//   - No expression mixes && and || without parentheses.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"strings"
)

func main() {
	findings, err := checkTree(os.DirFS("."))
	if err != nil {
		findings = append(findings, err.Error())
	}
	if len(findings) > 0 {
		fmt.Fprintln(os.Stderr, strings.Join(findings, "\n"))
		os.Exit(1)
	}
}

func checkTree(tree fs.FS) (findings []string, err error) {
	err = fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && strings.HasPrefix(entry.Name(), "."):
			return fs.SkipDir
		case entry.IsDir() || path.Ext(name) != ".go":
			return nil
		}
		source, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		found, err := checkFile(name, source)
		findings = append(findings, found...)
		return err
	})
	return findings, err
}

func checkFile(name string, source []byte) (findings []string, err error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for node := range ast.Preorder(file) {
		if hidesAnEffect(beginning(node)) {
			findings = append(findings, fmt.Sprintf("%s: put the statement before the semicolon on its own line", positions.Position(node.Pos())))
		}
		if isMixed(node) {
			findings = append(findings, fmt.Sprintf("%s: && and || are mixed: add parentheses, or name a part", positions.Position(node.Pos())))
		}
	}
	return findings, nil
}

// beginning returns the statement before the semicolon of an if or a switch, or nil.
func beginning(node ast.Node) ast.Stmt {
	switch node := node.(type) {
	case *ast.IfStmt:
		return node.Init
	case *ast.SwitchStmt:
		return node.Init
	case *ast.TypeSwitchStmt:
		return node.Init
	}
	return nil
}

func hidesAnEffect(statement ast.Stmt) bool {
	assignment, ok := statement.(*ast.AssignStmt)
	if !ok {
		return statement != nil
	}
	if assignment.Tok == token.DEFINE {
		return false
	}
	for _, target := range assignment.Lhs {
		if !isErrorOrBlank(target) {
			return true
		}
	}
	return false
}

// isErrorOrBlank goes by the name, as a reader does.
func isErrorOrBlank(target ast.Expr) bool {
	switch target := target.(type) {
	case *ast.SelectorExpr:
		return isErrorOrBlank(target.Sel)
	case *ast.Ident:
		return target.Name == "_" || target.Name == "err" || strings.HasSuffix(target.Name, "Err")
	}
	return false
}

func isMixed(node ast.Node) bool {
	or, ok := node.(*ast.BinaryExpr)
	return ok && or.Op == token.LOR && (isAnd(or.X) || isAnd(or.Y))
}

func isAnd(operand ast.Expr) bool {
	and, ok := operand.(*ast.BinaryExpr)
	return ok && and.Op == token.LAND
}
