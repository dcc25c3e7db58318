package slowlog_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/slowlog"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// faultTime is how long a fault of the matrix lasts. A mild one may cause no message for which a test could wait.
const faultTime = 10 * time.Second

// matrix returns the common causes at three strengths each.
func matrix() (all []scenario) {
	add := func(name string, want slowlog.Cause, bringAbout func(*incident)) {
		all = append(all, scenario{"matrix/" + name, want, func(in *incident) {
			in.mayBeUnnoticed = true
			bringAbout(in)
		}})
	}
	const ms = time.Millisecond
	for _, delay := range []time.Duration{30 * ms, 100 * ms, 400 * ms} {
		add(fmt.Sprint("disk always ", delay), slowlog.CauseDisk, func(in *incident) { in.slowSyncs(delay, 1, 0) })
		add(fmt.Sprint("disk later ", delay), slowlog.CauseDisk, func(in *incident) { in.slowSyncs(delay, 1, faultTime/2) })
		add(fmt.Sprint("disk sometimes ", delay), slowlog.CauseDisk, func(in *incident) { in.slowSyncs(delay, 8, 0) })
	}
	for _, trip := range []time.Duration{60 * ms, 150 * ms, 400 * ms} {
		add(fmt.Sprint("network ", trip), slowlog.CauseNetwork, func(in *incident) { in.slowNetwork(trip) })
	}
	for _, quota := range []time.Duration{4 * ms, 2 * ms, ms} {
		add(fmt.Sprint("quota ", quota), slowlog.CauseProcessor, func(in *incident) { in.limitCPU(quota) })
	}
	for _, lists := range []int{8, 24, 64} {
		add(fmt.Sprint("paged lists ", lists), slowlog.CauseLargeReads, func(in *incident) { in.listInPages(lists) })
	}
	for _, revisions := range []int{200_000, 400_000, 900_000} {
		add(fmt.Sprint("compaction ", revisions), slowlog.CauseCompaction, func(in *incident) { in.compact(revisions) })
	}
	return all
}

// beginWithLists is begin with another harmless client, which lists 2 MB every second.
func (in *incident) beginWithLists(m *etcdtest.Server) {
	const prefix = "/registry/configmaps/"
	c := etcdtest.Client(in.t, m.Endpoint)
	etcdtest.Fill(in.t, c, prefix, 500, 4000)
	in.begin()
	in.t.Cleanup(in.repeat(1, func(ctx context.Context, _ int) {
		_, _ = c.Get(ctx, prefix, clientv3.WithPrefix())
		time.Sleep(time.Second)
	}))
}

// slowSyncs delays every nth sync after a calm time: of the only member, of one of three, or of all three.
func (in *incident) slowSyncs(delay time.Duration, nth int, calm time.Duration) {
	layout := [...]struct{ members, slow int }{{1, 1}, {3, 1}, {3, 3}}[in.random.IntN(3)]
	in.start(layout.members)
	in.t.Logf("%d of %d disks are slow", layout.slow, layout.members)
	in.beginWithLists(in.servers.Members[0])
	time.Sleep(calm)
	for _, m := range in.servers.Members[:layout.slow] {
		defer in.delayNthSync(m, delay, nth)()
	}
	time.Sleep(faultTime)
}

func (in *incident) slowNetwork(roundTrip time.Duration) {
	in.peerDelay = roundTrip / 2
	in.start(3, "--election-timeout=2500")
	in.beginWithLists(in.anyMember())
	time.Sleep(faultTime)
}

// limitCPU gives a member a quota for every 100 ms, as the CPU limit of a container does.
func (in *incident) limitCPU(quota time.Duration) {
	root, file := "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us"
	if _, err := os.Stat(filepath.Join(root, file)); err != nil {
		root, file = "/sys/fs/cgroup", "cpu.max"
	}
	group, err := os.MkdirTemp(root, "etcdkit-test-")
	if err != nil {
		in.t.Skip("needs a cgroup with a CPU quota")
	}
	in.t.Cleanup(func() { _ = os.Remove(group) }) // after the servers have ended
	in.start(3)
	m := in.anyMember()
	in.t.Logf("%s is limited, and %s leads", m.Name, in.leader().Name)
	in.beginWithLists(m)
	writeFile(in.t, group, file, strconv.FormatInt(quota.Microseconds(), 10))
	writeFile(in.t, group, "cgroup.procs", strconv.Itoa(m.PID()))
	time.Sleep(faultTime)
	writeFile(in.t, group, file, "1000000")
}

// listInPages reads first pages, for each of which etcd counts all keys of the range.
func (in *incident) listInPages(lists int) {
	in.start(1)
	m := in.anyMember()
	c := in.guilty(m)
	etcdtest.Fill(in.t, c, in.guiltyRange+"shop/", 150_000, 100)
	in.beginWithLists(m)
	defer in.repeat(lists, func(ctx context.Context, _ int) {
		_, _ = c.Get(ctx, in.guiltyRange, clientv3.WithPrefix(), clientv3.WithLimit(500))
	})()
	time.Sleep(faultTime / 2)
	if !strings.Contains(m.Log(), in.guiltyClient+":") { // no request has taken 300 ms
		in.guiltyClient = ""
	}
}

// compact uses large batches in the place of a database of gigabytes, whose batches take as long.
func (in *incident) compact(revisions int) {
	limit := "--compaction-batch-limit"
	if in.program == reference.Etcd35 {
		limit = "--experimental-compaction-batch-limit"
	}
	in.start(1, limit, strconv.Itoa(revisions/3))
	m := in.anyMember()
	c := etcdtest.Client(in.t, m.Endpoint)
	for range 10 {
		etcdtest.Fill(in.t, c, "/registry/events/", revisions/10, 100)
	}
	in.beginWithLists(m)
	last, err := c.Put(in.t.Context(), "compact_rev_key", "")
	if err == nil {
		_, err = c.Compact(in.t.Context(), last.Header.Revision)
	}
	if err != nil {
		in.t.Fatal(err)
	}
	in.awaitMessages(m, "finished scheduled compaction", 1)
}
