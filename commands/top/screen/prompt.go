package screen

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/etcdkit/etcdkit/objects/browse"
)

// resolve returns the key that stands for a typed command, such as :q, and the view without that command. It returns
// other keys unchanged.
func (v viewState) resolve(key string) (viewState, string) {
	command, _, _ := strings.Cut(v.filter, " ")
	short := map[string]string{"q": "q", "q!": "q", "quit": "q", "ctx": "c", "context": "c", "contexts": "c", "help": "?"}[command]
	if key != "enter" || !v.jumping || short == "" {
		return v, key
	}
	return v.typed("esc"), short
}

// typed changes the filter.
func (v viewState) typed(key string) viewState {
	switch {
	case key == "enter" && v.jumping && strings.TrimSpace(v.filter) != "":
		return v.jumped()
	case key == "enter" && v.selectorError() != nil:
		v.notice = v.selectorError().Error()
	case key == "enter":
		v.typing, v.jumping, v.before = false, false, nil
	case key == "esc" && v.jumping:
		return *v.before
	case key == "esc":
		v.typing, v.filter = false, ""
	case key == "tab" && v.jumping && strings.HasPrefix(v.cursor.key, groupKey):
		v.filter = strings.TrimPrefix(v.cursor.key, groupKey)
	default:
		v.filter = edited(v.filter, key)
	}
	return v
}

// jumped lists the resource that was typed, such as "pods", "pods shop" or "pods -n shop -l app=web". The list reports any other text
// as an unknown resource.
func (v viewState) jumped() viewState {
	resource, selector := browse.CutSelector(v.filter)
	if at := strings.LastIndexByte(resource, ' '); selector == "" && at > 0 && strings.Contains(resource[at:], "=") { // "pods app=web", as in k9s
		resource, selector = resource[:at], strings.TrimPrefix(resource[at+1:], "-l")
	}
	if resource != "" && selector != "" && v.cursor.key != groupKey+v.filter {
		if at := strings.Index(selector, " -"); at >= 0 { // -n or -A follows
			resource, selector = resource+selector[at:], selector[:at]
		}
		v.filter = resource
		v = v.jumped()
		v.typing, v.filter = true, "-l "+selector
		return v.typed("enter")
	}
	words := slices.DeleteFunc(strings.Fields(v.filter), func(word string) bool { return word == "-n" || word == "-A" })
	name, namespace := strings.TrimSpace(v.filter), ""
	if v.cursor.key == groupKey+v.filter { // the name of a folder can contain spaces
		name = v.filter
	} else if len(words) == 1 || (len(words) == 2 && words[1] == "all") {
		name = words[0]
	} else if len(words) == 2 && words[1][0] != '-' {
		name, namespace = words[0], words[1]
	}
	before := v.before
	v.typing, v.jumping, v.filter, v.before = false, false, "", nil
	v = v.entered(name)
	v.scope.namespace, v.scope.typedIn = namespace, before
	return v
}

// edited returns a text that is being typed, after a key.
func edited(text, key string) string {
	if key == "backspace" {
		_, size := utf8.DecodeLastRuneInString(text)
		return text[:len(text)-size]
	}
	if key == "ctrl+u" {
		return ""
	}
	if key == "ctrl+w" {
		return text[:strings.LastIndexByte(strings.TrimRight(text, " "), ' ')+1]
	}
	if utf8.RuneCountInString(key) == 1 {
		return text + key
	}
	return text
}
