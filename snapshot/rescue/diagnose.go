package rescue

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Diagnose returns the damage that keeps etcd from starting with a data directory. etcd starts with a stale page, so
// Diagnose does not look for one.
func Diagnose(ctx context.Context, from Source) ([]Finding, error) {
	s, err := open(ctx, from, nil)
	if err != nil {
		return nil, err
	}
	defer s.close()
	s.damage = slices.DeleteFunc(s.damage, func(f Finding) bool { return f.What == noWAL }) // it may be elsewhere
	if len(s.files) > 0 && len(s.files[0].Trees) > 0 {
		f := s.files[0]
		report, err := f.Trees[0].Check(ctx, mvccdb.CheckOptions{SkipTrailer: true, MaxDamage: 1})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.path, err)
		}
		for _, d := range report.Damage {
			s.note(f.path, d.Error())
		}
	}
	if s.log == nil || len(s.damage) > 0 {
		return s.damage, nil
	}
	if first := s.log.Entries[0].Index; s.appliedIndex()+1 < first {
		s.note(s.log.Dir, fmt.Sprintf("the WAL begins at entry %d, but the database ends at entry %d", first, s.appliedIndex()))
	}
	return s.damage, nil
}

// Voters returns the number of voters in the cluster of a source, or 0 if it cannot be read.
func Voters(ctx context.Context, from Source) int {
	s, err := open(ctx, from, nil)
	if err != nil {
		return 0
	}
	defer s.close()
	h := join(logsOf([]*source{s}))
	state := new(mvccdb.State)
	if len(s.files) > 0 {
		state = s.files[0].state
	}
	if len(state.Members) == 0 && h.at(1) == nil {
		return 0
	}
	_, after := h.split(state.ConsistentIndex)
	members, _ := membersAfter(state.Members, after) // none after an error
	return len(votersOf(members))
}
