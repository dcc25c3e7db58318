package screen

import (
	"context"
	"reflect"
	"testing"

	"github.com/etcdkit/etcdkit/objects"
)

func TestNothingOfAClusterRemainsAfterASwitch(t *testing.T) {
	t.Parallel()
	started := make(chan context.Context, 4)
	feed := func(ctx context.Context, _ func(func(*Data))) error { started <- ctx; <-ctx.Done(); return nil }
	s := &session{Program: &Program{}, display: newDisplay(nil, nil, 0), stop: func() {}, leave: func() {}}
	s.show(t.Context(), Source{Cluster: feed})
	measuring := <-started
	s.source.Panels = map[Panel]Feed{s.view.Panel: feed}
	s.startFeed(t.Context())
	panel := <-started
	s.fresh = threeMembers()
	s.show(t.Context(), Source{Cluster: feed})
	if measuring.Err() == nil || panel.Err() == nil || s.fresh.Tick != nil {
		t.Errorf("measurement: %v, panel: %v, values kept: %t", measuring.Err(), panel.Err(), s.fresh.Tick != nil)
	}
}

func TestPanelKeysWorkOnEveryPage(t *testing.T) {
	t.Parallel()
	for name, v := range map[string]viewState{
		"help": {help: true, opened: true}, "details": {opened: true},
		"object": {scope: &scope{}, object: &objects.Rate{}}, "menu": {menu: &contextMenu{names: []string{"a"}}},
	} {
		v.Panel = Writers
		s := &session{Program: &Program{}, display: newDisplay(nil, nil, 0), stop: func() {}, view: v}
		s.press(t.Context(), "2")
		if !reflect.DeepEqual(s.view, viewState{Panel: Requests}) {
			t.Errorf("%s: got %+v", name, s.view)
		}
	}
}

func TestTheMenuShowsEndpoints(t *testing.T) {
	t.Parallel()
	s := &session{Program: &Program{Source: Source{Context: "a"}, Contexts: map[string]string{"a": "a:2379", "production": "p:2379"}}}
	s.source = s.Source
	s.pressInMenu(t.Context(), "c")
	if got := s.view.menu.lines(80, 10)[2].plain(); got != "  production  p:2379" {
		t.Errorf("got %q", got)
	}
}

func TestTheMenuFindsANewContext(t *testing.T) {
	t.Parallel()
	source := Source{Endpoints: "a:2379"}
	s := &session{Program: &Program{Source: source}, source: source, display: newDisplay(nil, nil, 0)}
	s.ReadContexts = func() map[string]string { return map[string]string{"new": "n:2379"} }
	s.pressInMenu(t.Context(), "c")
	(<-s.display.events)()
	if m := s.view.menu; !reflect.DeepEqual(m.names, []string{"a:2379", "new"}) || m.at != 0 {
		t.Errorf("got %+v", m)
	}
}

// The commands of the view name the context, so it must not stand for two clusters.
func TestAChangedContextIsOpenedAgain(t *testing.T) {
	t.Parallel()
	source := Source{Context: "prod"}
	s := &session{Program: &Program{Source: source, Contexts: map[string]string{"prod": "old"}}, source: source, display: newDisplay(nil, nil, 0), changed: map[string]bool{}}
	s.ReadContexts = func() map[string]string { return map[string]string{"prod": "new"} }
	s.Open = func(context.Context, string) (Source, error) { return Source{}, nil }
	s.pressInMenu(t.Context(), "c")
	(<-s.display.events)()
	s.pressInMenu(t.Context(), "enter")
	if s.view.menu == nil || !s.view.menu.opening {
		t.Errorf("got %+v", s.view.menu)
	}
}
