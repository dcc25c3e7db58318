package diagnosis

import (
	"io/fs"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/diagnosis/etcdlog"
	"github.com/etcdkit/etcdkit/internal/distro"
)

// sameCrash is the longest time between two messages of one crash.
const sameCrash = 5 * time.Second

// fileRuns returns the runs at the end of etcd's own log file.
func fileRuns(root fs.FS, n distro.Node) (runs []run) {
	const firstMessage = "Running: "
	name := n.LogFile()
	if name == "" {
		return nil
	}
	text, _ := readEnd(root, name) // then nothing is known
	var failed time.Time           // when the latest run has failed
	for raw := range strings.Lines(string(text)) {
		entry := etcdlog.Parse(raw)
		at := entry.Time
		if at.IsZero() { // the beginning of the part that was read can be inside a stored value
			continue
		}
		followsCrash := !failed.IsZero() && at.Sub(failed) > sameCrash // the first message has the level info, which may be off
		if beginsRun := entry.Text == firstMessage || followsCrash; beginsRun || runs == nil {
			runs = append(runs, nil)
			failed = time.Time{}
		}
		if fatalText(raw) != "" {
			failed = at
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], line{at, raw})
	}
	return runs
}

// withFile returns the failure of an etcd that also has a log file. Its logger writes there, while a wrong flag, the Go
// runtime and systemd still reach the journal. One crash can be in both, and then the file has the better message.
func (printed failure) withFile(filed failure) failure {
	hasFailedSince := printed.text != "" && printed.time.Sub(filed.time) > sameCrash
	if filed.text == "" || hasFailedSince {
		return printed
	}
	return filed
}
