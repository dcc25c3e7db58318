package dbfile

import (
	"cmp"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/api/v3/version"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// BootsIn returns the minor versions of etcd that can start a member restored
// with this state: the version that wrote it and the next one, because etcd
// upgrades one minor version at a time. Older versions panic on the cluster
// version. The result is empty if the version in the state is invalid or
// unknown.
func BootsIn(s mvccdb.State) []string {
	lowest := version.V3_5 // 3.5 stores no storage version
	if s.ClusterVersion == version.V3_4.String() {
		lowest = version.V3_4
	}
	for _, text := range []string{s.StorageVersion, s.ClusterVersion} {
		v, err := semver.NewVersion(cmp.Or(text, lowest.String()))
		if err != nil {
			return nil
		}
		if lowest.LessThan(*v) {
			lowest = semver.Version{Major: v.Major, Minor: v.Minor}
		}
	}
	var all []string
	newest := semver.Must(semver.NewVersion(version.Version))
	for _, v := range []semver.Version{lowest, {Major: lowest.Major, Minor: lowest.Minor + 1}} {
		if v.Major == newest.Major && v.Minor <= newest.Minor {
			all = append(all, minor(&v))
		}
	}
	return all
}
