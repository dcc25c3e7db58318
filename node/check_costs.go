package node

import (
	"context"
	"strconv"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

const (
	quotaFlag    = "quota-backend-bytes"
	defaultQuota = 2 << 30
)

// warnOfCosts says what the restored data will do to the clients.
func (m *Machine) warnOfCosts(source Source) precondition {
	return func(_ context.Context, p *Plan) error {
		switch {
		case p.Job.IsDone(distro.RestoreData):
		case source.Contents == nil: // it is the data that etcd uses now, so its locks are current
			m.warnOfQuota(p, datadir.Size(m.data().Database()))
		default:
			m.warnOfQuota(p, source.Contents.Bytes)
			if warning := source.Contents.leased.Warning("the source"); warning != "" {
				p.warn("%s", warning)
			}
		}
		return nil
	}
}

func (m *Machine) warnOfQuota(p *Plan, databaseBytes int64) {
	// A configuration file can give the number an exponent. A negative one disables the quota.
	quota, _ := strconv.ParseFloat(m.EtcdFlags[quotaFlag], 64)
	if quota == 0 {
		quota = defaultQuota
	}
	if quota > 0 && float64(databaseBytes) > quota {
		p.warn("the source has %s, but the quota of this node is %s, so etcd will refuse writes with the alarm NOSPACE; first raise --%s on all nodes",
			output.Bytes(databaseBytes), output.Bytes(int64(quota)), quotaFlag)
	}
}

// StoresKubernetes reports whether the data of this node has objects of Kubernetes. isKnown is false if it cannot be read.
func (m *Machine) StoresKubernetes(ctx context.Context) (stores, isKnown bool) {
	m.files().ReadNewest(ctx, func(db *mvccdb.DB) bool {
		prefixes, _, err := (&keyspace.File{DB: db}).Kubernetes(ctx)
		stores, isKnown = len(prefixes) > 0, err == nil
		return isKnown
	})
	return stores, isKnown
}
