package db

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/etcdkit/etcdkit/commands/internal/damage"
	"github.com/etcdkit/etcdkit/commands/internal/sources"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/progress"
	"github.com/etcdkit/etcdkit/internal/rescue"
)

// checkWAL describes the WAL of a data directory. faults are its damage, or why it does not continue the database.
func checkWAL(ctx context.Context, d *sources.Database, dir string) (state string, faults []string) {
	l, err := readWAL(ctx, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return "missing; unless etcd has --wal-dir, it may start and drop new writes", nil
	}
	if err != nil {
		return "not checked: " + err.Error(), nil
	}
	defer l.Close()
	for _, f := range l.Faults {
		faults = append(faults, f.Error())
	}
	if len(faults) > 0 {
		return fmt.Sprintf("damaged; the last readable entry is %d", l.Last.Index), faults
	}
	state = fmt.Sprintf("all records are intact, up to entry %d", l.Last.Index)
	if damage.InUse(dir) {
		return state, nil
	}
	return state, damage.Mismatch(ctx, dir, l, d.Wait)
}

// rescueForecast is the result of a rescue from one data directory.
type rescueForecast struct {
	Result   rescue.Result `json:"result"` // complete, earlier, partial or nothing
	Revision int64         `json:"revision"`
	Keys     int           `json:"keys"`
}

// forecastRescue tries a rescue, and discards its snapshot. It returns nil if it cannot.
func forecastRescue(ctx context.Context, d *sources.Database, dir string) *rescueForecast {
	if damage.InUse(dir) {
		return nil
	}
	done := progress.Waiting(ctx, "a trial rescue of "+dir)
	r, err := rescue.Run(ctx, []rescue.Source{{Path: dir}}, rescue.Options{Scratch: d.Scratch})
	done()
	if err == nil {
		err = r.Close()
	}
	if err != nil {
		d.App.Note("the result of a rescue is unknown: %v", err)
		return nil
	}
	return &rescueForecast{r.Result, r.Revision, r.Keys}
}

func (f *rescueForecast) String() string {
	state := fmt.Sprintf("revision %d, %s", f.Revision, output.Count(f.Keys, "key"))
	switch f.Result {
	case rescue.Complete:
		return "would be complete: " + state
	case rescue.Earlier:
		return "would give an earlier state: " + state + "; later writes may be lost"
	case rescue.Partial:
		return "would be partial: " + state + "; keys may be missing or outdated"
	}
	return "needs a backup or the directory of another member"
}
