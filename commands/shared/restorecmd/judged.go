package restorecmd

import (
	"context"
	"fmt"
	"sync"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// directoryState identifies the content of a data directory. It changes if etcd receives or applies entries between two readings.
type directoryState struct {
	rescue.Source
	applied, lastTerm, lastIndex uint64
}

func stateOf(d *dbfile.DataDir, walDir string) directoryState {
	return directoryState{rescue.Source{Path: d.Path, WALDir: walDir}, d.State.ConsistentIndex, d.Log.LastTerm, d.Log.Last}
}

// acceptedDirectory is the data directory that the judge has let pass. A command that reads its source twice, first as a
// trial, need not ask again.
type acceptedDirectory struct {
	state    directoryState
	isForced bool
}

// withChecks calls read with the value for restore.Options.Accept, which a restore calls before it changes its target.
//
// The judge of a data directory runs beside read, and accept waits for its ruling. So a refusal leaves nothing behind, and
// a restore that finds damage itself reports that first.
func (s *source) withChecks(ctx context.Context, a *app.App, read func(accept func(restore.Copied) error) error) error {
	if s.from.Kind != sources.DataDir || s.accepted.state == s.directory {
		return read(s.accept)
	}
	judging, cancel := context.WithCancel(ctx)
	judge := sync.OnceValues(func() (damage.Ruling, error) { return damage.Judge(judging, a, s.directory.Source) })
	var beside sync.WaitGroup
	beside.Go(func() { _, _ = judge() }) // accept gets the result
	defer beside.Wait()
	defer cancel()

	var ruling damage.Ruling
	err := read(func(c restore.Copied) (err error) {
		ruling, err = judge()
		if err != nil {
			return err
		}
		if ruling.Damage != "" {
			return s.refuse(ctx, a, ruling)
		}
		return s.accept(c)
	})
	if err != nil {
		return err
	}
	ruling.Warn(a)
	*s.accepted = acceptedDirectory{s.directory, ruling.IsForced}
	return nil
}

func (s *source) refuse(ctx context.Context, a *app.App, ruling damage.Ruling) error {
	return cli.Guard(hint.With(fmt.Errorf("the data directory is damaged: %s", ruling.Damage),
		"%s\nto restore the directory as it is, with keys that may be missing or outdated, add --force", damage.Advice(ctx, a, s.directory.Source)))
}
