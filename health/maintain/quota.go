package maintain

import (
	"cmp"
	"fmt"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/output"
)

const (
	// defaultQuota is the default of etcd's --quota-backend-bytes.
	defaultQuota = 2 << 30
	// loadLimit is the share of a quota that a load may fill. The rest is for an error of the estimate, and for other clients.
	loadLimit = 0.9
)

// GuardLoad returns ErrRefused if a test load of this size could use up the quota of a member.
func GuardLoad(facts cluster.Facts, loadBytes int64) error {
	for _, m := range facts.Members {
		if m.Status == nil {
			continue
		}
		inUse, quota := m.Status.InUseBytes, cmp.Or(m.Status.QuotaBytes, defaultQuota)
		if quota < 0 || float64(inUse+loadBytes) <= loadLimit*float64(quota) {
			continue
		}
		kind := "quota"
		if m.Status.QuotaBytes == 0 {
			kind = "assumed quota"
		}
		return fmt.Errorf("%w: the load needs about %s, and could raise alarm NOSPACE: %s already uses %s of its %s of %s",
			ErrRefused, output.Bytes(loadBytes), m.Label(), output.Bytes(inUse), kind, output.Bytes(quota))
	}
	return nil
}
