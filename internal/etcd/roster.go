package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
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
