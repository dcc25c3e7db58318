package main

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// mutant is one small change of the code, which a test should notice.
type mutant struct {
	number int
	file   string
	line   int
	change string
	caught bool
}

func (m *mutant) String() string { return fmt.Sprintf("%s:%d: %s", m.file, m.line, m.change) }

// rewriter inserts the mutants into one file. It keeps the lines as they are.
type rewriter struct {
	fset    *token.FileSet
	info    *types.Info
	pkg     *types.Package
	src     []byte
	mutants []*mutant // of all files

	before, after map[token.Pos]string // inserted text
	operators     map[token.Pos]int    // lengths of operators that are replaced by a comma
}

// rewrite returns the source with all mutants. Each is a call that changes nothing
// unless its number is the active one.
func (r *rewriter) rewrite(file *ast.File) string {
	r.before, r.after, r.operators = map[token.Pos]string{}, map[token.Pos]string{}, map[token.Pos]int{}
	var parents []ast.Node
	ast.Inspect(file, func(n ast.Node) bool {
		if n == nil {
			parents = parents[:len(parents)-1]
			return true
		}
		if !r.visit(n, parents) {
			return false
		}
		parents = append(parents, n)
		return true
	})
	var out strings.Builder
	for i := 0; i <= len(r.src); i++ {
		pos := file.FileStart + token.Pos(i)
		out.WriteString(r.after[pos] + r.before[pos])
		if length := r.operators[pos]; length > 0 {
			out.WriteString(",")
			i += length - 1
		} else if i < len(r.src) {
			out.WriteByte(r.src[i])
		}
	}
	return out.String()
}

// visit adds the mutants of a node, and reports whether to look into it.
func (r *rewriter) visit(n ast.Node, parents []ast.Node) bool {
	var parent ast.Node
	if len(parents) > 0 {
		parent = parents[len(parents)-1]
	}
	switch n := n.(type) {
	case *ast.FuncDecl:
		if n.Body != nil {
			r.before[n.Body.Lbrace+1] += " defer mutantSurvive();"
		}
	case *ast.GenDecl:
		return n.Tok == token.VAR
	case *ast.BlockStmt:
		plainIf, _ := parent.(*ast.IfStmt)
		r.statements(n.List, plainIf != nil && plainIf.Else == nil && plainIf.Body == n)
	case *ast.CaseClause:
		r.statements(n.Body, false)
	case ast.Expr:
		if tv := r.info.Types[n]; tv.Value != nil {
			r.constant(n, tv, parent)
			return false
		}
		r.expression(n, isCondition(n, parents))
	}
	return true
}

// add numbers a mutant.
func (r *rewriter) add(n ast.Node, format string, args ...any) int {
	at, number := r.fset.Position(n.Pos()), len(r.mutants)+1
	r.mutants = append(r.mutants, &mutant{number: number, file: filepath.Base(at.Filename), line: at.Line, change: fmt.Sprintf(format, args...)})
	return number
}

// wrap puts text around a node, inside of what is there already.
func (r *rewriter) wrap(n ast.Node, before, after string) {
	r.before[n.Pos()] += before
	r.after[n.End()] = after + r.after[n.End()]
}

// source returns the text of a node, text a short form of it in one line.
func (r *rewriter) source(n ast.Node) string {
	start := r.fset.File(n.Pos()).Base()
	return string(r.src[int(n.Pos())-start : int(n.End())-start])
}

func (r *rewriter) text(n ast.Node) string {
	text := strings.Join(strings.Fields(r.source(n)), " ")
	if runes := []rune(text); len(runes) > 70 {
		text = string(runes[:70]) + "…"
	}
	return text
}

// isCondition reports whether e is the whole condition of an if or a case.
func isCondition(e ast.Expr, parents []ast.Node) bool {
	switch p := parents[len(parents)-1].(type) {
	case *ast.IfStmt:
		return p.Cond == e
	case *ast.CaseClause:
		s, ok := parents[len(parents)-3].(*ast.SwitchStmt)
		return ok && s.Tag == nil
	}
	return false
}

// expression changes an operator. A condition also decides once always, and once never,
// which makes its negation superfluous.
func (r *rewriter) expression(e ast.Expr, condition bool) {
	if condition {
		r.wrap(e, fmt.Sprintf("(mutant(%d) || !mutant(%d) && (", r.add(e, "always true: %s", r.text(e)), r.add(e, "always false: %s", r.text(e))), "))")
	}
	switch e := e.(type) {
	case *ast.UnaryExpr:
		if e.Op == token.NOT && !condition {
			r.wrap(e, "(", fmt.Sprintf(" != mutant(%d))", r.add(e, "without !: %s", r.text(e))))
		}
	case *ast.BinaryExpr:
		switch e.Op {
		case token.LAND, token.LOR: // by De Morgan
			n := r.add(e, "%s turned into %s: %s", e.Op, map[token.Token]string{token.LAND: "||", token.LOR: "&&"}[e.Op], r.text(e))
			r.wrap(e, "((", fmt.Sprintf(") != mutant(%d))", n))
			r.wrap(e.X, "((", fmt.Sprintf(") != mutant(%d))", n))
			r.wrap(e.Y, "((", fmt.Sprintf(") != mutant(%d))", n))
		case token.EQL, token.NEQ, token.LSS, token.LEQ, token.GTR, token.GEQ:
			if !condition {
				r.wrap(e, "((", fmt.Sprintf(") != mutant(%d))", r.add(e, "negated: %s", r.text(e))))
			}
			if e.Op != token.EQL && e.Op != token.NEQ {
				r.wrap(e, fmt.Sprintf("mutantOrder(%d, %q, ", r.add(e, "other answer when equal: %s", r.text(e)), e.Op), ")")
				r.operators[e.OpPos] = len(e.Op.String())
			}
		case token.ADD, token.SUB:
			t := r.info.Types[e.Y].Type
			name, known := r.typeName(t)
			if basic, ok := t.Underlying().(*types.Basic); ok && known && basic.Info()&types.IsNumeric != 0 {
				r.wrap(e.Y, fmt.Sprintf("mutantSign[%s](%d, ", name, r.add(e, "+ and - exchanged: %s", r.text(e))), ")")
			}
		}
	}
}

