package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// ErrAmbiguous means that a name or a URL matches several members.
var ErrAmbiguous = errors.New("ambiguous member")

// ErrNoMember means that no member matches.
var ErrNoMember = errors.New("no member")

// Resolve returns the member that arg identifies. All commands use it. arg is an ID in
// hexadecimal, a name, or a URL with or without its scheme and trailing slash. The error is
// ErrAmbiguous if several members match, and ErrNoMember if none does.
func Resolve(members []Member, arg string) (Member, error) {
	if i := slices.IndexFunc(members, func(m Member) bool { return m.ID != 0 && strings.EqualFold(arg, m.IDHex) }); i >= 0 {
		return members[i], nil // an ID has priority over an equal name
	}
	var found []Member
	for _, m := range members {
		if Matches(m, arg) {
			found = append(found, m)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		unnamed := ""
		if slices.ContainsFunc(members, func(m Member) bool { return m.Name == "" }) {
			unnamed = "; a member has no name before its first start, so use its ID"
		}
		return Member{}, hint.With(fmt.Errorf("%w %q in the cluster", ErrNoMember, arg), "the members are: %s%s", describeMembers(members), unnamed)
	}
	return Member{}, hint.With(fmt.Errorf("%w: %q matches %d members: %s", ErrAmbiguous, arg, len(found), describeMembers(found)),
		"use the ID of the member, such as %s", found[0].IDHex)
}

// Listed converts a member list to members without any further facts.
func Listed(list []*pb.Member) []Member {
	out := make([]Member, len(list))
	for i, m := range list {
		out[i] = Member{
			Listed: true, ID: m.GetID(), IDHex: output.ID(m.GetID()), Name: m.GetName(), Learner: m.GetIsLearner(),
			PeerURLs: m.GetPeerURLs(), ClientURLs: m.GetClientURLs(),
		}
	}
	return out
}

// Speaker returns a voter that is alive and can run a change. It returns the leaving member only
// if there is no other.
func (f Facts) Speaker(leaving uint64) (Member, bool) {
	var last *Member
	for i, m := range f.Members {
		switch {
		case !m.Speaks():
		case m.ID != leaving:
			return m, true
		default:
			last = &f.Members[i]
		}
	}
	if last == nil {
		return Member{}, false
	}
	return *last, true
}

// Speaks reports whether the member is a voter that answers and is alive, and can therefore run a change.
func (m Member) Speaks() bool { return m.Listed && m.Reachable && !m.Learner && m.Life().Alive }

// Matches reports whether arg is the ID, the name or a URL of the member.
func Matches(m Member, arg string) bool {
	if arg == "" {
		return false
	}
	id, err := strconv.ParseUint(strings.TrimPrefix(strings.ToLower(arg), "0x"), 16, 64)
	return (err == nil && m.ID != 0 && id == m.ID) || arg == m.Name ||
		(m.Endpoint != "" && WithoutScheme(arg) == WithoutScheme(m.Endpoint)) || m.Advertises(arg) || HasURL(m.PeerURLs, arg)
}

// describeMembers returns the IDs, names and peer URLs of the members as text.
func describeMembers(members []Member) string {
	parts := make([]string, len(members))
	for i, m := range members {
		parts[i] = strings.TrimSpace(m.IDHex + " " + m.Name)
		if len(m.PeerURLs) > 0 {
			parts[i] += " at " + strings.Join(m.PeerURLs, ",")
		}
	}
	return strings.Join(parts, "; ")
}
