// Package completions contains the generated shell completions, and completes
// members, endpoints and keys of the cluster. "make gen" generates the scripts.
//
// A prompt must never hang or show an error, so callers must set a deadline and
// treat an error as "no completions".
//
// Shells insert a completed word into the command line unchanged and evaluate
// that line at the next Tab. So Offer allows only words that have no special
// meaning in any shell.
package completions

import (
	"context"
	"slices"
	"strings"
	"unicode"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/output"
)

// Offer returns word as a candidate with an optional description. It returns nil
// if a shell could interpret word as a command, a variable, a pattern, several
// words or a flag.
func Offer(word, description string) []string {
	switch {
	case word == "" || strings.ContainsRune("-=~", rune(word[0])):
		return nil
	case strings.ContainsFunc(word, func(r rune) bool {
		return (!unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("/.:-_@%+,=", r)) || r == unicode.ReplacementChar
	}):
		return nil
	case description == "":
		return []string{word}
	}
	return []string{word + "\t" + output.Printable(description)}
}

// Cluster is the part of *clientv3.Client that completions need.
type Cluster interface {
	MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error)
	Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error)
	Leases(ctx context.Context) (*clientv3.LeaseLeasesResponse, error)
	UserList(ctx context.Context) (*clientv3.AuthUserListResponse, error)
	UserGet(ctx context.Context, name string) (*clientv3.AuthUserGetResponse, error)
	RoleList(ctx context.Context) (*clientv3.AuthRoleListResponse, error)
}

// MemberIDs returns the IDs of the members, described by their names.
func MemberIDs(ctx context.Context, c Cluster) ([]string, error) {
	return members(ctx, c, func(m *pb.Member) []string {
		return Offer(output.ID(m.GetID()), m.GetName())
	})
}

// MemberNames returns the names of the members that have started, described by
// their IDs.
func MemberNames(ctx context.Context, c Cluster) ([]string, error) {
	return members(ctx, c, func(m *pb.Member) []string {
		return Offer(m.GetName(), output.ID(m.GetID())) // a member that has not started has no name
	})
}

// Members returns each member once: its name, or its ID if the name is missing or ambiguous.
func Members(ctx context.Context, c Cluster) ([]string, error) {
	uses := map[string]int{}
	all, err := members(ctx, c, func(m *pb.Member) []string {
		uses[m.GetName()]++
		return Offer(output.ID(m.GetID()), m.GetName())
	})
	for i, offer := range all {
		id, name, _ := strings.Cut(offer, "\t")
		if named := Offer(name, id); len(named) == 1 && uses[name] == 1 {
			all[i] = named[0]
		}
	}
	slices.Sort(all)
	return all, err
}

// Learners returns the names of the learners that have started.
func Learners(ctx context.Context, c Cluster) ([]string, error) {
	return members(ctx, c, func(m *pb.Member) []string {
		if !m.GetIsLearner() {
			return nil
		}
		return Offer(m.GetName(), output.ID(m.GetID()))
	})
}

// Leases returns the IDs of the leases.
func Leases(ctx context.Context, c Cluster) (ids []string, err error) {
	resp, err := c.Leases(ctx)
	if err != nil {
		return nil, err
	}
	for _, lease := range resp.Leases {
		ids = append(ids, output.ID(uint64(lease.ID)))
	}
	return ids, nil
}

// Users returns the names of the users.
func Users(ctx context.Context, c Cluster) ([]string, error) {
	resp, err := c.UserList(ctx)
	return offerAll((*pb.AuthUserListResponse)(resp).GetUsers()), err
}

// Roles returns the names of the roles.
func Roles(ctx context.Context, c Cluster) ([]string, error) {
	resp, err := c.RoleList(ctx)
	return offerAll((*pb.AuthRoleListResponse)(resp).GetRoles()), err
}

// RolesOf returns the roles of a user.
func RolesOf(ctx context.Context, c Cluster, user string) ([]string, error) {
	resp, err := c.UserGet(ctx, user)
	return offerAll((*pb.AuthUserGetResponse)(resp).GetRoles()), err
}

func offerAll(words []string) (all []string) {
	for _, word := range words {
		all = append(all, Offer(word, "")...)
	}
	return all
}

// Endpoints returns the client URLs of the members, described by the members'
// names.
func Endpoints(ctx context.Context, c Cluster) ([]string, error) {
	return members(ctx, c, func(m *pb.Member) (urls []string) {
		for _, u := range m.GetClientURLs() {
			urls = append(urls, Offer(u, m.GetName())...)
		}
		return urls
	})
}

// members reads the member list from any member, which works without quorum.
func members(ctx context.Context, c Cluster, words func(*pb.Member) []string) ([]string, error) {
	resp, err := c.MemberList(ctx, clientv3.WithSerializable())
	if err != nil {
		return nil, err
	}
	var all []string
	for _, m := range resp.Members {
		all = append(all, words(m)...)
	}
	return all, nil
}
