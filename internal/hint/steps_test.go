package hint_test

import (
	"encoding/json"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
)

func TestStepsReadTheSameAfterJSON(t *testing.T) {
	t.Parallel()
	steps := hint.Steps{{Where: hint.OnNodes("a", "b"), Why: "start it", Command: "cd / && start"}}.If("it is off").Or(hint.Step{Why: "wait"})
	raw, err := json.Marshal(steps.Pack())
	var read hint.Packed
	if err != nil || json.Unmarshal(raw, &read) != nil || read != steps.Pack() {
		t.Fatalf("%s (%v) was read as %v", raw, err, read)
	}
	if got, want := read.Unpack().String(), "if it is off, then on a, b, start it:\n  cd / && start\notherwise, wait"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
