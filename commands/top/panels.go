package top

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	kubecmd "github.com/etcdkit/etcdkit/commands/kube"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/commands/top/screen"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/browse"
)

const (
	// writersPeriod is the time over which top counts writes.
	writersPeriod = 10 * time.Second
	// shownLeases limits the requests for details of leases.
	shownLeases = 20
	// listPause is how many times longer top pauses after a list of keys than it took to read it.
	listPause = 20
	// searchPause is the time after which top looks for Kubernetes again if it has not found it.
	searchPause = time.Minute
)

// panels returns the feeds of the panels that ask the cluster for more than its metrics.
func (o Options) panels(a *app.App, source *panelSource) map[screen.Panel]screen.Feed {
	return map[screen.Panel]screen.Feed{screen.Writers: o.writers(a, source), screen.Leases: o.leases(a, source)}
}

// panelSource opens the cluster for a panel. It keeps the etcd prefixes of Kubernetes, because finding them
// takes many requests, which the view would count as those of the cluster.
type panelSource struct {
	tick   atomic.Pointer[live.Tick] // the last measurement
	groups atomic.Pointer[readList]  // the last list of groups, because it takes a read of all keys

	mu       sync.Mutex
	prefixes []string
	searched time.Time // when the last search for them ended
}

// connectKeys connects to a member that is alive, or else reads what the most recent one has stored. It also returns the prefixes.
// The caller closes the keys.
func (s *panelSource) connectKeys(ctx context.Context, a *app.App, given []string) (*sources.Keyspace, []string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	conn, err := a.Connection()
	if err != nil {
		return nil, nil, err
	}
	stored := false
	if t := s.tick.Load(); t != nil && t.FirstServing() != "" {
		conn = conn.At(t.FirstServing())
	} else if t != nil && t.MostRecent() != nil {
		conn, stored = conn.At(t.MostRecent().Endpoint), true
	}
	client, err := a.Dial(ctx, conn)
	if err != nil {
		return nil, nil, err
	}
	keys := sources.LiveKeys(ctx, a, client)
	keys.Live.Serializable = stored
	if err := s.findPrefixes(ctx, keys, given, time.Now); err != nil {
		return nil, nil, errors.Join(err, keys.Close())
	}
	return keys, s.prefixes, nil
}

// findPrefixes sets s.prefixes, unless they are known or were searched a moment ago. The caller holds s.mu.
func (s *panelSource) findPrefixes(ctx context.Context, keys *sources.Keyspace, given []string, now func() time.Time) (err error) {
	if len(s.prefixes) > 0 || now().Sub(s.searched) < searchPause {
		return nil
	}
	s.prefixes = sources.EtcdPrefixes(given)
	if s.prefixes == nil {
		s.prefixes, _, err = keys.Kubernetes(ctx) // the panels show the keys of a missed prefix by their directories
	}
	if err == nil {
		s.searched = now()
	}
	return err
}

// writers watches all keys, and sends who writes them.
func (o Options) writers(a *app.App, source *panelSource) screen.Feed {
	return func(ctx context.Context, send func(func(*screen.Data))) (err error) {
		keys, prefixes, err := source.connectKeys(ctx, a, o.prefixes)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, keys.Close()) }()
		counted := objects.NewWrites(prefixes, a.Now())
		failed := make(chan error, 1)
		go func() { failed <- kubecmd.CountWrites(ctx, keys, counted) }()
		tick := time.NewTicker(o.Interval)
		defer tick.Stop()
		for full := false; ; {
			select {
			case err := <-failed:
				return err
			case <-tick.C:
			}
			if t := source.tick.Load(); t != nil && t.FirstServing() == "" {
				continue // a watch on a member that hangs sees no writes, and would replace the last values
			}
			rates := counted.Rates(a.Now())
			if rates.Period >= writersPeriod {
				counted.Take(a.Now())
				full = true
			} else if full {
				continue // the rates of a whole period say more
			}
			send(func(d *screen.Data) { d.Writers = rates })
		}
	}
}

// leases sends the leases that expire first.
func (o Options) leases(a *app.App, source *panelSource) screen.Feed {
	return func(ctx context.Context, send func(func(*screen.Data))) (err error) {
		keys, prefixes, err := source.connectKeys(ctx, a, o.prefixes)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, keys.Close()) }()
		for {
			bounded, cancel := a.Timeout(ctx)
			list, err := live.ListLeases(bounded, keys.Live.Client, shownLeases)
			cancel()
			if err != nil {
				return err
			}
			for i, l := range list.First {
				list.First[i].Key = kube.ShownKey([]byte(l.Key)) // both hide names that are tokens
				if k, ok := kube.Locate(prefixes, []byte(l.Key)); ok {
					list.First[i].Key = objects.ObjectName(k)
				}
			}
			send(func(d *screen.Data) { d.Leases = list })
			if err := sleep.For(ctx, o.Interval); err != nil {
				return err
			}
		}
	}
}

// readList is a list, and the time from which it may be read again.
type readList struct {
	*browse.List
	due time.Time
}

// list sends the groups of keys, or the objects of one group.
func (o Options) list(a *app.App, source *panelSource, l browse.Query) screen.Feed {
	return func(ctx context.Context, send func(func(*screen.Data))) (err error) {
		keys, prefixes, err := source.connectKeys(ctx, a, o.prefixes)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, keys.Close()) }()
		reader, last := &objects.Reader{Keys: keys.Source, Prefixes: prefixes}, &source.groups
		if l.Group != "" {
			last = new(atomic.Pointer[readList])
		}
		for {
			if known := last.Load(); known != nil {
				send(func(d *screen.Data) { d.List = known.List })
				if err := sleep.For(ctx, time.Until(known.due)); err != nil {
					return err
				}
			}
			began, list := time.Now(), (*browse.List)(nil)
			if l.Group == "" {
				list, err = browse.Groups(ctx, reader)
			} else {
				list, err = browse.Members(ctx, reader, l, a.Now())
			}
			if err != nil {
				return err
			}
			last.Store(&readList{list, time.Now().Add(max(o.Interval, listPause*time.Since(began)))})
		}
	}
}
