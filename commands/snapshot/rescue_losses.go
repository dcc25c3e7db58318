package snapshot

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// remedy is what an operator does about the losses of a resource.
type remedy string

const (
	reviewAccess   remedy = "review"
	compareObjects remedy = "compare"
	selfRepairs    remedy = "none"
)

func (r remedy) urgency() int {
	return slices.Index([]remedy{selfRepairs, compareObjects, reviewAccess}, r)
}

// remedyFor takes a resource with its group, or "" for a key that is not an object of Kubernetes.
func remedyFor(resource string) remedy {
	switch resource {
	case "secrets", "serviceaccounts", "roles.rbac.authorization.k8s.io", "rolebindings.rbac.authorization.k8s.io",
		"clusterroles.rbac.authorization.k8s.io", "clusterrolebindings.rbac.authorization.k8s.io", "networkpolicies.networking.k8s.io":
		return reviewAccess
	case "pods", "replicasets.apps", "controllerrevisions.apps", "endpoints", "endpointslices.discovery.k8s.io",
		"leases.coordination.k8s.io", "events", "masterleases", "compact_rev_key":
		return selfRepairs
	}
	return compareObjects
}

// rescueGroup counts the losses of a resource or a prefix.
type rescueGroup struct {
	Name         string `json:"name"`         // a resource of Kubernetes, or the prefix of other keys
	Lost         int    `json:"lost"`         // a later write or deletion is not in the result
	MayBeDeleted int    `json:"mayBeDeleted"` // in the result, but may have been deleted
	Unconfirmed  int    `json:"unconfirmed"`  // the other doubtful keys
	Action       remedy `json:"action"`       // review: they grant access; compare: with a backup; none: controllers repair them
}

// groupName returns the resource of a loss, or the first two folders of its key.
func (l rescueLoss) groupName() string {
	depth := 2
	if strings.HasPrefix(l.Key, "/") {
		depth++
	}
	parts := strings.SplitAfter(l.Key, "/")
	return cmp.Or(l.Resource, strings.Join(parts[:min(len(parts)-1, depth)], ""), "(no prefix)")
}

// groupLosses returns the groups that need the operator most first.
func groupLosses(losses []rescueLoss) []rescueGroup {
	groups, at := []rescueGroup{}, map[string]int{}
	for _, l := range losses {
		name := l.groupName()
		if _, isKnown := at[name]; !isKnown {
			at[name], groups = len(groups), append(groups, rescueGroup{Name: name, Action: remedyFor(l.Resource)})
		}
		switch g := &groups[at[name]]; {
		case l.Kind != rescue.Doubtful:
			g.Lost++
		case l.MayBeDeleted:
			g.MayBeDeleted++
		default:
			g.Unconfirmed++
		}
	}
	slices.SortFunc(groups, func(a, b rescueGroup) int {
		return cmp.Or(b.Action.urgency()-a.Action.urgency(), b.Lost-a.Lost, strings.Compare(a.Name, b.Name))
	})
	return groups
}

func (v rescueView) showLosses(w io.Writer) {
	const mostGroups = 15
	if len(v.Losses) == 0 {
		return
	}
	var rows [][]string
	for _, g := range v.Summary[:min(len(v.Summary), mostGroups)] {
		rows = append(rows, []string{g.Name, strconv.Itoa(g.Lost), strconv.Itoa(g.MayBeDeleted), strconv.Itoa(g.Unconfirmed), string(g.Action)})
	}
	fmt.Fprintln(w)
	output.Columns(w, []string{"keys of", "lost", "maybe deleted", "unconfirmed", "action"}, rows)
	if more := len(v.Summary) - mostGroups; more > 0 {
		fmt.Fprintf(w, "and %s; -o json lists all\n", output.Count(more, "more group"))
	}
	for _, isDoubtful := range []bool{false, true} {
		listLosses(w, slices.DeleteFunc(slices.Clone(v.Losses), func(l rescueLoss) bool { return (l.Kind == rescue.Doubtful) != isDoubtful }))
	}
	fmt.Fprintln(w)
	v.explainActions(w)
}

// listLosses names the most urgent ones of losses that are either all known or all doubtful.
func listLosses(w io.Writer, losses []rescueLoss) {
	const most = 15
	slices.SortStableFunc(losses, func(a, b rescueLoss) int { return remedyFor(b.Resource).urgency() - remedyFor(a.Resource).urgency() })
	words := map[rescue.Kind]string{rescue.LostWrite: "later write", rescue.LostDeletion: "later deletion", rescue.Doubtful: "unconfirmed"}
	var objects, keys [][]string
	title := "lost"
	for _, l := range losses[:min(len(losses), most)] {
		word := words[l.Kind]
		if l.MayBeDeleted {
			word = "maybe deleted"
		}
		if l.Kind == rescue.Doubtful {
			title = "doubtful"
		}
		switch {
		case l.Resource != "":
			objects = append(objects, []string{word, l.Resource, l.Namespace, l.Name})
		case l.RangeEnd != "":
			keys = append(keys, []string{word, l.Key + " up to " + l.RangeEnd})
		default:
			keys = append(keys, []string{word, l.Key})
		}
	}
	if len(objects) > 0 {
		fmt.Fprintln(w)
		output.Columns(w, []string{title, "resource", "namespace", "name"}, objects)
	}
	if len(keys) > 0 {
		fmt.Fprintln(w)
		output.Columns(w, []string{title, "key"}, keys)
	}
	if more := len(losses) - most; more > 0 {
		fmt.Fprintf(w, "and %s; -o json lists all\n", output.Count(more, "more key"))
	}
}

func (v rescueView) explainActions(w io.Writer) {
	file := cmp.Or(v.File, "rescued.db")
	diff := hint.Command("etcdkit", "db", "diff", "BACKUP", file)
	if slices.ContainsFunc(v.Losses, func(l rescueLoss) bool { return l.Resource != "" }) {
		diff = hint.Command("etcdkit", "kube", "diff", "BACKUP", file)
	}
	for _, step := range []struct {
		remedy
		text string
	}{
		{reviewAccess, "these grant access; after the restore, delete those that must not exist, and repeat lost changes"},
		{compareObjects, "nothing repairs these; apply them again from their origin, or compare the snapshot with a backup:" + diff},
		{selfRepairs, "kubelets, API servers and the controllers of workloads and endpoints write these again, unless they were created by hand; events expire"},
	} {
		if slices.ContainsFunc(v.Summary, func(g rescueGroup) bool { return g.Action == step.remedy }) {
			output.Advice(w, string(step.remedy)+": ", step.text)
		}
	}
}
