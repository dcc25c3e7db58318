package objects_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestAWatchSurvivesALostMemberAndACompaction(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cluster := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	check := func(_ any, err error) {
		if err != nil {
			t.Error(err)
		}
	}
	const dir = "/registry/configmaps/shop/"
	put := func(names ...string) {
		for _, name := range names {
			check(client.Put(ctx, dir+name, "{}"))
		}
	}
	put("changed", "gone", "same")
	live := &keyspace.Cluster{Client: client, Stall: time.Second}
	w := &objects.Watch{Reader: &objects.Reader{Keys: live, Prefixes: []string{"/registry"}}, Cluster: live, Resumed: func() {}}
	selections, err := w.Reader.Select(ctx, []objects.Target{{Resource: "configmaps"}}, "shop", nil)
	w.Query.Selections = selections
	check(nil, errors.Join(err, w.Begin(ctx)))
	check(client.Delete(ctx, dir+"gone"))
	put("changed", "new")
	check(w.Reader.Get(ctx, w.Query, func(i *objects.Item) error { w.Listed(i); return nil }, nil))
	check(client.Compact(ctx, w.Reader.Revision+3))
	var got []string
	stopped := false
	w.Warn = func(err error) {
		if strings.Contains(err.Error(), "gone was deleted") {
			got, stopped = append(got, "gone"), true
			cluster.Members[0].Stop()
		} else if stopped {
			stopped = false
			check(nil, cluster.Members[0].Start(ctx))
			put("last")
		}
	}
	w.Changed = func(event string, i *objects.Item) error {
		got = append(got, event+" "+i.Name)
		if i.Name == "last" {
			cancel()
		}
		return nil
	}
	err = w.Run(ctx)
	if want := []string{"MODIFIED changed", "ADDED new", "gone", "ADDED last"}; !slices.Equal(got, want) || !errors.Is(err, context.Canceled) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
