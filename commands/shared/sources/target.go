package sources

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Target is what the text of a TARGET says. It need not exist yet.
type Target struct {
	Kind Kind   // Repository, File, or Pipe for standard output
	Text string // as it was typed
	Path string // Text, with the URL in place of @NAME once the repository is located
}

// ParseTarget parses the TARGET of a new backup. It reads nothing: a folder is a repository only with a slash at its end.
func ParseTarget(text string) Target {
	t := Target{Kind: File, Text: text, Path: text}
	isFolder := strings.HasSuffix(text, "/") || strings.HasSuffix(text, string(os.PathSeparator))
	isNamed := store.BeginsLikeURL(text) || strings.HasPrefix(text, "@")
	switch {
	case isFolder || isNamed:
		t.Kind = Repository
	case text == "-":
		t.Kind = Pipe
	}
	return t
}

// ParseCopyTarget parses the TO of a copy. There, a repository needs no slash, and a file has the clear text of a backup
// that may be encrypted. So only NAME.db is a file, unless a folder has this name. It is an error if the user has
// evidently meant another kind of file.
func ParseCopyTarget(text string) (Target, error) {
	t := ParseTarget(text)
	existing, _ := KindAt(text) // 0 if nothing is there
	switch ending := filepath.Ext(text); {
	case t.Kind == Repository, existing.Has(Repositories | DataDir):
	case ending == ".db":
		return t, nil
	case t.Kind == Pipe, slices.Contains([]string{".db", ".snap", ".gz", ".zst", ".zip", ".age"}, strings.ToLower(ending)):
		return t, cli.Usage(hint.With(fmt.Errorf("cannot copy to %s: a copy goes to a repository, or to a plain file NAME.db", text),
			"name a file that ends with .db; for a repository with this name, add a slash at its end"))
	}
	t.Kind = Repository
	return t, nil
}
