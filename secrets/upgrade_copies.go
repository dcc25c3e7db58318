package secrets

import (
	"context"
	"io/fs"
	"path"
	"strings"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// AddUpgradeCopies scans the copies of the data directory that "kubeadm upgrade" has left on a node, and adds a warning
// and a step for those with clear text. They are not part of the source, so they do not change the verdict.
func (r *Report) AddUpgradeCopies(ctx context.Context, root machine.Root, opts Options) {
	opts = Options{Config: opts.Config, Prefixes: opts.Prefixes, Known: opts.Known, MostNamed: 1}
	var inClearText []string
	for _, dir := range distro.UpgradeBackups(root, "etcd") {
		entries, _ := fs.ReadDir(root, dir[1:]) // whoever can read the data directory can read this one
		for _, entry := range entries {
			copied := root.Path(path.Join(dir, entry.Name()))
			if entry.IsDir() && datadir.Is(copied) && mayHaveClearText(ctx, copied, opts) { // the copy of a link is a link
				inClearText = append(inClearText, dir)
				break
			}
		}
	}
	if len(inClearText) == 0 {
		return
	}
	r.Warnings = append(r.Warnings, "kubeadm upgrade has left a copy of the data, which can contain clear text, in "+strings.Join(inClearText, ", "))
	r.Next = append(r.Next, Step{
		Verbatim: true,
		Why:      "when you have a verified backup of the encrypted cluster, delete the copy of the data that kubeadm upgrade has left on this node; the other nodes have their own",
		Command:  hint.ShellLine(append([]string{"rm", "-r"}, inClearText...)...),
	})
}

// mayHaveClearText is also true for a copy that cannot be read: kubeadm copies the files while etcd writes them.
func mayHaveClearText(ctx context.Context, dir string, opts Options) bool {
	r, err := ScanDataDir(ctx, dir, DataDirOptions{Options: opts})
	return ctx.Err() == nil && (err != nil || DefaultFailOn().Hits(r) > 0)
}
