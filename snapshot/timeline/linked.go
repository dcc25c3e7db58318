package timeline

import "slices"

// Linked returns the other clusters that claims link with one, in either direction and through other clusters. They
// have served the same clients: a second try of a restore continues the original, just like the first one did. A void
// claim counts, because its cluster has run all the same.
func (s Succession) Linked(id string) []string {
	linked := []string{id}
	add := func(id string) {
		if !slices.Contains(linked, id) {
			linked = append(linked, id)
		}
	}
	for i := 0; i < len(linked); i++ {
		for _, claim := range s.find(linked[i]).Claims {
			add(claim.ClusterID)
		}
		for _, c := range s {
			if isClaimed(c.Claims, linked[i]) {
				add(c.ID)
			}
		}
	}
	return linked[1:]
}

// A Takeover is a save that makes one cluster continue all others of its repository.
type Takeover struct {
	ClusterID string   // the cluster to save
	Continues []string // the clusters that the save must name
	Renews    bool     // the cluster has a void claim, which a save renews only after a confirmation
}

// Takeovers returns a Takeover for each cluster that no other one continues. It returns nil if there is a Current one.
func (s Succession) Takeovers() (all []Takeover) {
	if s.Current() != "" {
		return nil
	}
	for _, c := range s {
		if len(s.claimants(c.ID)) > 0 {
			continue
		}
		t := Takeover{ClusterID: c.ID}
		for _, other := range s {
			if other.ID != c.ID && !isClaimed(s.chain(c.ID), other.ID) {
				t.Continues = append(t.Continues, other.ID)
				t.Renews = t.Renews || isClaimed(s.Void(c.ID), other.ID)
			}
		}
		if len(t.Continues) > 0 {
			all = append(all, t)
		}
	}
	return all
}
