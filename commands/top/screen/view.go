package screen

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/objects"
)

// Panel is one of the screens that the keys 1 to 7 select.
type Panel int

// The panels, in the order of their keys.
const (
	Overview Panel = iota
	Requests
	Writers
	Leases
	Watchers
	Slow
	Objects
	panels
)

func (p Panel) title() string {
	return [panels]string{"Overview", "Requests", "Writers", "Leases", "Watchers", "Slow", "Objects"}[p]
}

// group is what the writers are grouped by.
type group int

const (
	byResource group = iota
	byNamespace
	byManager
	byObject
	groups
)

func (g group) title() string {
	return [groups]string{"resource", "namespace", "field manager", "object"}[g]
}

func (g group) of(r *objects.Rates) []objects.Rate {
	return [groups][]objects.Rate{r.Resources, r.Namespaces, r.Managers, r.Objects}[g]
}

// objectPage is what the page of an object shows.
type objectPage int

const (
	summaryPage objectPage = iota
	yamlPage
	descriptionPage
)

// pageOfKey returns the page that a key opens: those of y and d are the same as in k9s.
func pageOfKey(key string) objectPage {
	return map[string]objectPage{"y": yamlPage, "d": descriptionPage}[key]
}

// viewState is what the user has chosen to see.
type viewState struct {
	Panel  Panel
	Paused bool
	// Command is the command with which the user has quit, if any.
	Command string

	help        bool
	opened      bool // the details of the selected row are shown
	acting      bool // the commands for the selected row are shown
	typing      bool // the filter is being typed
	jumping     bool // what is being typed is the name of a resource
	filter      string
	unused      string // the last key, if it has done nothing
	notice      string // why the last command has done nothing
	shortcut    string // a key for which drawScreen must find the command
	wanted      string // the command that the user wants to run
	children    string // the group that Enter lists for the selected object, if any
	search      search // on a page
	page        objectPage
	sorted      [panels]int // number of the column, 0 for the order of the panel
	members     int         // number of the column by which the members are sorted, 0 for their names
	group       group
	offset      int // lines scrolled away
	cursor      cursor
	offer       offer         // while acting
	columns     []column      // of the list of objects that was drawn last
	scope       *scope        // nil unless the objects of one group are listed
	object      *objects.Rate // nil unless the page of an object is open
	preview     *objects.Rate // the selected object, if its changes are shown below the list
	before      *viewState    // to which Esc returns while jumping
	menu        *contextMenu  // nil unless it is open
	job         *job          // nil unless the page of a command is open
	readOnly    bool          // no command may change something
	hasContexts bool          // the configuration file had some at the start

	namespaces     []string // of the resource in scope, as far as they were seen
	moreNamespaces bool     // the list was too long to see all of them
}

// cursor selects a row. drawScreen moves it, and finds it again after the rows have changed.
type cursor struct {
	key    string // of the selected row, "" if there is none
	at     int    // its place: the members come first, then the rows of the panel
	moves  int    // by how many rows the keys have moved it since
	chosen bool   // by the user; otherwise the first row is selected, whichever it is
}

// The beginnings of the keys of members, of problems, and of rows that stand for several objects.
const memberKey, problemKey, groupKey = "member ", "problem ", "group "

// chosenAgain returns the view without a selected row, after other rows are shown.
func (v viewState) chosenAgain() viewState {
	v.offset, v.cursor, v.search, v.opened, v.acting = 0, cursor{}, search{}, false, false
	return v
}

// pressKey returns the view after a key. quit is true if the key ends the program.
func (v viewState) pressKey(key string) (_ viewState, quit bool) {
	v.unused, v.notice = "", ""
	switch {
	case key == "ctrl+c":
		return v, true
	case v.typing:
		return v.typed(key), false
	case v.search.typing:
		v.search = v.search.typed(key)
		return v, false
	case key == "q":
		return v, true
	case key == " ":
		v.Paused = !v.Paused
		return v, false
	case !v.help && (key == "?" || key == "h"):
		v.help, v.offset, v.search = true, 0, search{}
		return v, false
	case isPanelKey(key):
		return v.showPanel(Panel(key[0] - '1')), false
	case len(key) == 1 && strings.Contains(shortcutKeys, key) && !v.help:
		v.shortcut = key
		return v, false
	case key == "a" && !v.acting && !v.help:
		v.opened, v.acting, v.offset, v.offer, v.search = false, true, 0, offer{}, search{}
		return v, false
	case v.acting && !v.help:
		return v.act(key)
	case key == ":":
		before := v
		v = v.showPanel(Objects).chosenAgain()
		v.typing, v.jumping, v.filter, v.before = true, true, "", &before
		return v, false
	case v.showsPage():
		return v.read(key), false
	}
	return v.browse(key), false
}

// browse handles a key while the lists are shown.
func (v viewState) browse(key string) viewState {
	switch {
	case key == "enter", key == "d", key == "y":
		v.opened, v.page, v.offset = true, pageOfKey(key), 0
	case key == "/":
		v = v.chosenAgain()
		v.typing, v.filter = true, ""
	case key == "esc":
		v = v.escaped()
	case key == "s":
		v = v.sortedNext(1)
	case key == "S":
		v = v.sortedNext(-1)
	case key == "g" && v.Panel == Writers:
		v = v.chosenAgain()
		v.group, v.scope = (v.group+1)%groups, nil
	case (key == "n" || key == "N") && v.hasNamespaces():
		v = v.inNextNamespace(map[string]int{"n": 1, "N": -1}[key])
	case v.listsObjects() && slices.Contains([]string{"f", "w", "ctrl+w"}, key):
		v = v.toggled(key)
	case key == "tab", key == "right":
		v = v.showPanel((v.Panel + 1) % panels)
	case key == "shift+tab", key == "left":
		v = v.showPanel((v.Panel + panels - 1) % panels)
	case stepsOfKey(key) != 0:
		v.cursor.moves += stepsOfKey(key)
	default:
		v.unused = key
	}
	return v
}

