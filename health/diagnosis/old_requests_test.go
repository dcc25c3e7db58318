package diagnosis

import (
	"context"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// The oracle is etcd 3.7 itself: it crashes while the check finds a problem, and starts after the advised cure.
func TestLongTheWALCheckPredictsTheCrash(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	m := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: reference.Etcd35}).Members[0]
	restart := func(program reference.Program) {
		m.Stop()
		m.Use(program)
		m.Start()
	}
	restart(reference.Etcd36)
	var id uint64
	etcdtest.Until(t, "the storage version 3.6", func(ctx context.Context) bool {
		status, err := etcdtest.Client(t, m.Endpoint).Status(ctx, m.Endpoint)
		if err != nil {
			return false
		}
		id = status.Header.GetMemberId()
		return status.StorageVersion == "3.6.0"
	})
	n := distro.Node{DataDir: m.DataDir}
	if found, err := JudgeWAL(t.Context(), n, id); len(found) != 1 || !strings.Contains(found[0].Next, "snapshot-count") {
		t.Fatalf("got %v, %v", found, err)
	}
	if _, err := JudgeWAL(t.Context(), n, id+1); err == nil {
		t.Error("the WAL of another member counts")
	}

	m.Stop()
	m.Use(reference.Etcd37)
	m.Launch()
	etcdtest.Until(t, "the crash", func(context.Context) bool {
		var lines etcdlog.Run
		for text := range strings.Lines(m.Log()) {
			lines = append(lines, etcdlog.Record{Text: text})
		}
		cause, _ := causeOf(lastFailure([]etcdlog.Run{lines}).text)
		return strings.Contains(cause.Next, "--snapshot-count=1")
	})

	m.AddFlags("--snapshot-count=1")
	restart(reference.Etcd36)
	etcdtest.Until(t, "the check to pass", func(ctx context.Context) bool {
		found, err := JudgeWAL(ctx, n, id)
		return found == nil && err == nil
	})
	restart(reference.Etcd37)
}
