package rescue

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Diagnose returns the damage that keeps etcd from using a data directory. It builds nothing, so it is much
// faster than Run, but it does not find a stale page.
func Diagnose(ctx context.Context, from Source) ([]Finding, error) {
	r := new(rescue)
	defer r.close()
	if err := r.open(ctx, from); err != nil {
		return nil, err
	}
	r.Damage = slices.DeleteFunc(r.Damage, func(f Finding) bool { return f.What == noWAL }) // it may be elsewhere
	s := r.sources[0]
	if len(s.files) > 0 && len(s.files[0].Trees) > 0 {
		report, err := s.files[0].Trees[0].Check(ctx, mvccdb.CheckOptions{SkipTrailer: true, MaxDamage: 1})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.files[0].path, err)
		}
		for _, d := range report.Damage {
			r.damage(s.files[0].path, d.Error())
		}
	}
	if l := s.log; l != nil && len(r.Damage) == 0 && len(l.Entries) > 0 && s.appliedIndex()+1 < l.Entries[0].Index {
		r.damage(l.Dir, fmt.Sprintf("the WAL begins at entry %d, but the database ends at entry %d", l.Entries[0].Index, s.appliedIndex()))
	}
	return r.Damage, nil
}

// Voters returns the number of voters in the cluster of a source, or 0 if it cannot be read.
func Voters(ctx context.Context, from Source) int {
	r := new(rescue)
	defer r.close()
	if r.open(ctx, from) != nil || r.joinLogs(ctx) != nil {
		return 0
	}
	s, state := r.sources[0], new(mvccdb.State)
	if len(s.files) > 0 {
		state = s.files[0].state
	}
	if len(state.Members) == 0 && r.history.at(1) == nil {
		return 0
	}
	_, after := r.history.split(state.ConsistentIndex)
	members, _ := membersAfter(state.Members, after) // none after an error
	return len(votersOf(members))
}
