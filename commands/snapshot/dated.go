package snapshot

import (
	"io"
	"path"
	"regexp"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// A job that has replaced "aws s3 cp" saves to a new file name each night. In a bucket, each such name is a repository.

// isFileName reports whether the last part of a location has the ending of a snapshot, or a date.
func isFileName(name string) bool {
	return regexp.MustCompile(`\.(db|snap|snapshot|bak|backup)(\.\w+)*$|20\d\d[-_.]?[01]\d[-_.]?[0-3]\d`).MatchString(name)
}

// isFileInBucket reports whether a target is meant as one object.
func isFileInBucket(target string) bool {
	prefix, name := path.Split(target)
	return store.IsRemote(target) && !strings.HasSuffix(prefix, "://") && isFileName(name)
}

// adviseOneRepository names the command that would also prune. With rules, it warns a quiet job, too: they never apply.
func (f *saveFlags) adviseOneRepository(a *app.App, repo *sources.Repo) {
	prefix, name := path.Split(repo.Path)
	args, tell := append([]string{"etcdkit", "snapshot", "save", prefix}, sources.OwnFlags(f.cmd)...), a.Warn
	if repo.Keep.IsZero() {
		args, tell = append(args, "--keep-within", "14d"), a.Note
	}
	tell("%s is a repository of its own, so no save to another name prunes it; to also prune, omit the name:%s", name, hint.Command(args...))
}

// datedBackups returns the backups that were saved to file names directly below a repository.
func datedBackups(found *repository.Contents) (dated []repository.Foreign) {
	for _, b := range found.Nested() {
		if isFileName(path.Dir(b.Name)) {
			dated = append(dated, b)
		}
	}
	return dated
}

func datedTable(dated []repository.Foreign) (header []string, rows [][]string) {
	for _, b := range dated {
		rows = append(rows, []string{b.Name, output.Time(b.ModifiedAt), output.Bytes(b.StoredBytes)})
	}
	return []string{"name", "saved", "stored"}, rows
}

func writeDated(w io.Writer, dated []repository.Foreign, location string) {
	if len(dated) == 0 {
		return
	}
	output.Text(w, 2, "Saved to file names, and never pruned; other commands accept "+location+"NAME:")
	header, rows := datedTable(dated)
	output.Columns(w, header, rows)
}
