package hint_test

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
)

func TestOf(t *testing.T) {
	cause := errors.New("open backup.db: no such file")
	for name, tc := range map[string]struct {
		err  error
		want string
	}{
		"an error without a hint has none":      {cause, ""},
		"no error has none":                     {nil, ""},
		"a hint is found":                       {hint.With(cause, "check the %s", "path"), "check the path"},
		"a hint is found through wrapping":      {fmt.Errorf("restore: %w", hint.With(cause, "a")), "a"},
		"a hint is found among joined errors":   {errors.Join(cause, hint.With(cause, "b")), "b"},
		"the hint nearest to the cause stays":   {hint.With(hint.With(cause, "near"), "far"), "near"},
		"a nil error stays nil, so has no hint": {hint.With(nil, "never"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			if got := hint.Of(tc.err); got != tc.want {
				t.Errorf("Of(%v) = %q, want %q", tc.err, got, tc.want)
			}
		})
	}
}

func TestWithKeepsTheCause(t *testing.T) {
	cause := errors.New("cause")
	err := hint.With(cause, "next")
	if !errors.Is(err, cause) || err.Error() != "cause" {
		t.Errorf("With(cause) = %q, Is(cause) %v", err, errors.Is(err, cause))
	}
}

func TestStepsStayWhileTheirTextDoes(t *testing.T) {
	step := hint.Step{Why: "start etcd", Command: "etcdkit node start"}
	err := hint.WithSteps(errors.New("cause"), step)
	for name, tc := range map[string]struct {
		err  error
		want hint.Steps
	}{
		"appended":        {hint.Append(err, "then check"), hint.Steps{step, {Why: "then check"}}},
		"put before":      {hint.Replace(err, "look first\n%s", hint.Of(err)), hint.Steps{{Why: "look first"}, step}},
		"other advice":    {hint.Replace(err, "stop etcd"), nil},
		"text stays text": {hint.Append(hint.With(errors.New("cause"), "look"), "then check"), nil},
	} {
		got := hint.StepsOf(tc.err)
		if !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
		if got != nil && got.String() != hint.Of(tc.err) {
			t.Errorf("%s: the steps say %q, but the text %q", name, got, hint.Of(tc.err))
		}
	}
}

func TestKeptLinesOutlastADiagnosis(t *testing.T) {
	t.Parallel()
	err := hint.Keep(hint.With(errors.New("timeout"), "check the network"), "resume")
	if got := hint.Of(hint.Restore(err, err)); got != "check the network\nresume" {
		t.Errorf("without a diagnosis: %q", got)
	}
	if got := hint.Of(hint.Restore(hint.Replace(err, "start etcd"), err)); got != "start etcd\nresume" {
		t.Errorf("after a diagnosis: %q", got)
	}
}
