package manual_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/commandstest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// A command in a message has a line of its own, so that it can be copied, and the program has
// this command with these flags. The test reads all messages in the source code.
func TestEachCommandInAMessageCanBeCopied(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	var names []string
	for _, cmd := range commands.Tree("etcdkit", &cli.Env{}).Commands() {
		names = append(names, cmd.Name())
	}
	mention := regexp.MustCompile(`\betcdkit (` + strings.Join(names, "|") + `)($|[^\w:-])`)
	checked := 0
	for _, m := range messages(t) {
		for line := range strings.SplitSeq(m.text, "\n") {
			command, isCommand := strings.CutPrefix(strings.TrimPrefix(line, hint.Indent), "etcdkit ")
			switch {
			case isCommand && mention.MatchString(line):
				checked++
				for part := range strings.SplitSeq(command, " && etcdkit ") {
					if !commandstest.CheckLine(t, clitest.ShellWords(part)) {
						t.Errorf("%s: this is not a command: %q", m.position, line)
					}
				}
			case mention.MatchString(line) && !strings.HasPrefix(line, "usage: "):
				t.Errorf("%s: put the command on a line of its own, with hint.Command: %q", m.position, line)
			}
		}
	}
	if checked < 50 {
		t.Errorf("found only %d commands in messages", checked)
	}
}

// message is a text in the source code, with a placeholder for each value.
type message struct{ position, text string }

// placeholder is valid as a text, a number and a revision.
const placeholder = "1"

// messages returns the texts of the program except help pages.
func messages(t *testing.T) []message {
	t.Helper()
	s := source{files: token.NewFileSet(), texts: map[string]ast.Expr{}, done: map[ast.Node]bool{}}
	var parsed []*ast.File
	err := filepath.WalkDir("../..", func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && slices.Contains([]string{"test", "tools", "bin", "packaging"}, e.Name()):
			return fs.SkipDir
		case e.IsDir(), !strings.HasSuffix(path, ".go"), strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(s.files, path, nil, parser.SkipObjectResolution)
		parsed = append(parsed, file)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range parsed {
		s.remember(file)
	}
	for _, file := range parsed {
		ast.Inspect(file, s.visit)
	}
	return s.found
}

// source evaluates texts in the source code.
type source struct {
	files *token.FileSet
	texts map[string]ast.Expr // constants, and the results of functions
	done  map[ast.Node]bool   // formats that were evaluated with their values
	found []message
}

func (s *source) remember(file *ast.File) {
	for _, d := range file.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Body == nil || len(d.Body.List) == 0 {
				continue
			}
			if r, ok := d.Body.List[len(d.Body.List)-1].(*ast.ReturnStmt); ok && len(r.Results) == 1 {
				s.texts[d.Name.Name+"()"] = r.Results[0]
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if v, ok := spec.(*ast.ValueSpec); ok && len(v.Values) == 1 {
					s.texts[v.Names[0].Name] = v.Values[0]
				}
			}
		}
	}
}

// visit collects the texts of a node. It skips help pages.
func (s *source) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.ImportSpec:
		return false
	case *ast.CaseClause: // its values are compared, not shown
		for _, statement := range n.Body {
			ast.Inspect(statement, s.visit)
		}
		return false
	case *ast.KeyValueExpr:
		key, ok := n.Key.(*ast.Ident)
		return !ok || !slices.Contains([]string{"Use", "Short", "Long", "Example"}, key.Name)
	case *ast.ValueSpec:
		return !strings.HasSuffix(strings.ToLower(n.Names[0].Name), "help") && !strings.HasSuffix(n.Names[0].Name, "Example") && n.Names[0].Name != "welcome"
	case *ast.FuncDecl:
		return n.Name.Name != "wording" && n.Name.Name != "setHelp"
	case *ast.CallExpr:
		if name := nameOf(n.Fun); name == "long" || name == "native" {
			return false
		}
		s.call(n)
		return !isText(n)
	case ast.Expr:
		if isText(n) {
			if !s.done[n] {
				s.add(n, s.text(n, 0))
			}
			return false
		}
	}
	return true
}

func (s *source) add(n ast.Node, text string) {
	s.found = append(s.found, message{s.files.Position(n.Pos()).String(), text})
}

// call adds the text of a call with a format and its values.
func (s *source) call(n *ast.CallExpr) {
	if text, ok := s.formatted(n, 0); ok {
		s.add(n, text)
	}
}

// isText reports whether an expression consists of texts.
func isText(n ast.Expr) bool {
	switch n := n.(type) {
	case *ast.BasicLit:
		return n.Kind == token.STRING
	case *ast.BinaryExpr:
		return n.Op == token.ADD && (isText(n.X) || isText(n.Y))
	case *ast.CallExpr:
		return nameOf(n.Fun) == "Command" || nameOf(n.Fun) == "ShellLine"
	}
	return false
}

func nameOf(fun ast.Expr) string {
	switch f := fun.(type) {
	case *ast.Ident:
		return f.Name
	case *ast.SelectorExpr:
		return f.Sel.Name
	}
	return ""
}

// text evaluates an expression, with a placeholder for what is unknown.
func (s *source) text(n ast.Expr, depth int) string {
	const deepest = 5
	if depth > deepest {
		return placeholder
	}
	switch n := n.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil && n.Kind == token.STRING {
			return text
		}
	case *ast.BinaryExpr:
		return s.text(n.X, depth) + s.text(n.Y, depth)
	case *ast.Ident, *ast.SelectorExpr:
		if known := s.texts[nameOf(n)]; known != nil {
			return s.text(known, depth+1)
		}
	case *ast.CallExpr:
		if name := nameOf(n.Fun); name == "Command" || name == "ShellLine" {
			var words []string
			for _, arg := range n.Args {
				words = append(words, s.text(arg, depth))
			}
			return strings.TrimPrefix(hint.Command(words...), map[string]string{"ShellLine": "\n" + hint.Indent}[name])
		}
		if text, ok := s.formatted(n, depth); ok {
			return text
		}
		if known := s.texts[nameOf(n.Fun)+"()"]; known != nil {
			return s.text(known, depth+1)
		}
	}
	return placeholder
}

// formatted evaluates a call whose last text is a format with values after it.
func (s *source) formatted(n *ast.CallExpr, depth int) (text string, ok bool) {
	verb := regexp.MustCompile(`%[-+#0-9.*]*[a-zA-Z%]`)
	for i, arg := range n.Args {
		format := ""
		if isText(arg) {
			format = s.text(arg, depth)
		}
		if values := n.Args[i+1:]; len(values) > 0 && len(verb.FindAllString(format, -1)) >= len(values) {
			s.done[arg] = true
			return verb.ReplaceAllStringFunc(format, func(v string) string {
				if v == "%%" || len(values) == 0 {
					return "%"
				}
				value := s.text(values[0], depth)
				values = values[1:]
				return value
			}), true
		}
	}
	return "", false
}
