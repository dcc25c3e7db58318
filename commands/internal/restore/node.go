package restore

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// printSteps prints the steps of a distribution as a numbered list.
func printSteps(w io.Writer, steps distro.Steps) {
	for i, step := range steps {
		text, number := strings.ToUpper(step.Why[:1])+step.Why[1:], fmt.Sprintf("%d. ", i+1)
		if step.Command == "" {
			output.Lead(w, 3, output.Strong, number, text+".")
			continue
		}
		output.Lead(w, 3, output.Strong, number, text+":")
		output.Script(w, hint.Indent+step.Command)
	}
}

// warnOwnRestore warns if the distribution of this node writes its data directory itself.
func warnOwnRestore(a *app.App, node distro.Node) {
	if node.Advice.Restore != nil {
		a.Warn("%s restores with a program of its own, and may not accept a data directory from etcdkit. Use these steps instead; "+
			"--files-to FOLDER, without --data-dir, writes SNAPSHOT from a backup\n%s", node.Name, node.Advice.Restore)
	}
}

// missedWrites is what happens to the clients of a cluster that is restored without a bump.
const missedWrites = "clients that still watch will silently miss writes: restart them, or restore with"

// bumpFlags are the flags that end old watches.
func bumpFlags() string {
	return "--bump-revision " + strconv.FormatUint(restore.KubernetesBump, 10) + " --mark-compacted"
}
