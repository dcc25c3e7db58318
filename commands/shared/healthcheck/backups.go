package healthcheck

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
	"github.com/etcdkit/etcdkit/health/examine"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// backups returns the default repository, without opening it.
func (x *Examiner) backups() thisnode.Backups {
	repo, err := x.a.Global.DefaultRepository(x.a.Env)
	if err != nil {
		return thisnode.Backups{}
	}
	backups := thisnode.Backups{Repository: repo.Location, Latest: store.WithSlash(repo.Location) + "latest"}
	keys := x.a.Global.File.Repositories[strings.TrimPrefix(repo.Location, "@")].Settings["identity"].Values
	if len(keys) != 1 || !filepath.IsAbs(keys[0]) { // the restore says which key it needs
		return backups
	}
	if _, err := os.Stat(keys[0]); errors.Is(err, os.ErrNotExist) {
		backups.MissingKey = keys[0]
	}
	return backups
}

// failedBackups returns the backup jobs of this user whose last run has failed.
func (x *Examiner) failedBackups() (all []examine.FailedBackup) {
	directory, err := jobdir.Selected(x.a)
	if err != nil {
		return nil
	}
	for _, failed := range directory.FailedBackups() {
		isOfNode := failed.Endpoints == nil && failed.Domain == ""
		hasSameDomain := failed.Domain != "" && strings.EqualFold(failed.Domain, x.a.Global.DiscoverySRV)
		all = append(all, examine.FailedBackup{
			Job: failed.Job, Time: failed.Run.Start, Reason: failed.Run.Error, Endpoints: failed.Endpoints, IsOfNode: isOfNode,
			IsSelected: hasSameDomain || (isOfNode && (x.Node.Name != "" || !x.a.Global.ClusterSelected())),
		})
	}
	return all
}
