package verify

import (
	"fmt"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/api/v3/version"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// whyTooNew says why the etcd in this program cannot start from a database of a later minor version. It returns "" for
// any other database. Such a backup is not at fault, so the checks that need etcd are skipped, and do not fail.
func whyTooNew(s mvccdb.State) string {
	own := semver.New(version.Version)
	for _, text := range []string{s.StorageVersion, s.ClusterVersion} {
		stored, err := semver.NewVersion(text)
		if err == nil && own.LessThan(semver.Version{Major: stored.Major, Minor: stored.Minor}) {
			return fmt.Sprintf("etcdkit is too old to start etcd from this backup: it contains etcd %s, and the backup is from %d.%d",
				version.Version, stored.Major, stored.Minor)
		}
	}
	return ""
}
