package maintain

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/content"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// readUsage finds out what fills the database. It returns ErrNoRoom if the live keys alone fill the
// quota, because compaction does not free them.
func (r *recovery) readUsage(ctx context.Context, facts cluster.Facts, armed []uint64) error {
	m, err := voter(facts)
	if err != nil {
		return err
	}
	err = r.runStep(actionUsage, "", func() (string, error) {
		client, err := ask.DialMember(ctx, r.tools.Doors, m, facts.Cluster.ID)
		if err != nil {
			return "", err
		}
		defer func() { _ = client.Close() }()
		c, err := content.ReadUsage(ctx, client)
		if err != nil {
			return "", err
		}
		for _, m := range facts.Members {
			if m.Status != nil {
				c.InUseBytes = max(c.InUseBytes, m.Status.InUseBytes)
			}
		}
		c.RestBytes = max(0, c.InUseBytes-c.LiveBytes)
		r.result.Content = &c
		if r.request.OnUsage != nil {
			r.request.OnUsage(c)
		}
		return fmt.Sprintf("%s in %s, history and overhead use %s", output.Bytes(c.LiveBytes), output.Count(int(c.Keys), "live key"), output.Bytes(c.RestBytes)), nil
	})
	if err != nil {
		return err
	}
	limit := r.request.DisarmBelow
	if len(armed) == 0 {
		limit = cluster.NearlyFull
	}
	for _, m := range facts.Members {
		concerned := m.Listed && (len(armed) == 0 || slices.ContainsFunc(armed, func(id uint64) bool { return decides(facts, m, id) }))
		if s := m.Status; concerned && s != nil && s.QuotaBytes > 0 && float64(r.result.Content.LiveBytes) >= limit*float64(s.QuotaBytes) {
			return hint.With(fmt.Errorf("%w: %w: live data alone uses %s of the quota of %s on %s; a compaction would only drop history",
				ErrRefused, ErrNoRoom, output.Bytes(r.result.Content.LiveBytes), output.Bytes(s.QuotaBytes), m.Named()), "%s", r.makeRoomNext(facts))
		}
	}
	return nil
}

// decides reports whether a member needs room before the alarm with this ID is disarmed. For a member that is
// down, the voters that run decide: it arms its alarm again if it returns full. Nobody does for a removed member.
func decides(facts cluster.Facts, m cluster.Member, alarm uint64) bool {
	if slices.ContainsFunc(facts.Members, func(o cluster.Member) bool { return o.ID == alarm && isDown(facts, o) }) {
		return m.Speaks() && m.Status != nil && m.Status.QuotaBytes != 0
	}
	return m.Listed && m.ID == alarm
}

// disarm disarms the member's NOSPACE alarm if enough space is free.
func (r *recovery) disarm(ctx context.Context, facts cluster.Facts, id uint64) (string, error) {
	i := slices.IndexFunc(facts.Members, func(m cluster.Member) bool { return m.ID == id })
	if full := slices.IndexFunc(facts.Members, func(m cluster.Member) bool { return decides(facts, m, id) && !r.room(m) }); full >= 0 {
		s := facts.Members[full].Status
		if s == nil || s.QuotaBytes == 0 {
			return "", fmt.Errorf("%w: its size and quota are unknown", verdict.ErrUnknown)
		}
		return "", r.noRoom(facts, *s)
	}
	err := r.through(ctx, facts, func(ctx context.Context, client Operator) error {
		// Without a type, etcd would disarm every alarm, even CORRUPT.
		_, err := client.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: id, Alarm: pb.AlarmType_NOSPACE})
		return err
	})
	if err != nil {
		return "", err
	}
	if i >= 0 && isDown(facts, facts.Members[i]) {
		return "the member is down, and the others have room", nil
	}
	if i < 0 || facts.Members[i].Status == nil {
		return "the member was removed earlier, but its alarm was still active", nil
	}
	s := facts.Members[i].Status
	return fmt.Sprintf("%s of %s used", output.Bytes(s.SizeBytes), output.Bytes(s.QuotaBytes)), nil
}

// noRoom returns ErrNoRoom with what still fills the quota: the kept revisions, or live keys
// alone.
func (r *recovery) noRoom(facts cluster.Facts, s cluster.Status) error {
	const what = "%w: %.0f%% of the quota is used (%s of %s), by live data%s"
	full := func(more string) error {
		return fmt.Errorf(what, ErrNoRoom, 100*s.QuotaUsed(), output.Bytes(s.SizeBytes), output.Bytes(s.QuotaBytes), more)
	}
	if r.request.Keep > 0 {
		return hint.With(full(" and the history of the newest "+output.Count(int(r.request.Keep), "revision")),
			"%s\nif that is not enough, %s", dropNext, r.makeRoomNext(facts))
	}
	return hint.With(full(" alone"), "%s", r.makeRoomNext(facts))
}

// dropNext is the next step if old revisions fill the quota.
const dropNext = "delete all old revisions; the newest version of each key stays:\n  etcdkit alarm recover --keep 0"

// makeRoomNext returns the next step if live keys fill the quota.
func (r *recovery) makeRoomNext(facts cluster.Facts) string {
	return distro.ToDeleteLiveKeys(r.isKubernetes()).String() + "\nthen rerun this command\nor raise the quota: " +
		facts.BeforeRestart("restart the members with a larger --quota-backend-bytes, one at a time"+facts.Local.Node.WhereToSet())
}

// isKubernetes reports whether the usage has keys of an API server.
func (r *recovery) isKubernetes() bool {
	isObjects := func(use content.PrefixUse) bool { return kube.IsBelowUsualPrefix(use.Prefix) }
	return r.result.Content != nil && slices.ContainsFunc(r.result.Content.Prefixes, isObjects)
}

// prove writes a key and deletes it, to show that the cluster accepts writes again.
func (r *recovery) prove(ctx context.Context, facts cluster.Facts) (string, error) {
	var took time.Duration
	err := r.through(ctx, facts, func(ctx context.Context, client Operator) error {
		// The lease deletes the key even if this process is killed.
		lease, err := client.Grant(ctx, probeSeconds)
		if err != nil {
			return fmt.Errorf("write a key: %w", err)
		}
		key := ProbePrefix + rand.Text()
		start := time.Now()
		if _, err := client.Put(ctx, key, "", clientv3.WithLease(lease.ID)); err != nil {
			return fmt.Errorf("write a key: %w", err)
		}
		took = time.Since(start)
		if _, err := client.Revoke(ctx, lease.ID); err != nil {
			return fmt.Errorf("delete the key %s: %w", key, err)
		}
		return nil
	})
	return "the write itself took " + output.Duration(took), err
}
