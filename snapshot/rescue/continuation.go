package rescue

import (
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// continuation says how far the history continues a base.
type continuation struct {
	steps   []step          // that can be applied
	reach   uint64          // the index after them
	members []mvccdb.Member // after them

	unseen       []mvccdb.Member // the voters without a WAL whose end is known
	hasMajority  bool            // the ends of the WALs of most voters are known
	isAlone      bool            // there is only one voter
	hasOldCopies bool            // see showsOldCopies
}

// mayApply reports whether an entry is certain to stay in the history.
//
// A new leader can overwrite an entry that is not committed. But if the ends of most WALs are known, the newest one
// contains every committed entry, and its member could have won the next election. And the entries of the only voter
// cannot be overwritten.
func (c *continuation) mayApply(s step) bool { return s.committed || c.hasMajority || c.isAlone }

// continuationOf returns the consecutive entries after a base that may be applied.
func (r *related) continuationOf(b *base) (c continuation, err error) {
	_, after := r.history.split(b.index)
	committed := len(after)
	for committed > 0 && !after[committed-1].committed {
		committed--
	}
	atCommit, err := membersAfter(b.state.Members, after[:committed])
	if err != nil {
		return c, err
	}
	atTip, err := membersAfter(atCommit, after[committed:])
	if err != nil {
		return c, err
	}
	c = continuation{reach: b.index, hasOldCopies: r.showsOldCopies(b), isAlone: true}
	c.hasMajority = !c.hasOldCopies
	// If an uncommitted entry changes the members, both sets of voters must have their majority.
	for _, members := range [][]mvccdb.Member{atTip, atCommit} {
		voters := votersOf(members)
		c.unseen = slices.DeleteFunc(slices.Clone(voters), func(m mvccdb.Member) bool {
			return slices.ContainsFunc(r.sources, func(s *source) bool { return s.hasLogOf(m, members) && r.knowsEnd(s, b) })
		})
		c.hasMajority = c.hasMajority && 2*len(c.unseen) < len(voters)
		c.isAlone = c.isAlone && len(voters) == 1
	}
	for i, s := range after {
		if s.Index != c.reach+1 || !c.mayApply(s) {
			break
		}
		c.reach = s.Index
		c.steps = after[:i+1]
	}
	c.members, err = membersAfter(b.state.Members, c.steps)
	return c, err
}

// showsOldCopies reports whether all WALs whose ends are known end before an entry that is committed.
//
// A majority has each committed entry, so one WAL of any majority has it. If none does, these WALs are too few, or they were
// copied while their members went on. Either way, they do not show where the history ends.
func (r *related) showsOldCopies(b *base) bool {
	committed, term := max(b.index, r.history.commit), b.term
	for _, f := range r.files {
		if f.isSummed() && r.ties[f] == sameLog {
			term = max(term, termOf(f.state))
		}
	}
	return !slices.ContainsFunc(r.sources, func(s *source) bool {
		if s.log == nil || !r.knowsEnd(s, b) {
			return false
		}
		end := s.log.Last.Index + uint64(s.log.Hidden)
		if s.log.Torn {
			end++
		}
		wasReplaced := end == s.log.Last.Index && s.log.Last.Term < term // a database has an entry of a later leader
		return end >= committed && !wasReplaced
	})
}

// hasLogOf reports whether a source has the WAL of one of all members. A WAL that has lost its ID can be assigned only
// to the only member.
func (s *source) hasLogOf(m mvccdb.Member, all []mvccdb.Member) bool {
	if s.log == nil {
		return false
	}
	return s.log.MemberID == m.ID || (s.log.MemberID == 0 && len(all) == 1)
}

// knowsEnd reports whether the WAL of a source cannot have had an entry that neither the history nor a base contains.
func (r *related) knowsEnd(s *source, b *base) bool {
	l := s.log
	known := max(r.history.tip.Index, b.index)
	end := l.Last.Index + uint64(l.Hidden) // far beyond all known entries if they cannot be counted
	applied := r.appliedIndexOf(s)
	switch {
	case l.Torn && applied == end+1: // the incomplete record was whole once
		return end < known
	case max(applied, l.Commit()) > end:
		return false
	case l.Hidden == 0:
		return true
	}
	// Damage hides the last entries. They are known from elsewhere only if no later leader has written them.
	return end <= known && l.Term <= max(r.history.tip.Term, b.term)
}
