package ask

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
)

// joinAliases finds the endpoints that lead to the same address as a client URL of exactly one member, such as its host name.
// It returns the strays that still belong to no member. An answer identifies its member, so names are only looked up
// if a member is silent.
func joinAliases(ctx context.Context, access Access, members, strays []*probe, opts cluster.Options) []*probe {
	isSilent := func(p *probe) bool { return !p.Reachable && len(p.ClientURLs) > 0 }
	if access.Addresses == nil || !slices.ContainsFunc(members, isSilent) {
		return strays
	}
	keepAliases(opts.Previous, members)
	candidates := slices.Concat(
		slices.DeleteFunc(slices.Clone(members), func(p *probe) bool { return !p.Reachable || p.shared || cluster.HasURL(p.ClientURLs, p.Endpoint) }),
		slices.DeleteFunc(slices.Clone(strays), func(p *probe) bool { return p.Reachable || p.who.member != 0 }))
	if len(candidates) == 0 {
		return strays
	}
	urls := make([]string, 0, len(candidates)+len(members))
	for _, p := range candidates {
		urls = append(urls, p.Endpoint)
	}
	for _, p := range members {
		urls = append(urls, p.ClientURLs...)
	}
	addresses := lookUp(ctx, access, urls)
	for _, p := range candidates {
		leadsThere := func(url string) bool { return cluster.SharesURL(addresses[url], addresses[p.Endpoint]) }
		at := slices.DeleteFunc(slices.Clone(members), func(m *probe) bool { return !slices.ContainsFunc(m.ClientURLs, leadsThere) })
		switch {
		case len(at) != 1:
		case at[0] == p:
			p.Alias = p.Endpoint
		case !p.Listed && !at[0].Reachable:
			at[0].takeFailure(p)
			strays = slices.DeleteFunc(strays, func(stray *probe) bool { return stray == p })
		}
	}
	return strays
}

// takeFailure makes the failure at an alias that of the member, as if the caller had given its client URL.
func (p *probe) takeFailure(at *probe) {
	p.Alias = at.Endpoint
	if len(p.OtherAnswers) == 0 {
		p.Endpoint, p.FromList, p.Error, p.Hint, p.Cause = at.Endpoint, false, at.Error, at.Hint, at.Cause
	}
}

// keepAliases gives silent members their earlier aliases, at which a repeated check does not ask them. f can be nil.
func keepAliases(f *cluster.Facts, members []*probe) {
	if f == nil {
		return
	}
	for _, p := range members {
		i := slices.IndexFunc(f.Members, func(old cluster.Member) bool { return old.Listed && old.ID == p.ID })
		if i >= 0 && !p.Reachable {
			p.Alias = f.Members[i].Alias
		}
	}
}

// lookUp returns the addresses of each URL. A name server that hangs delays the check only briefly.
func lookUp(ctx context.Context, access Access, urls []string) map[string][]string {
	const patience = 2 * time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	found := make([][]string, len(urls))
	var wg sync.WaitGroup
	for i, url := range urls {
		wg.Go(func() { found[i] = access.Addresses(ctx, url) })
	}
	wg.Wait()
	addresses := map[string][]string{}
	for i, url := range urls {
		addresses[url] = found[i]
	}
	return addresses
}
