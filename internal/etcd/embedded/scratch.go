package embedded

import "github.com/etcdkit/etcdkit/internal/files/scratch"

// clusterFolders are the temporary folders of clusters.
func clusterFolders() scratch.Kind { return scratch.Kind{Prefix: "etcdkit-cluster-", Marker: "in-use"} }

// newScratch creates a temporary folder in parent, after removing those that killed
// processes of this user left behind. What may not be one of these is returned.
func newScratch(parent string) (*scratch.Folder, []scratch.Left, error) {
	left, err := clusterFolders().Sweep(parent)
	if err != nil {
		return nil, nil, err
	}
	f, err := clusterFolders().New(parent)
	return f, left, err
}