// statements skips one statement each. In the block of an if without else, the
// only statement is skipped by the condition already, and a return may be skipped.
func (r *rewriter) statements(list []ast.Stmt, plainIf bool) {
	for _, s := range list {
		if plainIf && len(list) == 1 {
			return
		}
		switch s := s.(type) {
		case *ast.AssignStmt:
			if s.Tok == token.DEFINE || r.text(s.Lhs[0]) == "_" {
				continue
			}
		case *ast.ReturnStmt:
			if !plainIf {
				continue
			}
		case *ast.BranchStmt:
			if s.Tok != token.CONTINUE {
				continue
			}
		case *ast.ExprStmt:
			if regexp.MustCompile(`^panic\(|(Lock|Unlock|Close|Wait|Done)\(\)$`).MatchString(r.text(s)) {
				continue
			}
		case *ast.IncDecStmt:
		default:
			continue
		}
		r.wrap(s, fmt.Sprintf("if !mutant(%d) { ", r.add(s, "skipped: %s", r.text(s))), " }")
	}
}

// constant replaces a constant that decides something by the next value.
func (r *rewriter) constant(e ast.Expr, tv types.TypeAndValue, parent ast.Node) {
	name, known := r.typeName(tv.Type)
	if !known || !r.decides(e, tv, parent) {
		return
	}
	text := r.source(e)
	other := ""
	switch tv.Value.Kind() {
	case constant.Bool:
		other = "!" + text
	case constant.String:
		other = nextText(constant.StringVal(tv.Value))
		if _, ok := parent.(*ast.CaseClause); ok {
			other = text + `+"?"` // a case that is never reached
		}
	case constant.Int, constant.Float:
		other = "(" + text + ")+1"
		switch {
		case !isContinuous(tv.Type) || constant.Sign(tv.Value) == 0:
		case tv.Type.String() == "time.Duration":
			other = "(" + text + ")*9/8"
		default:
			other = "(" + text + ")*1.125"
		}
	}
	if other != "" {
		r.wrap(e, fmt.Sprintf("mutantValue[%s](%d, ", name, r.add(e, "%s instead of %s", other, text)), ", "+other+")")
	}
}

// decides reports whether a constant is a limit or an answer. Whole numbers in
// comparisons are left to the comparison.
func (r *rewriter) decides(e ast.Expr, tv types.TypeAndValue, parent ast.Node) bool {
	switch p := parent.(type) {
	case *ast.CompositeLit, *ast.CaseClause:
		return true
	case *ast.ReturnStmt: // callers ignore the values that come with an error or false
		last := p.Results[len(p.Results)-1]
		known := r.info.Types[last]
		return e == last || (r.text(last) != "false" && (known.IsNil() || known.Type.String() != "error"))
	case *ast.KeyValueExpr:
		return p.Value == e
	case *ast.BinaryExpr:
		ordered := slices.Contains([]token.Token{token.LSS, token.LEQ, token.GTR, token.GEQ}, p.Op)
		return (ordered && isContinuous(tv.Type) && constant.Sign(tv.Value) != 0) || p.Op == token.MUL || p.Op == token.QUO
	case *ast.CallExpr:
		return tv.Value.Kind() == constant.String && strings.HasPrefix(r.text(p.Fun), "strings.")
	}
	return false
}

// isContinuous reports whether the next value of a type is too near to matter.
func isContinuous(t types.Type) bool {
	basic, ok := t.Underlying().(*types.Basic)
	return (ok && basic.Info()&types.IsFloat != 0) || t.String() == "time.Duration"
}

// nextText raises the last number of a text without spaces, such as a version.
func nextText(s string) string {
	at := regexp.MustCompile(`^([^\s%]*?)(\d+)([^\s\d%]*)$`).FindStringSubmatch(s)
	if at == nil {
		return ""
	}
	n, err := strconv.Atoi(at[2])
	if err != nil {
		return ""
	}
	return strconv.Quote(at[1] + strconv.Itoa(n+1) + at[3])
}

// typeName returns how the file writes a type, unless it lacks the import.
func (r *rewriter) typeName(t types.Type) (string, bool) {
	known := true
	name := types.TypeString(t, func(p *types.Package) string {
		if p == r.pkg {
			return ""
		}
		known = known && strings.Contains(string(r.src), strconv.Quote(p.Path()))
		return p.Name()
	})
	return name, known && !strings.HasPrefix(name, "untyped")
}
