package screen

import (
	"cmp"
	"slices"

	"github.com/etcdkit/etcdkit/objects/browse"
)

// namespacesOf returns the namespaces in a list of objects, in the order of their names.
func namespacesOf(l *browse.List) (all []string) {
	if l.Columns[0].Title != "namespace" {
		return nil
	}
	for _, r := range l.Rows {
		all = append(all, r.Cells[0].Text)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// namespaceChoices returns what the key n selects from: "" for all namespaces, the known ones, and the selected one.
func (v viewState) namespaceChoices() []string {
	all := slices.Concat([]string{"", v.scope.namespace}, v.namespaces)
	slices.Sort(all)
	return slices.Compact(all)
}

// hasNamespaces reports whether the list can show another namespace.
func (v viewState) hasNamespaces() bool {
	return v.Panel == Objects && v.scope != nil && v.scope.parent == "" && len(v.namespaceChoices()) > 1
}

// inNextNamespace lists the objects of the next namespace, or with step -1 of the previous one.
func (v viewState) inNextNamespace(step int) viewState {
	all, next := v.namespaceChoices(), *v.scope
	next.namespace = all[(slices.Index(all, next.namespace)+step+len(all))%len(all)]
	v.scope = &next
	return v.chosenAgain()
}

// namespaceBar names the namespaces of a list of objects. It begins late enough for the selected one to fit the width.
func (v viewState) namespaceBar(width int) []line {
	if !v.hasNamespaces() {
		return nil
	}
	label, names := line{{"n", advised}, {" namespace ", faint}}, line{}
	for _, name := range v.namespaceChoices() {
		if name != v.scope.namespace {
			names = append(names, styled(" "+cmp.Or(name, "all")+" ", plain))
			continue
		}
		for names = append(names, styled("["+cmp.Or(name, "all")+"]", chosen)); len(names) > 1 && label.width()+names.width() >= width; {
			names = names[1:]
		}
	}
	more := line{}
	if v.moreNamespaces {
		more = line{styled(" others with :"+v.scope.name+" NAME", faint)}
	}
	return []line{slices.Concat(slices.Concat(label, names).cut(width-more.width()), more)}
}
