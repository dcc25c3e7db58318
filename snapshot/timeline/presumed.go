package timeline

import "slices"

// PresumedSuccession says which clusters of a repository have taken the place of which. Unlike a Succession, it also
// counts a cluster that makes no claim, so it may raise an alert, but must never decide which cluster is followed.
type PresumedSuccession struct {
	Succession
	// Follows has for each cluster those whose address it has, or with which its writers have compared it.
	Follows map[string][]string
}

// directlyBefore returns the clusters whose place one has taken. Two clusters that have saved side by side have two places.
func (p PresumedSuccession) directlyBefore(id string) (ids []string) {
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
func (p PresumedSuccession) upTo(id string) []string {
	succession := []string{id}
	for i := 0; i < len(succession); i++ {
		for _, old := range p.directlyBefore(succession[i]) {
			if !slices.Contains(succession, old) {
				succession = append(succession, old)
			}
		}
	}
	earlier := succession[1:]
	slices.SortStableFunc(earlier, func(a, b string) int { return p.find(a).Last.Compare(p.find(b).Last) })
	return append(earlier, id)
}

// Of returns the clusters that have had the same place as one, oldest first. If it has several successors that do not follow each
// other, the succession ends with this cluster.
func (p PresumedSuccession) Of(id string) []string {
	var longest []string
	var successions [][]string
	for _, c := range p.Succession {
		if succession := p.upTo(c.ID); slices.Contains(succession, id) {
			successions = append(successions, succession)
			if len(succession) > len(longest) {
				longest = succession
			}
		}
	}
	branches := func(succession []string) bool { return !slices.Contains(longest, succession[len(succession)-1]) }
	if len(successions) == 0 || slices.ContainsFunc(successions, branches) {
		return p.upTo(id)
	}
	return longest
}

// SuccessionFacts is what a Timeline knows about the other clusters of its presumed succession. It is zero if they were not read.
type SuccessionFacts struct {
	Earlier, Later []*History // the current history of each, oldest first
	Others         []string   // the clusters of the repository that are not in the succession
	InDoubt        bool       // a backup that may change the succession could not be read
}

// succession returns the SuccessionFacts of the current history. An earlier history has none. h can be nil.
func (h *History) succession() SuccessionFacts {
	if h == nil || h != h.t.Current() {
		return SuccessionFacts{}
	}
	return h.t.facts.Succession
}

// IsReplaced reports whether a later cluster has taken the place of this one. h can be nil.
func (h *History) IsReplaced() bool { return len(h.succession().Later) > 0 }
