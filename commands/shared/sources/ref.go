package sources

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Latest is the name that selects the newest good backup.
const Latest = "latest"

// endOfLog is the moment that selects the newest state of a change log.
const endOfLog = "end"

// Ref is what the text of a SOURCE says: LOCATION[/CLUSTERID][/BACKUP or /@MOMENT].
type Ref struct {
	Location string // a path, a URL or @NAME
	Cluster  string
	Backup   string // Latest, a name, or an ID
	Moment   repository.Moment
}

// parseRef takes a SOURCE apart. It reads nothing, so it cannot know that a file or a folder has such a name. After
// an invalid moment, the whole text is the location.
func parseRef(text string, now time.Time) (Ref, error) {
	parent, last := filepath.Split(text)
	moment, isMoment := strings.CutPrefix(last, "@")
	switch {
	case strings.HasSuffix(parent, "://"): // a bucket can have any name
		return Ref{Location: text}, nil
	case isMoment && parent != "":
		m, err := parseMoment(parent, moment, now)
		if err != nil {
			return Ref{Location: text}, err
		}
		return parsePlace(parent).At(m), nil
	case repository.BeginsShortID(last):
		return parsePlace(cmp.Or(parent, "./")).Named(last), nil
	}
	return parsePlace(text), nil
}

// parsePlace splits the names that a repository gives to its folders and backups.
func parsePlace(text string) Ref {
	p := repository.ParsePlace(text)
	if !strings.HasSuffix(text, p.Name) { // a folder with the name of a backup
		return Ref{Location: text}
	}
	return Ref{Location: p.Repository, Cluster: p.Cluster, Backup: p.Name}
}

// parseMoment parses a revision, a time, how long ago, or end. repo is for messages.
func parseMoment(repo, text string, now time.Time) (repository.Moment, error) {
	revision, err := strconv.ParseInt(text, 10, 64)
	switch {
	case text == endOfLog:
		return repository.Moment{Revision: changelog.End}, nil
	case err == nil && revision > 0:
		return repository.Moment{Revision: revision}, nil
	case err == nil:
		return repository.Moment{}, cli.Usage(hint.With(fmt.Errorf("invalid revision %s in %s@%[1]s: want at least 1", text, repo), "for the newest state, use %s@end", repo))
	}
	at, err := app.ParseMoment(text, now)
	if err != nil && !errors.Is(err, app.ErrNoZone) {
		err = fmt.Errorf("invalid point in time %q in %s@%[1]s: want a revision, a time such as 2026-01-31T12:00:00Z, how long ago, such as 5m or 2d, or end", text, repo)
	}
	return repository.Moment{Time: at}, cli.Usage(err)
}

// IsBackup reports whether a word is only latest, or the ID or the name of a backup.
func IsBackup(word string) bool {
	return repository.IsShortID(word) || (word != "" && parsePlace(word).Backup == word)
}

// JoinBackup converts REPO NAME, as other snapshot commands accept it, to REPO/NAME.
func JoinBackup(args []string) []string {
	if len(args) == 2 && args[0] != "" && IsBackup(args[1]) {
		return []string{Ref{Location: args[0], Backup: args[1]}.String()}
	}
	return args
}

// Whole returns the repository or the cluster, without a backup or a moment.
func (r Ref) Whole() Ref { return Ref{Location: r.Location, Cluster: r.Cluster} }

// In returns the same selection in one cluster.
func (r Ref) In(cluster string) Ref {
	r.Cluster = cluster
	return r
}

// Named selects a backup.
func (r Ref) Named(backup string) Ref {
	return Ref{Location: r.Location, Cluster: r.Cluster, Backup: backup}
}

// ByID returns the SOURCE that names a backup by its ID, and by its cluster if r has one.
func (r Ref) ByID(cluster, name string) string {
	if r.Cluster != "" {
		r.Cluster = cluster
	}
	return r.Named(repository.ShortID(name)).String()
}

// At selects a moment.
func (r Ref) At(m repository.Moment) Ref {
	return Ref{Location: r.Location, Cluster: r.Cluster, Moment: m}
}

// AtRevision selects a revision, which may be changelog.End.
func (r Ref) AtRevision(revision int64) Ref { return r.At(repository.Moment{Revision: revision}) }

// Folder returns the repository or the cluster, with a slash at its end.
func (r Ref) Folder() string { return store.WithSlash(store.WithSlash(r.Location) + r.Cluster) }

// String returns the SOURCE for a command line.
func (r Ref) String() string {
	switch {
	case r.Moment.Revision == changelog.End:
		return r.Folder() + "@" + endOfLog
	case r.Moment.Revision > 0:
		return r.Folder() + "@" + strconv.FormatInt(r.Moment.Revision, 10)
	case r.Moment.IsSet():
		return r.Folder() + "@" + r.Moment.Time.Format(time.RFC3339Nano)
	case r.Cluster == "" && r.Backup == "":
		return r.Location
	}
	return r.Folder() + r.Backup
}
