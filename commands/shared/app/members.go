package app

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Visit is a member and the endpoint through which this run connects to it.
type Visit struct {
	ID       uint64
	Endpoint string
	Seen     bool // the member itself has responded there

	note string // why the endpoint is not the member's own URL
}

// ListMembers returns the cluster's members, as the endpoints of c list them.
func (a *App) ListMembers(ctx context.Context, c etcd.Config) ([]*pb.Member, error) {
	client, err := a.Dial(ctx, c)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	bounded, cancel := a.Timeout(ctx)
	defer cancel()
	// Serializable reads also work without quorum.
	resp, err := client.MemberList(bounded, clientv3.WithSerializable())
	if err != nil {
		return nil, err
	}
	return resp.Members, nil
}

// Visits returns the endpoint for each member that has started: an endpoint of the
// user, otherwise a URL that the member advertises. A URL that several members advertise
// counts only for the member that responds there. If none of a member's URLs responds,
// for example because the member is behind a tunnel, Visits uses the user's endpoint at
// which this member responds, and prints a note.
func (a *App) Visits(ctx context.Context, c etcd.Config, members []*pb.Member) []Visit {
	strangers := a.strangers(ctx, c, members)
	visits := make([]*Visit, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		if len(m.GetClientURLs()) == 0 {
			a.Warn("skipping member %016x: it has not started yet and has no endpoint", m.GetID())
			continue
		}
		wg.Go(func() { visits[i] = a.visitAt(ctx, c, m, members, strangers) })
	}
	wg.Wait()
	var all []Visit
	for _, v := range visits {
		if v == nil {
			continue
		}
		if v.note != "" {
			a.Note("%s", v.note)
		}
		all = append(all, *v)
	}
	return all
}

// visitAt returns the endpoint for one member. It connects only if the member's URLs do
// not tell who responds: if other members advertise them too, or if the user's endpoint
// belongs to no member.
func (a *App) visitAt(ctx context.Context, c etcd.Config, m *pb.Member, members []*pb.Member, strangers map[string]uint64) *Visit {
	own := ownFirst(m, members, c.Endpoints)
	v := &Visit{ID: m.GetID(), Endpoint: own[0]}
	sure := advertisers(members, own[0]) == 1
	if sure && (slices.Contains(c.Endpoints, own[0]) || (len(own) == 1 && len(strangers) == 0)) {
		return v
	}
	for _, u := range own {
		if a.memberAt(ctx, c.At(u)) == m.GetID() {
			v.Endpoint, v.Seen = u, true
			return v
		}
	}
	for _, given := range c.Endpoints {
		if strangers[given] == m.GetID() {
			v.Endpoint, v.Seen = given, true
			v.note = fmt.Sprintf("member %s: using endpoint %s, because its own URL %s is unreachable from here", memberLabel(m), given, own[0])
			return v
		}
	}
	mayBeTunnel := func(given string) bool { return !a.leadsToMember(ctx, c, given, members) }
	if slices.ContainsFunc(slices.Collect(maps.Keys(strangers)), mayBeTunnel) {
		v.note = fmt.Sprintf("member %s: its own URL %s is unreachable from here; if the member is behind a tunnel, add --resolve %s=ADDRESS:PORT",
			memberLabel(m), own[0], etcd.HostPort(own[0]))
	}
	return v
}

// leadsToMember reports whether an endpoint is another name for the address of a client URL.
func (a *App) leadsToMember(ctx context.Context, c etcd.Config, endpoint string, members []*pb.Member) bool {
	ctx, cancel := a.Timeout(ctx)
	defer cancel()
	addresses := c.Addresses(ctx, endpoint)
	leadsThere := func(url string) bool { return cluster.SharesURL(c.Addresses(ctx, url), addresses) }
	return slices.ContainsFunc(members, func(m *pb.Member) bool { return slices.ContainsFunc(m.GetClientURLs(), leadsThere) })
}

// ownFirst returns the URLs at which the member may respond: those that only this member
// advertises before shared ones, and each as the user typed it, if the user did.
func ownFirst(m *pb.Member, members []*pb.Member, endpoints []string) []string {
	var given, urls []string
	for _, ep := range endpoints {
		if advertises(m, ep) {
			given = append(given, ep)
		}
	}
	for _, u := range m.GetClientURLs() {
		if !slices.ContainsFunc(given, func(ep string) bool { return etcd.HostPort(ep) == etcd.HostPort(u) }) {
			urls = append(urls, u)
		}
	}
	all := slices.Concat(given, urls)
	slices.SortStableFunc(all, func(a, b string) int {
		return min(advertisers(members, a), 2) - min(advertisers(members, b), 2)
	})
	return all
}

// advertisers returns the number of members that advertise the endpoint.
func advertisers(members []*pb.Member, endpoint string) (n int) {
	for _, m := range members {
		if advertises(m, endpoint) {
			n++
		}
	}
	return n
}

// strangers returns the user's endpoints that no member advertises, such as the end of
// a tunnel, with the ID of the member that responds there, or 0.
func (a *App) strangers(ctx context.Context, c etcd.Config, members []*pb.Member) map[string]uint64 {
	found := map[string]uint64{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, given := range c.Endpoints {
		if advertisers(members, given) > 0 {
			continue
		}
		wg.Go(func() {
			id := a.memberAt(ctx, c.At(given))
			mu.Lock()
			defer mu.Unlock()
			found[given] = id
		})
	}
	wg.Wait()
	return found
}

// memberAt returns the ID of the member that responds at the endpoint, or 0.
func (a *App) memberAt(ctx context.Context, c etcd.Config) uint64 {
	ctx, cancel := a.Timeout(ctx)
	defer cancel()
	client, err := a.Dial(ctx, c)
	if err != nil {
		return 0
	}
	defer client.Close()
	status, err := client.Status(ctx, c.Endpoints[0])
	if err != nil {
		return 0
	}
	return status.Header.GetMemberId()
}

// advertises reports whether the endpoint is a client URL of the member, with
// or without a scheme.
func advertises(m *pb.Member, endpoint string) bool {
	for _, u := range m.GetClientURLs() {
		if etcd.HostPort(u) == etcd.HostPort(endpoint) {
			return true
		}
	}
	return false
}

func memberLabel(m *pb.Member) string {
	return strings.TrimSpace(fmt.Sprintf("%s (%s)", m.GetName(), output.ID(m.GetID())))
}

// CheckPeerURLs returns a usage error unless etcd accepts the URLs of --peer-urls. etcd itself checks them only when
// it adds the member, which is too late for a replacement.
func CheckPeerURLs(urls []string) error {
	for _, u := range urls {
		if parsed, err := types.NewURLs([]string{u}); err != nil || (strings.HasPrefix(parsed[0].Scheme, "http") && parsed[0].Port() == "") {
			return cli.Usagef("invalid --peer-urls %q: want https://HOST:2380", u)
		}
	}
	return nil
}
