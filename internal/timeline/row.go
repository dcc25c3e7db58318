package timeline

import "slices"

// Places says which clusters of a repository have taken the place of which. Unlike a Succession, it also counts a cluster that
// makes no claim, so it may raise an alert, but must never decide which cluster is followed.
type Places struct {
	Succession
	// Follows has for each cluster those whose address it has, or with which its writers have compared it.
	Follows map[string][]string
}

// directlyBefore returns the clusters whose place one has taken. Two clusters that have saved side by side have two places.
func (p Places) directlyBefore(id string) (ids []string) {
	for _, old := range p.Succession {
		hadEnded := !old.Last.After(p.find(id).First)
		isFollowed := hadEnded && slices.Contains(p.Follows[id], old.ID)
		if isFollowed || isClaimed(p.standing(id), old.ID) {
			ids = append(ids, old.ID)
		}
	}
	return ids
}

// upTo returns the clusters that have had the place of one, oldest first, and then this cluster.
func (p Places) upTo(id string) []string {
	row := []string{id}
	for i := 0; i < len(row); i++ {
		for _, old := range p.directlyBefore(row[i]) {
			if !slices.Contains(row, old) {
				row = append(row, old)
			}
		}
	}
	earlier := row[1:]
	slices.SortStableFunc(earlier, func(a, b string) int { return p.find(a).Last.Compare(p.find(b).Last) })
	return append(earlier, id)
}

// Row returns the clusters that have had the same place as one, oldest first. If it has several successors that do not follow each
// other, the row ends with this cluster.
func (p Places) Row(id string) []string {
	var longest []string
	var rows [][]string
	for _, c := range p.Succession {
		if row := p.upTo(c.ID); slices.Contains(row, id) {
			rows = append(rows, row)
			if len(row) > len(longest) {
				longest = row
			}
		}
	}
	branches := func(row []string) bool { return !slices.Contains(longest, row[len(row)-1]) }
	if len(rows) == 0 || slices.ContainsFunc(rows, branches) {
		return p.upTo(id)
	}
	return longest
}

// Row is what a Timeline knows about the other clusters of its Places.Row. It is zero if they were not read.
type Row struct {
	Earlier, Later []*History // the current history of each, oldest first
	Others         []string   // the clusters of the repository that are not in the row
	InDoubt        bool       // a backup that may change the row could not be read
}

// row returns the Row of the current history. An earlier history has none. h can be nil.
func (h *History) row() Row {
	if h == nil || h != h.t.Current() {
		return Row{}
	}
	return h.t.facts.Row
}

// IsReplaced reports whether a later cluster has taken the place of this one. h can be nil.
func (h *History) IsReplaced() bool { return len(h.row().Later) > 0 }
