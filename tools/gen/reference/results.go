package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/types"
	"maps"
	"slices"
	"strings"
)

// undocumented marks a result whose fields others define: upstream, Kubernetes or SARIF.
const undocumented = ""

// resultTitles names the results that each file below commands prints, in the order of the file.
func resultTitles() map[string][]string {
	return map[string][]string{
		"app/fleet.go":                          {"Several contexts"},
		"internal/backup/age.go":                {"snapshot age"},
		"internal/backup/chain.go":              {"snapshot verify --chain"},
		"internal/backup/checkstore.go":         {"snapshot check-store"},
		"internal/backup/copy.go":               {"snapshot copy"},
		"internal/backup/init_view.go":          {"snapshot init"},
		"internal/backup/keygen.go":             {"snapshot keygen"},
		"internal/backup/list.go":               {"snapshot list"},
		"internal/backup/prune.go":              {"snapshot prune, snapshot delete"},
		"internal/backup/rescue.go":             {"snapshot rescue"},
		"internal/backup/save_view.go":          {"snapshot save"},
		"internal/backup/show.go":               {"snapshot show"},
		"internal/backup/verify_view.go":        {"snapshot verify"},
		"internal/cluster/alarm_recover.go":     {"alarm recover"},
		"internal/cluster/check_consistency.go": {"check consistency"},
		"internal/cluster/health_logs.go":       {"health --logs"},
		"internal/cluster/health_view.go":       {"health"},
		"internal/cluster/outcome.go":           {"defrag-all, member replace"},
		"internal/config/config.go":             {"config view"},
		"internal/config/validate.go":           {"config validate"},
		"internal/config/contexts.go":           {"config current-context", "config get-contexts"},
		"internal/config/edit.go":               {"config set-context, use-context, rename-context, delete-context"},
		"internal/config/repository.go":         {"config set-repository, delete-repository", "config get-repositories"},
		"internal/db/db.go":                     {"db info"},
		"internal/db/diff.go":                   {"db diff"},
		"internal/db/du.go":                     {"db du"},
		"internal/db/get.go":                    {"db get"},
		"internal/db/history.go":                {"db history"},
		"internal/db/history_prefix.go":         {"db history --prefix"},
		"internal/db/keys.go":                   {"db keys"},
		"internal/db/put_back.go":               {"db put-back"},
		"internal/db/rank.go":                   {"db rank"},
		"internal/db/wal.go":                    {"db wal"},
		"internal/job/list_view.go":             {"job list", "job list NAME", "job set"},
		"internal/job/apply_view.go":            {"job apply"},
		"internal/job/chat.go":                  {"job run --test-chat"},
		"internal/job/remove.go":                {"job remove"},
		"internal/disk/check.go":                {"disk check"},
		"internal/histories/view.go":            {"kube history"},
		"internal/kube/decode.go":               {undocumented, undocumented},
		"internal/kube/diff_view.go":            {"kube diff", "kube diff --summary"},
		"internal/kube/du.go":                   {"kube du"},
		"internal/kube/extract.go":              {"kube extract"},
		"internal/kube/resources.go":            {"kube api-resources"},
		"internal/node/view.go":                 {"node"},
		"internal/kube/writers.go":              {"kube writers"},
		"internal/secrets/scan.go":              {"secrets scan", undocumented},
		"internal/slowlog/view.go":              {"slowlog"},
		"internal/top/top.go":                   {"top"},
		"utl/defrag.go":                         {"defrag --data-dir"},
		"utl/etcdctl35.go":                      {undocumented},
		"utl/hashkv.go":                         {"hashkv"},
		"utl/migrate.go":                        {"migrate"},
		"internal/restore/restore.go":           {"snapshot restore"},
		"internal/restore/files.go":             {"snapshot restore --files-to"},
		"internal/restore/plan.go":              {"snapshot restore --dry-run"},
		"utl/status.go":                         {undocumented, "snapshot status"},
	}
}

// A result is a JSON document that a command prints.
type result struct {
	typ   types.Type
	value ast.Expr // nil if only the type is known
}

// results returns the documents of etcdkit's own commands by their titles. It fails if
// resultTitles misses one, so that the page stays complete.
func (s *source) results() (map[string]result, error) {
	titled, titles := map[string]result{}, resultTitles()
	var wrong []error
	for _, path := range slices.Sorted(maps.Keys(s.files)) {
		name, isCommand := strings.CutPrefix(path, "commands/")
		if !isCommand || strings.HasPrefix(name, "ctl/") {
			continue
		}
		found := s.resultsIn(s.files[path])
		if len(found) != len(titles[name]) {
			wrong = append(wrong, fmt.Errorf("%s prints %d JSON results, but resultTitles in tools/gen/reference/results.go names %d", path, len(found), len(titles[name])))
			continue
		}
		for i, title := range titles[name] {
			titled[title] = found[i]
		}
	}
	delete(titled, undocumented)
	titled["version"] = result{typ: s.packages[module+"commands/ctl"].Scope().Lookup("versions").Type()}
	return titled, errors.Join(wrong...)
}

// resultsIn finds the values of output.Result.JSON, and the streams of results.
func (s *source) resultsIn(file *ast.File) (found []result) {
	set := func(field, value ast.Expr) {
		name, _ := field.(*ast.Ident)
		if v, ok := s.info.Uses[name].(*types.Var); ok && v.Name() == "JSON" && v.Pkg().Path() == module+"internal/output" {
			found = append(found, result{s.info.TypeOf(value), value})
		}
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.KeyValueExpr:
			set(n.Key, n.Value)
		case *ast.AssignStmt:
			if target, ok := n.Lhs[0].(*ast.SelectorExpr); ok {
				set(target.Sel, n.Rhs[0])
			}
		case *ast.CompositeLit:
			if t, ok := s.info.TypeOf(n).(*types.Named); ok && strings.HasPrefix(t.String(), module+"commands/internal/stream.Result[") {
				found = append(found, result{typ: types.NewSlice(t.TypeArgs().At(0))})
			}
		}
		return true
	})
	return found
}
