package hint_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
)

func TestStepsReadTheSameAfterJSON(t *testing.T) {
	t.Parallel()
	steps := hint.Steps{{Where: hint.OnNodes("a", "b"), Why: "start it", Command: "cd / && start"}}.If("it is off").Or(hint.Step{Why: "wait"})
	raw, err := json.Marshal(steps)
	var read hint.Steps
	if err != nil || json.Unmarshal(raw, &read) != nil || !reflect.DeepEqual(read, steps) {
		t.Fatalf("%s (%v) was read as %v", raw, err, read)
	}
	if got, want := read.String(), "if it is off, then on a, b, start it:\n  cd / && start\notherwise, wait"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTextKeepsItsWordingAndShowsItsCommands(t *testing.T) {
	t.Parallel()
	const text = "stop it, and copy it:\n  stop\n  copy\notherwise, see\n  help\nor: wait"
	advice := hint.Text(text)
	if advice.String() != text || advice.Flat() != nil {
		t.Errorf("got %q with the steps %v", advice, advice.Flat())
	}
	got := advice.WithCommands(func(s hint.Step) string { return "sudo " + s.Command })
	if want := strings.ReplaceAll(text, hint.Indent, hint.Indent+"sudo "); got.String() != want || advice.String() != text {
		t.Errorf("got %q, want %q; the original is now %q", got, want, advice)
	}
}

func TestTheOnlyWayKeepsTheConditionOfItsFirstStep(t *testing.T) {
	t.Parallel()
	steps := hint.Steps{{Why: "keep the address"}}.If("it is free").Or(hint.Step{Why: "change it"})
	if got := hint.Only(steps...).Flat(); !reflect.DeepEqual(got, steps) {
		t.Errorf("got %+v, want %+v", got, steps)
	}
}
