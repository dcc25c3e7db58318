package rescue

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/snapshot/internal/replay"
)

// probe finds a stale leaf that has lost a write of any form. It executes the entries after the last change of a base
// again. If one changes anything now, it did so then. The database is useless afterwards in this case, and else unchanged.
func probe(ctx context.Context, a *replay.Applier, idle []step) error {
	before := a.Revision()
	return eachRequest(ctx, idle, func(s step, request wal.Request) error {
		a.Execute(request.V3)
		if a.Revision() != before {
			return errors.New(lacksWrite(s.Index))
		}
		return nil
	})
}

// applySteps applies the entries after a base.
//
// The entries before a base cannot confirm its last revision if damage hides them, or if the base is a backup from before
// the WAL. The entries after it must do so instead. Each of them makes the next revision, so with a wrong base they make
// other revisions than the real cluster did, and later transactions expect revisions that their keys never get.
func (r *rescue) applySteps(ctx context.Context, a *replay.Applier, b *base) error {
	needsConfirmation := b.isRestored || (b.followsHole && !b.isConfirmed() && !b.isSummed)
	isMade := map[keyAt]bool{}
	met, missed := 0, 0
	for _, s := range b.steps {
		before := a.Revision()
		e, err := s.Load()
		if err == nil {
			err = cmp.Or(a.Apply(e), context.Cause(ctx))
		}
		if err != nil {
			return err
		}
		if !needsConfirmation {
			continue
		}
		request, _ := wal.Decode(e) // Apply has decoded it
		for _, w := range request.Writes() {
			key := idOf(w.Key)
			switch {
			case isMade[keyAt{key, w.Expected}] && a.Revision() > before:
				met++
			case isMade[keyAt{key, w.Expected}]: // a conflict
			case w.Expected > b.revision:
				missed++
			}
			if a.Revision() > before {
				isMade[keyAt{key, a.Revision()}] = true
			}
		}
	}
	if missed > met {
		return errors.New("it does not lead to the revisions that later transactions expect")
	}
	// A restore may have raised the revision. A record of a member that the replay has made again excludes that too.
	isReproduced := func(rec record) bool { return isMade[keyAt{rec.key, rec.rev.Main}] && r.written.onlyPutOf(&rec) > 0 }
	if b.isRestored && met == 0 && !slices.ContainsFunc(r.records, isReproduced) {
		return errors.New("nothing shows that exactly this backup was restored, and with its own revision")
	}
	return nil
}
