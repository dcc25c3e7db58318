package sources

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/internal/store"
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
// that may be encrypted. So only NAME.db is a file, unless a folder has this name.
func ParseCopyTarget(text string) Target {
	t := ParseTarget(text)
	existing, _ := KindAt(text) // 0 if nothing is there
	if filepath.Ext(text) != ".db" || existing.Has(Repositories|DataDir) {
		t.Kind = Repository
	}
	return t
}
