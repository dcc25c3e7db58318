package rescue

// clock follows the revision of the cluster through the entries. An entry makes one revision or none, so the revision
// is known only within bounds, until the next anchor sets it exactly.
type clock struct {
	index    uint64 // the last entry
	bounds   span   // the revision after it
	revision int64  // the likeliest one; it numbers the result and its keys, but decides about no request
	anchors  []anchor

	lastMissing uint64 // the last entry so far that cannot be read
	unseen      spans  // the revisions so far that such entries, or those before the WAL, may have made
}

// nextAnchor returns the first anchor from an entry on, or one that is beyond all. It passes over an anchor whose
// revision the cluster has reached already, which etcd has written after a start with a damaged tree.
func (c *clock) nextAnchor(index uint64) anchor {
	for len(c.anchors) > 0 && (c.anchors[0].index < index || c.anchors[0].revision <= c.bounds.first) {
		c.anchors = c.anchors[1:]
	}
	if len(c.anchors) == 0 {
		return anchor{revision: unbounded}
	}
	return c.anchors[0]
}

// skipTo passes the missing entries before an index, and returns the revisions that they may have made.
func (c *clock) skipTo(index uint64) span {
	next := c.nextAnchor(index)
	c.bounds.last = min(c.bounds.last+int64(index-1-c.index), next.revision-1)
	c.index = index - 1
	c.lastMissing = max(c.index, 1)
	unseen := span{c.bounds.first + 1, c.bounds.last}
	c.unseen = c.unseen.add(unseen)
	return unseen
}

// raise records that the cluster has reached a revision.
func (c *clock) raise(revision int64) {
	c.bounds.first = max(c.bounds.first, revision)
	c.bounds.last = max(c.bounds.last, revision)
}

// next returns the revisions that an entry makes if it changes anything. If the anchors leave no revision for it, that
// is the one of the next anchor.
func (c *clock) next(index uint64) span {
	next := c.nextAnchor(index)
	if next.index == index {
		return only(next.revision)
	}
	if next.index > 0 { // the entries up to the next anchor make at most one revision each
		c.raise(next.revision - 1 - int64(next.index-index))
	}
	first := c.bounds.first + 1
	return span{first, max(first, min(c.bounds.last+1, next.revision-1))}
}

// likelyNext returns the likeliest one of the revisions that an entry makes.
func (c *clock) likelyNext(at span) int64 { return min(max(c.revision+1, at.first), at.last) }

// advance passes an entry, given its revisions and the chance that it has made one. Any chance raises the upper bound,
// and only certainty raises the lower one. An entry for which the anchors leave no revision has made none.
func (c *clock) advance(index uint64, at span, changes chance) {
	c.index = index
	next := c.nextAnchor(index)
	isCrowdedOut := next.index != index && at.first == next.revision
	if changes == no || isCrowdedOut {
		return
	}
	if changes >= likely {
		c.revision = c.likelyNext(at)
	}
	c.bounds.last = at.last
	if changes == yes {
		c.bounds.first = at.first
	}
}
