package timeline

import (
	"slices"
	"time"
)

// SecondTry is how long after a restore the backups stay from which it could be repeated.
const SecondTry = 30 * 24 * time.Hour

// Claim says that a cluster has taken the place of another one.
type Claim struct {
	ClusterID string    `json:"clusterID"` // of the old cluster
	Since     time.Time `json:"since"`     // the claim is void if the old cluster has stored anything newer
	// Restored is when the restored backup was taken. It is missing if the data came from elsewhere.
	Restored time.Time `json:"restored,omitzero"`
}

// Cluster is what a Succession knows about one cluster of a repository.
type Cluster struct {
	ID     string
	Claims []Claim // from its newest trusted manifest that has any, oldest first
	// First is the time of its oldest backup. Last is that of its newest backup, "unchanged" record or change log.
	First, Last time.Time
	// ClaimsUnread and LogUnread mean that it may have claims, and that Last may be later.
	ClaimsUnread, LogUnread bool
}

// Succession says which clusters of a repository continue which. Only claims count: by its data, a rehearsal
// looks like the restored production.
type Succession []Cluster

// find returns a cluster, or the zero value if the repository has no backups of it.
func (s Succession) find(id string) Cluster {
	if i := slices.IndexFunc(s, func(c Cluster) bool { return c.ID == id }); i >= 0 {
		return s[i]
	}
	return Cluster{}
}

// IsVoid reports whether the old cluster has stored something that is newer than a claim.
func (s Succession) IsVoid(c Claim) bool { return s.find(c.ClusterID).Last.After(c.Since) }

// Void returns the claims of a cluster that the old cluster has disproved.
func (s Succession) Void(id string) []Claim {
	return slices.DeleteFunc(slices.Clone(s.find(id).Claims), func(c Claim) bool { return !s.IsVoid(c) })
}

// standing returns the claims of a cluster that are not void. It has inherited the earlier ones through its last one, so they fall with it.
func (s Succession) standing(id string) []Claim {
	claims := s.find(id).Claims
	if len(claims) == 0 || s.IsVoid(claims[len(claims)-1]) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(claims), s.IsVoid)
}

// chain returns the standing claims of a cluster, and of those that it continues.
func (s Succession) chain(id string) []Claim {
	claims := s.standing(id)
	seen := map[string]bool{id: true}
	for i := 0; i < len(claims); i++ {
		if old := claims[i].ClusterID; !seen[old] {
			seen[old] = true
			claims = append(claims, s.standing(old)...)
		}
	}
	return claims
}

func isClaimed(claims []Claim, id string) bool {
	return slices.ContainsFunc(claims, func(c Claim) bool { return c.ClusterID == id })
}

// claimants returns the clusters that continue one, directly or not.
func (s Succession) claimants(id string) (ids []string) {
	for _, c := range s {
		if isClaimed(s.chain(c.ID), id) {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// Successor returns the cluster that has the place of an old one today. It returns "" if there is none, and in doubt.
func (s Succession) Successor(old string) string {
	last := slices.DeleteFunc(s.claimants(old), func(id string) bool { return len(s.claimants(id)) > 0 })
	if len(last) != 1 || s.find(old).LogUnread { // the unread log may make the claim void
		return ""
	}
	return last[0]
}

// LastClaimant returns the cluster with the newest backup among those that have claimed the place of an old one, or "".
// Unlike for Successor, a void claim counts, until the old cluster has claimed its place back.
func (s Succession) LastClaimant(old string) string {
	var last Cluster
	for _, c := range s {
		if isClaimed(c.Claims, old) && c.Last.After(last.Last) {
			last = c
		}
	}
	if isClaimed(s.chain(old), last.ID) {
		return ""
	}
	return last.ID
}

// Continued returns the clusters of which one is the Successor.
func (s Succession) Continued(id string) (old []string) {
	claims := s.chain(id)
	for _, c := range s {
		if isClaimed(claims, c.ID) && s.Successor(c.ID) == id {
			old = append(old, c.ID)
		}
	}
	return old
}

// Current returns the cluster that continues all others, or "".
func (s Succession) Current() string {
	for _, c := range s {
		if len(s.Continued(c.ID)) == len(s)-1 {
			return c.ID
		}
	}
	return ""
}

// At returns the cluster that had the place of another one at a time. The zero time means now.
func (s Succession) At(id string, at time.Time) string {
	if at.IsZero() {
		return id
	}
	claims, continued := s.chain(id), s.Continued(id)
	slices.SortStableFunc(claims, func(a, b Claim) int { return a.Since.Compare(b.Since) })
	for _, c := range claims {
		if at.Before(c.Since) && slices.Contains(continued, c.ClusterID) {
			return c.ClusterID
		}
	}
	return id
}

// Hold protects the change log of an old cluster, and its backups from a time on.
type Hold struct{ From, Until time.Time }

// Keeps reports whether a backup with this time stays. h can be nil.
func (h *Hold) Keeps(created time.Time) bool { return h != nil && created.Unix() >= h.From.Unix() }

// Hold returns what a second try needs of a cluster, or nil. Each restore counts for all earlier clusters, because
// a second try replaces the first one, but uses the backups of the original.
func (s Succession) Hold(old string, now time.Time) (h *Hold) {
	var claims []Claim
	for _, id := range s.claimants(old) {
		claims = append(claims, s.standing(id)...)
	}
	for _, c := range s {
		isLater := c.ID != old && c.First.Unix() >= s.find(old).Last.Unix()
		if isLater && c.ClaimsUnread { // it may continue the old cluster, from any of its backups
			claims = append(claims, Claim{Since: c.First})
		}
	}
	claims = slices.DeleteFunc(claims, func(c Claim) bool { return now.Sub(c.Since) >= SecondTry })
	if len(claims) == 0 {
		return nil
	}
	return &Hold{
		From:  slices.MinFunc(claims, func(a, b Claim) int { return a.Restored.Compare(b.Restored) }).Restored,
		Until: slices.MaxFunc(claims, func(a, b Claim) int { return a.Since.Compare(b.Since) }).Since.Add(SecondTry),
	}
}

// Inherited returns the clusters whose backups count as older backups of another one when that is pruned. This begins
// after the Hold, so that a cluster that still runs has had time to disprove the claim.
func (s Succession) Inherited(id string, now time.Time) []string {
	return slices.DeleteFunc(s.Continued(id), func(old string) bool { return s.Hold(old, now) != nil })
}
