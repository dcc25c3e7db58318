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
		"shared/app/fleet.go":          {"Several contexts"},
		"snapshot/age.go":              {"snapshot age"},
		"snapshot/chain.go":            {"snapshot verify --chain"},
		"snapshot/checkstore.go":       {"snapshot check-store"},
		"snapshot/copy.go":             {"snapshot copy"},
		"snapshot/init_view.go":        {"snapshot init"},
		"snapshot/keygen.go":           {"snapshot keygen"},
		"snapshot/list.go":             {"snapshot list"},
		"snapshot/prune.go":            {"snapshot prune, snapshot delete"},
		"snapshot/rescue.go":           {"snapshot rescue"},
		"snapshot/save_view.go":        {"snapshot save"},
		"snapshot/show.go":             {"snapshot show"},
		"snapshot/verify_view.go":      {"snapshot verify"},
		"health/alarm_recover.go":      {"alarm recover"},
		"health/check_consistency.go":  {"check consistency"},
		"health/health_logs.go":        {"health --logs"},
		"health/health_view.go":        {"health"},
		"health/outcome.go":            {"defrag-all, member replace"},
		"config/config.go":             {"config view"},
		"config/validate.go":           {"config validate"},
		"config/contexts.go":           {"config current-context", "config get-contexts"},
		"config/edit.go":               {"config set-context, use-context, rename-context, delete-context"},
		"config/repository.go":         {"config set-repository, delete-repository", "config get-repositories"},
		"db/db.go":                     {"db info"},
		"db/diff.go":                   {"db diff"},
		"db/du.go":                     {"db du"},
		"db/get.go":                    {"db get"},
		"db/history.go":                {"db history"},
		"db/history_prefix.go":         {"db history --prefix"},
		"db/keys.go":                   {"db keys"},
		"db/put_back_view.go":          {"db put-back"},
		"db/rank.go":                   {"db rank"},
		"db/wal.go":                    {"db wal"},
		"job/list_view.go":             {"job list", "job list NAME", "job set"},
		"job/apply_view.go":            {"job apply"},
		"job/chat.go":                  {"job run --test-chat"},
		"job/remove.go":                {"job remove"},
		"disk/check.go":                {"disk check"},
		"shared/histories/view.go":     {"kube history"},
		"kube/diff_view.go":            {"kube diff", "kube diff --summary"},
		"kube/du.go":                   {"kube du"},
		"kube/extract.go":              {"kube extract"},
		"kube/resources.go":            {"kube api-resources"},
		"node/view.go":                 {"node"},
		"kube/writers.go":              {"kube writers"},
		"secrets/encrypt_view.go":      {"secrets encrypt"},
		"secrets/scan.go":              {"secrets scan", undocumented},
		"slowlog/view.go":              {"slowlog"},
		"top/top.go":                   {"top"},
		"utl/defrag.go":                {"defrag --data-dir"},
		"utl/etcdctl35.go":             {undocumented},
		"utl/hashkv.go":                {"hashkv"},
		"utl/migrate.go":               {"migrate"},
		"shared/restorecmd/restore.go": {"snapshot restore"},
		"shared/restorecmd/files.go":   {"snapshot restore --files-to"},
		"shared/restorecmd/plan.go":    {"snapshot restore --dry-run"},
		"utl/status.go":                {undocumented, "snapshot status"},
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
			if t, ok := s.info.TypeOf(n).(*types.Named); ok && strings.HasPrefix(t.String(), module+"commands/shared/listing.Result[") {
				found = append(found, result{typ: types.NewSlice(t.TypeArgs().At(0))})
			}
		}
		return true
	})
	return found
}
