package restoreplan

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func TestSelectedRevision(t *testing.T) {
	t.Parallel()
	at := repository.Moment{Time: time.Unix(1, 0)}
	for name, c := range map[string]struct {
		found  int64
		moment repository.Moment
		want   int64
		err    error
	}{
		"the newest revision":  {},
		"a revision of a file": {moment: repository.Moment{Revision: 5}, want: 5},
		"a time in a log":      {found: 7, moment: at, want: 7},
		"a time in a file":     {moment: at, err: repository.ErrNoLog},
		"the end of a file":    {moment: repository.Moment{Revision: changelog.End}, err: repository.ErrNoLog},
	} {
		if got, err := SelectedRevision(&repository.Opened{Revision: c.found}, c.moment); got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: got %d, %v; want %d, %v", name, got, err, c.want, c.err)
		}
	}
}

func TestPeriodOf(t *testing.T) {
	t.Parallel()
	saved, after, at := time.Unix(1, 0), time.Unix(2, 0), time.Unix(3, 0)
	m := &repository.Manifest{CreatedAt: saved}
	for name, c := range map[string]struct {
		opened  repository.Opened
		rewound bool
		want    *Period
	}{
		"a file":                  {},
		"a backup":                {opened: repository.Opened{Manifest: m}, want: &Period{saved, saved}},
		"an earlier revision":     {opened: repository.Opened{Manifest: m}, rewound: true, want: &Period{Latest: saved}},
		"a time":                  {opened: repository.Opened{Manifest: m, At: at}, want: &Period{at, at}},
		"a revision of a log":     {opened: repository.Opened{Manifest: m, After: after, At: at}, want: &Period{after, at}},
		"a log without its times": {opened: repository.Opened{Manifest: m, Changes: &changelog.Log{}}},
	} {
		if got := PeriodOf(&c.opened, c.rewound); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
