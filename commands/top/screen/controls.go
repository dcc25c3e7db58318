package screen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// tabs names the panels with their keys. A narrow screen has less space between them, or only the
// name of the chosen one.
func (v viewState) tabs(width int) (l line) {
	for _, form := range []struct {
		margin string
		named  bool
	}{{" ", true}, {"", true}, {"", false}} {
		l = nil
		for p := range panels {
			name := fmt.Sprint(int(p) + 1)
			if form.named || p == v.Panel {
				name += " " + p.title()
			}
			if p == v.Panel {
				l = append(l, piece{"[" + name + "]", chosen})
			} else {
				l = append(l, piece{form.margin + name + form.margin, plain})
			}
			if form.margin == "" {
				l = append(l, piece{text: " "})
			}
		}
		if text(strings.TrimRight(l.plain(), " ")).width() <= width {
			break
		}
	}
	return l
}

// choices shows what the user has chosen for the list below, if anything.
func (v viewState) choices(width int) []line {
	prompt := func(name, examples string) []line {
		typed := []rune(v.filter) // the end of a long text stays visible
		typed = typed[max(0, len(typed)-width):]
		for len(typed) > 0 && text(name+string(typed)+"_").width() > width {
			typed = typed[1:]
		}
		l := line{styled(name+string(typed)+"_", strong), piece{"   such as " + examples, faint}}
		if l.width() > width {
			l = l[:1]
		}
		return []line{l}
	}
	if v.jumping {
		return prompt("resource: ", "pods, deploy or cm shop")
	}
	if v.typing && v.listsObjects() {
		return prompt("filter: ", "shop web, web|cart, !running or -l app=web")
	}
	if v.typing {
		return prompt("filter: ", "shop web, web|cart or !running")
	}
	var parts []string
	if by := v.sorted[v.Panel]; by > 0 && by <= len(v.panelColumns()) {
		parts = append(parts, "sorted by "+v.panelColumns()[by-1].title)
	}
	if v.filter != "" {
		parts = append(parts, "filter: "+v.filter)
	}
	if v.listing().Failing {
		parts = append(parts, "only failing objects")
	}
	if parts == nil {
		return nil
	}
	return []line{{styled(strings.Join(parts, "   "), strong), piece{"   Esc resets", faint}}}
}

// keys returns the keys of the page, the most important first.
func (v viewState) keys() []string {
	page := []string{"q quit", "Esc back", "/ find", "up/down scroll"}
	list := []string{"q quit", "? help", "Enter open", "a actions", "/ filter", ": resource", "c context", "s sort", "space pause", "up/down select"}
	switch {
	case v.job != nil:
		return v.job.keys()
	case v.menu != nil:
		return []string{"q quit", "Esc back", "Enter switch", "up/down select"}
	case v.jumping:
		return []string{"Enter go", "Esc cancel", "Tab complete", "Ctrl-U clear"}
	case v.typing:
		return []string{"Enter keep", "Esc cancel", "Ctrl-U clear"}
	case v.help:
		return page
	case v.acting:
		return []string{"q quit", "Esc back", "Enter run", "y copy", "p quit and print", "up/down select"}
	case v.object != nil:
		others := slices.Delete([]string{"Enter summary", "y YAML", "d describe"}, int(v.page), int(v.page)+1)
		return slices.Insert(page, 2, append(others, "? help", "a actions")...)
	case v.opened:
		return append(page, "? help", "a actions")
	case v.scope != nil:
		enter, _, _ := strings.Cut(cmp.Or(v.children, "summary"), ".")
		list = slices.Replace(list, 2, 5, "Esc back", "Enter "+enter, "y YAML", "d describe", "/ filter", "a actions", "f failing", "w wide")
	case v.Panel == Writers:
		list = slices.Insert(list, 3, "g group")
	}
	return slices.DeleteFunc(list, v.isUseless)
}

// isUseless reports whether a key of a list would do nothing.
func (v viewState) isUseless(key string) bool {
	key, _, _ = strings.Cut(key, " ")
	switch key {
	case "f", "w":
		return !v.listsObjects()
	case "c":
		return !v.hasContexts
	case "Enter", "a", "y", "d", "s", "up/down":
		return v.cursor.key == ""
	}
	return false
}

