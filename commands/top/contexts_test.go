package top

import (
	"context"
	"testing"
)

func TestNothingOfAClusterRemainsAfterASwitch(t *testing.T) {
	t.Parallel()
	started := make(chan context.Context, 4)
	feed := func(ctx context.Context, _ func(func(*Data))) error { started <- ctx; <-ctx.Done(); return nil }
	s := &session{Program: &Program{}, stop: func() {}, leave: func() {}}
	s.show(t.Context(), Source{Cluster: feed})
	measuring := <-started
	s.source.Panels = map[Panel]Feed{s.view.Panel: feed}
	s.startFeed(t.Context())
	panel := <-started
	s.fresh = cluster()
	s.show(t.Context(), Source{Cluster: feed})
	if measuring.Err() == nil || panel.Err() == nil || s.fresh.Tick != nil {
		t.Errorf("measurement: %v, panel: %v, values kept: %t", measuring.Err(), panel.Err(), s.fresh.Tick != nil)
	}
}