// act handles a key on the page of commands. Enter runs the selected command, p quits with it, and other keys close the page.
func (v viewState) act(key string) (_ viewState, quit bool) {
	switch key {
	case "enter":
		if v.offer.runs {
			v.wanted = v.offer.command
		} else {
			v.notice = "top does not run this command. Press p to quit and print it, or y to copy it."
		}
		return v, false
	case "p":
		v.Command = v.offer.command
		return v, v.Command != ""
	}
	v.offer, v.acting = v.offer.pressed(key)
	if !v.acting {
		v.offset = 0
	}
	return v, false
}

// showsPage reports whether help or details replace the lists.
func (v viewState) showsPage() bool { return v.help || v.opened || v.acting || v.object != nil }

// escaped returns from the objects of a group to the groups, or resets the filter and the order.
func (v viewState) escaped() viewState {
	v = v.chosenAgain()
	if v.listing().Failing {
		v = v.toggled("f")
	} else if v.scope != nil && v.filter == "" && v.sorted[v.Panel] == 0 {
		if v.scope.from != nil {
			from := *v.scope.from
			from.Paused = v.Paused
			return from
		}
		v.cursor, v.filter, v.sorted[v.Panel], v.scope = v.scope.cursor, v.scope.filter, v.scope.sorted, nil
		return v
	}
	v.filter, v.sorted[v.Panel], v.members = "", 0, 0
	return v
}

// sortedNext sorts the list by another column. In the overview, that is the list of members.
func (v viewState) sortedNext(step int) viewState {
	next := func(by int, columns []column) int { return (by + step + len(columns) + 1) % (len(columns) + 1) }
	if v.Panel == Overview {
		v.members = next(v.members, memberColumns())
		return v
	}
	v = v.chosenAgain()
	v.sorted[v.Panel] = next(v.sorted[v.Panel], v.panelColumns())
	return v
}

// panelColumns returns the columns of the list of a panel.
func (v viewState) panelColumns() []column {
	if v.Panel == Objects {
		return v.columns
	}
	return columnsOf(v.Panel)
}

// read handles a key on the help or on a page of details.
func (v viewState) read(key string) viewState {
	switch {
	case stepsOfKey(key) != 0:
		v.offset = max(0, v.offset+stepsOfKey(key))
	case key == "/":
		v.search = search{typing: true}
	case v.search.text != "" && (key == "n" || key == "N" || key == "esc"):
		v.search = v.search.pressed(key)
	case v.help:
		v.help, v.offset, v.search = false, 0, search{}
	case v.object != nil && (key == "y" || key == "d" || key == "enter"):
		v.page, v.offset, v.search = pageOfKey(key), 0, search{}
	case key == "esc", key == "enter", key == "backspace", key == "left":
		v.opened, v.object, v.offset, v.search = false, nil, 0, search{}
	default:
		v.unused = key
	}
	return v
}

// stepsOfKey returns by how many lines or rows a key moves.
func stepsOfKey(key string) int {
	const page, all = 10, 1 << 20
	return map[string]int{"down": 1, "j": 1, "up": -1, "k": -1, "pgdown": page, "pgup": -page, "home": -all, "g": -all, "end": all, "G": all}[key]
}

func isPanelKey(key string) bool { return len(key) == 1 && key[0] >= '1' && key[0] < '1'+byte(panels) }

// showPanel closes all pages and shows the first list of a panel.
func (v viewState) showPanel(panel Panel) viewState {
	if panel != v.Panel || v.showsPage() || v.scope != nil {
		v = v.chosenAgain()
	}
	if v.scope != nil {
		v.filter, v.sorted[v.Panel] = "", v.scope.sorted
	}
	if panel != v.Panel { // a filter from another panel would hide problems
		v.filter = ""
	}
	v.Panel, v.help, v.scope, v.object, v.menu = panel, false, nil, nil, nil
	return v
}

// selectIn moves the cursor in rows with these keys, of which the first ones are members. Until the user selects a
// row, it is the first one of the panel. Without an urgent problem, it is the first member; another empty panel selects nothing.
func (v viewState) selectIn(keys []string, members int, urgent bool) viewState {
	c := v.cursor
	if len(keys) == 0 || (len(keys) == members && v.Panel != Overview && !c.chosen && c.moves == 0) {
		v.cursor = cursor{}
		return v
	}
	at := slices.Index(keys, c.key)
	switch {
	case c.key == "", !c.chosen && !v.opened && !v.acting:
		at = members
		if at == len(keys) || (v.Panel == Overview && !urgent && v.filter == "") {
			at = 0
		}
	case at < 0: // the row is gone
		at = c.at
	}
	at = max(0, min(at+c.moves, len(keys)-1))
	v.cursor = cursor{key: keys[at], at: at, chosen: c.chosen || v.opened || v.acting || c.moves != 0}
	return v
}
