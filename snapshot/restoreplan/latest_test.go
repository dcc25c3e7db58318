package restoreplan

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

type fakeLoss struct {
	repository.Loss
	before *repository.State
}

func (fakeLoss) Error() string { return "keys are gone" }

func (l fakeLoss) Before() *repository.State { return l.before }

func TestCheckLatest(t *testing.T) {
	t.Parallel()
	latest := &repository.Manifest{ClusterID: "c", Revision: 10}
	if err := CheckLatest(latest, nil, nil); err != nil {
		t.Errorf("nothing is newer: %v", err)
	}
	complete, open := &repository.State{Name: "old"}, &repository.State{Name: "old", MayBeContinued: true}
	log, end := &repository.Omitted{Archived: 20, Revision: 20}, &repository.State{Cluster: "c", Revision: 20}
	for name, c := range map[string]struct {
		loss  repository.Loss
		later *repository.Omitted
		want  LatestError
		says  string
	}{
		"a log":      {nil, log, LatestError{SearchLog: true, Newest: end}, "continues up to revision 20"},
		"a lost log": {nil, &repository.Omitted{Archived: 20, Revision: 10}, LatestError{LogIsLost: true}, "cannot be restored"},
		"a log of another backup": {
			nil, &repository.Omitted{Archived: 20, Revision: 15, Base: "base"},
			LatestError{SearchLog: true, Newest: &repository.State{Cluster: "c", Name: "base", Revision: 15}},
			"up to revision 15",
		},
		"a loss without an earlier backup": {fakeLoss{}, nil, LatestError{}, "keys are gone"},
		"a loss at an unknown revision":    {fakeLoss{before: open}, nil, LatestError{BeforeLoss: open, SearchLog: true}, "keys are gone"},
		"a loss at a known revision":       {fakeLoss{before: complete}, log, LatestError{BeforeLoss: complete, Newest: end}, "keys are gone; this backup ends"},
	} {
		got, found := errors.AsType[*LatestError](CheckLatest(latest, c.loss, c.later))
		if !found || !strings.Contains(got.Error(), c.says) {
			t.Errorf("%s: got %v, want %q", name, got, c.says)
			continue
		}
		got.reasons = nil
		if !reflect.DeepEqual(*got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, *got, c.want)
		}
	}
}
