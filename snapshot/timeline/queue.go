package timeline

// A queue is emptied whenever its consumers catch up, so an operator can declare that a cluster is one. A Wipe then ends
// with the backup that shows it, and is called a drain. The backup before the newest drain stays, in case that one was a mistake.
// A loss that an operator has accepted with AllLosses counts as a drain, too.

// AllLosses stands for every loss so far. Only a writer that cannot read stores it among the lineages that it supersedes.
const AllLosses = "all"

// Drained returns the one whose backup stays if all are accepted, or nil. The history before a Rollback stays anyway.
func (all Wipes) Drained() (drain *Wipe) {
	for _, e := range all {
		if e.Lineage == "" && (drain == nil || e.replaces(drain)) {
			drain = e
		}
	}
	return drain
}

// WasQueue reports whether a new backup follows those of a queue. A writer that cannot read may have saved in between.
// h can be nil.
func (h *History) WasQueue(own string) (isQueue bool) {
	for _, b := range h.countedInSuccession() {
		if c := b.Keys.KeyStats; b.Name != own && (c.Queue || c.knowsEarlier()) {
			isQueue = c.Queue
		}
	}
	return isQueue
}

// knowsEarlier reports whether the writer has read the earlier backups, and has passed on what they say.
func (c *KeyStats) knowsEarlier() bool { return c.Judged && !c.Accepted }

// lastDrain returns the newest drain. Only its fields After and First count, and both are empty without one. h can be nil.
func (h *History) lastDrain() Wipe {
	_, drain := h.succession().followKeys(h.countedInSuccession())
	return drain
}

// DrainedAfter returns the name of the backup before the newest drain, or "". h can be nil.
func (h *History) DrainedAfter() string { return h.lastDrain().After }

// keepBeforeDrain keeps the backup before the newest drain. Unless a writer has recorded the drain, only the next backup shows it.
func (n *planner) keepBeforeDrain() {
	t := n.History.t
	drain := t.Current().lastDrain()
	why := Accepted
	if t.Current().WasQueue("") {
		why = Drained
	}
	n.keepFor(why, t.backupsByName()[drain.After])
	n.keepFor(ShowsKeys, drain.First)
}
