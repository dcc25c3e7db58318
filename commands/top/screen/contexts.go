package screen

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// contextMenu is the list from which the user selects another cluster.
type contextMenu struct {
	names     []string
	endpoints map[string]string // by name
	current   string            // the name of the cluster that is shown
	at        int               // index of the selected name
	opening   bool              // the selected context is being opened
	failed    error             // why the selected context could not be opened
}

// name returns what the menu calls the source.
func (s Source) name() string { return cmp.Or(s.Context, s.Endpoints) }

// show starts to measure a source, and discards all values of the previous source.
func (s *session) show(ctx context.Context, source Source) {
	s.leave()
	s.source, s.fresh = source, Data{Endpoints: source.Endpoints, Context: source.Context}
	s.view, s.lastObject = viewState{Panel: s.view.Panel, readOnly: s.ReadOnly, hasContexts: len(s.Contexts) > 0}, nil
	s.startFeed(ctx)
	ctx, s.leave = context.WithCancel(ctx)
	s.start(func() {
		if err := source.Cluster(ctx, s.sender(ctx)); ctx.Err() == nil {
			s.fail(err)
		}
	})
}

// pressInMenu handles a key that opens the menu or belongs to it, and reports whether it did.
func (s *session) pressInMenu(ctx context.Context, key string) bool {
	m := s.view.menu
	switch {
	case m == nil && key == "c" && !s.view.typing && !s.view.search.typing:
		s.view.search, s.view.unused = search{}, ""
		s.view.menu = s.newMenu(s.source.name())
		s.updateMenu(ctx, s.view.menu)
	case m == nil, key == "q", key == "ctrl+c", isPanelKey(key):
		return false
	case key == "esc", key == "c", key == "enter" && m.names[m.at] == m.current && !s.changed[m.current]:
		s.view.menu = nil
	case m.opening:
	case key == "enter":
		s.switchTo(ctx, m)
	default:
		m.at, m.failed = max(0, min(m.at+stepsOfKey(key), len(m.names)-1)), nil
	}
	return true
}

// newMenu returns the menu with a name selected.
func (s *session) newMenu(selected string) *contextMenu {
	names := slices.Sorted(maps.Keys(s.Contexts))
	for _, name := range []string{s.source.name(), s.Source.name()} { // not a context, or one that was deleted
		if !slices.Contains(names, name) {
			names = slices.Insert(names, 0, name)
		}
	}
	return &contextMenu{names: names, endpoints: s.Contexts, current: s.source.name(), at: max(0, slices.Index(names, selected))}
}

// updateMenu reads the contexts again in the background, because their file can hang.
func (s *session) updateMenu(ctx context.Context, m *contextMenu) {
	if s.ReadContexts == nil {
		return
	}
	s.inBackground(ctx, func() func() {
		contexts := s.ReadContexts()
		return func() {
			if contexts != nil && !m.opening && !maps.Equal(contexts, s.Contexts) {
				for name, endpoints := range s.Contexts {
					s.changed[name] = s.changed[name] || contexts[name] != endpoints
				}
				s.Contexts, s.stale = contexts, true
				*m = *s.newMenu(m.names[m.at])
			}
		}
	})
}

// inBackground runs work in a goroutine, and then the function that it returns in the session.
func (s *session) inBackground(ctx context.Context, work func() (finish func())) {
	s.start(func() {
		s.display.post(ctx, work())
	})
}

// switchTo shows the selected cluster. The first one keeps its flags and the password that the user has typed.
// Another one opens in the background, because its files or a name server can hang.
func (s *session) switchTo(ctx context.Context, m *contextMenu) {
	name := m.names[m.at]
	if name == s.Source.name() && !s.changed[name] {
		s.show(ctx, s.Source)
		return
	}
	m.opening = true
	s.inBackground(ctx, func() func() {
		source, err := s.Open(ctx, name)
		return func() {
			m.opening, m.failed, s.stale = false, err, true
			if err == nil && s.view.menu == m { // otherwise the user has left the menu
				s.show(ctx, source)
				if name == s.Source.name() {
					s.Source = source
				}
				delete(s.changed, name)
			}
		}
	})
}

// lines returns the menu. If there are too many names for the rows, the selected one is visible.
func (m *contextMenu) lines(width, rows int) []line {
	var note []line
	switch {
	case m.opening:
		note = []line{nil, text("Opening the context. Press Esc to cancel.")}
	case m.failed != nil:
		note = slices.Concat([]line{nil}, wrap(m.failed.Error(), bad, 0, width), nextLines(hint.Of(m.failed), width))
	case len(m.names) == 1:
		note = []line{nil, text("No other context is configured. To add one, run:"), {{"  etcdkit config set-context NAME --endpoints HOST:PORT", advised}}}
	}
	column := len("CONTEXT")
	for name := range m.endpoints {
		column = max(column, text(name).width())
	}
	all := []line{{{"  " + padded("CONTEXT", column) + "  ENDPOINTS", strong}}}
	room := max(1, rows-len(all)-len(note))
	first := max(0, m.at-room+1)
	for i := first; i < min(first+room, len(m.names)); i++ {
		row := m.names[i]
		if endpoints := m.endpoints[row]; endpoints != "" {
			row += strings.Repeat(" ", column-text(row).width()+2) + endpoints
		}
		l := text("  " + row)
		if m.names[i] == m.current {
			l = text("* " + row)
		}
		if i == m.at {
			l = l.highlighted(width)
		}
		all = append(all, l)
	}
	return append(all, note...)
}
