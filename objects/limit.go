package objects

// Needs reports whether a source that ends at a revision can add to the events that Limit selects, or change them.
func (h *History) Needs(revision int64) bool {
	if h.Limit == 0 {
		return true
	}
	all := h.steps()
	if len(all) < h.Limit {
		return true
	}
	_, base := h.selected(all)
	return base < 0 || revision >= max(all[base].Revision, all[base].After)
}

// Len returns the number of events in the sources that were added, without Limit.
func (h *History) Len() int { return len(h.steps()) }

// selected returns the index of the first step that Limit selects, and that of the oldest step on which these depend.
// base is -1 if they also depend on what came before all steps.
func (h *History) selected(all []step) (first, base int) {
	if h.Limit == 0 || len(all) == 0 {
		return 0, -1
	}
	decoder := NewDecoder()
	first = max(len(all)-h.Limit, 0)
	if last := len(all) - 1; all[last].Action == Deleted {
		whole := last - 1
		for whole > 0 && all[whole].isTerminating(decoder) {
			whole--
		}
		first = min(first, max(whole, 0))
	}
	base = first
	if all[base].Action == Deleted { // the write before it bounds its time
		base--
	}
	if base >= 0 && all[base].Action == Created && len(h.requests) == 0 {
		return first, base
	}
	for base--; base >= 0 && !all[base].isComparable(decoder); {
		base--
	}
	return first, max(base, -1)
}

// isComparable reports whether the next step is compared with this one. Otherwise it is compared with an earlier one.
func (s *step) isComparable(d *Decoder) bool {
	if s.Action == Deleted {
		return true
	}
	_, err := s.version.Decode(d)
	return err == nil
}

// isTerminating reports whether the deletion of the object had begun.
func (s *step) isTerminating(d *Decoder) bool {
	if s.Action == Deleted {
		return false
	}
	o, err := s.version.Decode(d)
	return err == nil && !o.Meta().Deleted.IsZero()
}
