package maintain_test

import (
	"errors"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

func TestGuardQuota(t *testing.T) {
	t.Parallel()
	const mb = 1 << 20
	for name, tc := range map[string]struct {
		status         cluster.Status
		warns, refuses bool
	}{
		"it fits":                    {status: cluster.Status{QuotaBytes: 100 * mb, SizeBytes: 80 * mb, InUseBytes: 80 * mb}},
		"free pages are room":        {status: cluster.Status{QuotaBytes: 100 * mb, SizeBytes: 95 * mb, InUseBytes: 50 * mb}},
		"no quota":                   {status: cluster.Status{QuotaBytes: -1, SizeBytes: 9000 * mb, InUseBytes: 9000 * mb}},
		"too much is in use":         {status: cluster.Status{QuotaBytes: 100 * mb, SizeBytes: 90 * mb, InUseBytes: 90 * mb}, refuses: true},
		"the file is at the quota":   {status: cluster.Status{QuotaBytes: 100 * mb, SizeBytes: 100 * mb, InUseBytes: mb}, refuses: true},
		"the quota of another":       {status: cluster.Status{QuotaBytes: 100 * mb, QuotaAssumed: true, SizeBytes: 90 * mb, InUseBytes: 90 * mb}, warns: true},
		"the default quota":          {status: cluster.Status{SizeBytes: 2040 * mb, InUseBytes: 2040 * mb}, warns: true},
		"far from the default quota": {status: cluster.Status{SizeBytes: 90 * mb, InUseBytes: 90 * mb}},
	} {
		facts := cluster.Facts{Members: []cluster.Member{{}, {Status: &tc.status}}}
		warning, err := maintain.GuardQuota(facts, etcd.Load{Bytes: 15 * mb, Largest: 1000})
		if (warning != "") != tc.warns || errors.Is(err, maintain.ErrRefused) != tc.refuses {
			t.Errorf("%s: got %q, %v", name, warning, err)
		}
	}
}
