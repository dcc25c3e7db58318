package maintain

import (
	"cmp"
	"fmt"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/etcd"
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

// GuardQuota returns ErrRefused if writes do not fit the quota of a member. Free pages count as room, because etcd uses
// them again. If that quota is only assumed, it returns a warning instead.
func GuardQuota(facts cluster.Facts, load etcd.Load) (warning string, _ error) {
	for _, m := range facts.Members {
		s := m.Status
		if s == nil || s.QuotaBytes < 0 || load.Bytes == 0 {
			continue
		}
		quota := cmp.Or(s.QuotaBytes, defaultQuota)
		var lack string
		switch {
		case s.InUseBytes+load.Need() > quota:
			lack = fmt.Sprintf("the writes need about %s, but %s has room for only %s", output.Bytes(load.Need()), m.Label(), output.Bytes(quota-s.InUseBytes))
		case s.SizeBytes+load.Largest >= quota: // etcd compares each request with the size of the file
			lack = fmt.Sprintf("the largest write has %s, but the database file of %s may grow by only %s", output.Bytes(load.Largest), m.Label(), output.Bytes(quota-s.SizeBytes))
		default:
			continue
		}
		if s.QuotaBytes > 0 && !s.QuotaAssumed {
			return "", fmt.Errorf("%w: %s within its quota of %s, so etcd would raise alarm NOSPACE", ErrRefused, lack, output.Bytes(quota))
		}
		warning = cmp.Or(warning, fmt.Sprintf("%s within its assumed quota of %s; if that is its real quota, etcd will raise alarm NOSPACE", lack, output.Bytes(quota)))
	}
	return warning, nil
}
