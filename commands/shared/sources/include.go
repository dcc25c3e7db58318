package sources

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/snapshot"
)

// Included returns the files that the settings name.
func (r *Repo) Included(a *app.App) (snapshot.Include, error) {
	include := snapshot.Include{Root: a.Machine}
	for _, path := range r.Include {
		full, err := filepath.Abs(path)
		if err != nil {
			return include, fmt.Errorf("--include: %w", err)
		}
		include.Paths = append(include.Paths, full)
	}
	if r.NodeFiles {
		include.Node = func() (string, []string, error) { return nodeFiles(a.Machine, a.Global.Discover) }
	}
	return include, nil
}

// nodeFiles returns the distribution of this node, and the paths that its restore needs. It looks at the node even if a
// setting selects the endpoints. discover is the value of --discover.
func nodeFiles(root fs.FS, discover string) (distribution string, paths []string, err error) {
	if !slices.Contains(distro.Names(), discover) { // auto or none
		discover = ""
	}
	found, err := distro.Discover(root, discover)
	if err == nil && len(found.Files) == 0 {
		err = errors.New("the files that a restore of this node needs are not known; name them with --include")
	}
	if err != nil {
		err = fmt.Errorf("--node-files: %w", err)
	}
	return found.Name, found.Files, err
}