// footer shows the keys for which there is room.
func (v viewState) footer(width int) line {
	var l line
	if v.Paused {
		l = line{{"PAUSED", chosen}, {text: "   "}}
	}
	switch {
	case v.notice != "":
		return append(l, styled(v.notice, warning))
	case v.unused != "":
		return append(l, styled(fmt.Sprintf("The key %q does nothing here.", v.unused), warning), piece{"  ? lists the keys, a the commands", faint})
	case v.search.typing || v.search.text != "":
		return append(l, v.search.footer()...)
	}
	for i, key := range v.keys() {
		key, effect, _ := strings.Cut(key, " ")
		if i > 0 {
			key = "  " + key
		}
		if next := append(slices.Clip(l), piece{key, advised}, piece{" " + effect, faint}); next.width() <= width {
			l = next
		}
	}
	return l
}

// shortcuts names the keys that run a command, as far as they fit a width. A key that does not apply now is dimmed, and keeps its place.
func (v viewState) shortcuts(all []action, width int) (l line) {
	applies := func(key string) bool {
		return slices.ContainsFunc(all, func(a action) bool {
			r, ok := runnableOf(a.command)
			return a.key == key && ok && v.allows(r)
		})
	}
	names := []string{"D defrag", "L move leader", "B backup", "H health", "U usage", "R plan replacement"}
	if v.readOnly {
		names = names[3:]
	} else if applies("P") { // a learner cannot lead
		names[1] = "P promote"
	}
	for _, name := range names {
		key, effect, _ := strings.Cut(name, " ")
		next := slices.Concat(l, line{{"  ", plain}}[:min(1, len(l))], line{{key, map[bool]look{true: advised, false: faint}[applies(key)]}, {" " + effect, faint}})
		if next.width() <= width {
			l = next
		}
	}
	return l
}

// helpLines returns the keys in groups, as many of them side by side as fit.
func helpLines(width int) (all []line) {
	const column = 40
	groups := [][]line{
		keyGroup("MOVE", "1-7, Tab", "select a panel", "up, down", "select a row; also j, k", "PgUp, PgDn", "10 rows; also Home, End", "Enter", "open the row", "Esc", "go back", "c, q", "switch the context; quit"),
		keyGroup("RUN A COMMAND", "a", "list those for the row", "D", "defragment the member", "L", "move the leader", "B", "save a backup", "H, U", "check health; space used", "P, R", "promote; plan to replace"),
		keyGroup("LISTS AND PAGES", "/", "filter, or find on a page", "n, N", "next or previous match", "s, S", "sort by another column", "g", "group the writers", "space", "pause or continue", "Ctrl-L", "draw the screen again"),
		keyGroup("KUBERNETES", ":pods", "list a resource", ":cm shop", "list it in one namespace", "n, N", "next or previous namespace", "Enter", "pods of a node or workload", "y, d", "show the YAML; describe", "f, w", "only failing; wide columns"),
	}
	for beside := range slices.Chunk(groups, max(1, width/column)) {
		rows := make([]line, len(slices.MaxFunc(beside, func(a, b []line) int { return len(a) - len(b) }))+1)
		for at, group := range beside {
			for i, l := range group {
				rows[i] = append(rows[i].pad(at*column, false), l...)
			}
		}
		all = append(all, rows...)
	}
	return append(all, line{{"VALUES", strong}},
		text("Rates and p99 values are those since the last update; dimmed ones are older."),
		text("A yellow p99 is above its limit. It becomes a problem if enough writes are slow."),
		text("The limits are 10 ms for fsync and 25 ms for commit: half the height of a bar."))
}

// keyGroup returns a title, and a line for each pair of a key and its effect.
func keyGroup(title string, pairs ...string) []line {
	all := []line{{{title, strong}}}
	for pair := range slices.Chunk(pairs, 2) {
		all = append(all, line{{padded(pair[0], len("PgUp, PgDn")+gap), advised}, {pair[1], plain}})
	}
	return all
}
