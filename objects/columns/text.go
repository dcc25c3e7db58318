package columns

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/objects"
)

// capital returns a text with a capital first letter.
func capital(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// sortedList joins texts in their order, each once and without empty ones.
func sortedList(all []string) string {
	slices.Sort(all)
	return strings.Join(slices.DeleteFunc(slices.Compact(all), func(s string) bool { return s == "" }), ",")
}

// firstThree joins the first three texts, and says how many follow.
func firstThree(all []string) string {
	if more := len(all) - 3; more > 0 {
		return fmt.Sprintf("%s + %d more...", strings.Join(all[:3], ","), more)
	}
	return strings.Join(all, ",")
}

// selectorColumn shows the selector at a path.
func selectorColumn(title, path string, wide bool) Column {
	return Column{Title: title, Wide: wide, missing: none, needs: []string{path}, cell: func(r *Row) string {
		selector, _ := r.fields.Get(strings.Split(path, ".")...).(objects.Fields)
		return SelectorText(selector)
	}}
}

// Labels returns the labels of an object as kubectl prints them.
func Labels(i *objects.Item) string {
	meta, err := i.Meta()
	if err != nil {
		return "-" // an encrypted object
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(meta.Labels)) {
		all = append(all, name+"="+meta.Labels[name])
	}
	return cmp.Or(strings.Join(all, ","), none)
}

// labelsAt returns the labels at a path as text.
func labelsAt(f objects.Fields, path ...string) string {
	labels, _ := f.Get(path...).(objects.Fields)
	return cmp.Or(SelectorText(labels), none)
}

// SelectorText returns a selector as kubectl accepts it, sorted by its labels. A selector is
// either a map of labels or has matchLabels and matchExpressions.
func SelectorText(selector objects.Fields) string {
	labels := selector
	if selector.Get("matchLabels") != nil || selector.Get("matchExpressions") != nil {
		labels, _ = selector.Get("matchLabels").(objects.Fields)
	}
	type rule struct{ label, text string }
	var rules []rule
	for _, label := range labels {
		rules = append(rules, rule{label.Name, label.Name + "=" + textOf(label.Value)})
	}
	for _, e := range itemsAt(selector, "matchExpressions") {
		label, values := textAt(e, "key"), textsAt(e, "values")
		slices.Sort(values)
		text := fmt.Sprintf("%s %s (%s)", label, strings.ToLower(textAt(e, "operator")), strings.Join(values, ","))
		switch textAt(e, "operator") {
		case "Exists":
			text = label
		case "DoesNotExist":
			text = "!" + label
		}
		rules = append(rules, rule{label, text})
	}
	slices.SortStableFunc(rules, func(a, b rule) int { return strings.Compare(a.label, b.label) })
	texts := make([]string, len(rules))
	for i, r := range rules {
		texts[i] = r.text
	}
	return strings.Join(texts, ",")
}
