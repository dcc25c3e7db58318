package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// Roster is a cluster as one of its members describes it.
type Roster struct {
	Cluster uint64
	Members []RosterMember
}

// RosterMember is a member, in the form in which etcd describes it to other members.
type RosterMember struct {
	ID         uint64   `json:"id"`
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
	Learner    bool     `json:"isLearner"`
}

// Node returns the name by which advice and --lost know the node of a member. That is the host of its peer URL if it has
// no name of its own.
func (m RosterMember) Node(listed []RosterMember) string {
	if m.Name == "" || m.HasNameOfCopy(listed) {
		return HostOfFirst(m.PeerURLs)
	}
	return m.Name
}

// HasNameOfCopy reports whether a member is listed with the name and the client URLs of one on another node. A copy of its
// data that has started on that node has published them, so they lead there.
func (m RosterMember) HasNameOfCopy(listed []RosterMember) bool {
	host := HostOfFirst(m.PeerURLs)
	return m.Name != "" && HostOfFirst(m.ClientURLs) != host && slices.ContainsFunc(listed, func(other RosterMember) bool {
		isListedAlike := other.Name == m.Name && slices.Equal(other.ClientURLs, m.ClientURLs)
		return other.ID != m.ID && isListedAlike && HostOfFirst(other.PeerURLs) != host
	})
}

const maxRosterBytes = 1 << 20

// AskPeer sends the request with which a new member begins. etcd answers it without quorum and without a user.
func AskPeer(ctx context.Context, via http.RoundTripper, peerURL string) (Roster, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(peerURL, "/")+"/members", nil)
	if err != nil {
		return Roster{}, err
	}
	resp, err := via.RoundTrip(req)
	if err != nil {
		return Roster{}, err
	}
	defer resp.Body.Close()
	var r Roster
	r.Cluster, err = strconv.ParseUint(resp.Header.Get("X-Etcd-Cluster-ID"), 16, 64)
	if err != nil || json.NewDecoder(io.LimitReader(resp.Body, maxRosterBytes)).Decode(&r.Members) != nil {
		return Roster{}, fmt.Errorf("%s does not answer like a member of etcd: %s", peerURL, resp.Status)
	}
	return r, nil
}
