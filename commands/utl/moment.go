package utl

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// SplitMoment splits the SOURCE REPO/@MOMENT. MOMENT is a revision, a time, how long ago, or end for the end of the
// log. For any other SOURCE, moment is not set.
func SplitMoment(source string, now time.Time) (repo string, moment repository.Moment, err error) {
	i := strings.LastIndex(source, "/@")
	if i < 0 || strings.Contains(source[i+1:], "/") {
		return source, moment, nil
	}
	if _, err := os.Stat(source); err == nil { // a file with such a name
		return source, moment, nil
	}
	repo, text := source[:i+1], source[i+2:]
	if text == "end" {
		return repo, repository.Moment{Revision: archive.End}, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n > 0 {
		return repo, repository.Moment{Revision: n}, nil
	} else if err == nil {
		return repo, moment, cli.Usage(hint.With(fmt.Errorf("invalid revision %s in %s: want at least 1", text, source), "for the newest state, use %s@end", repo))
	}
	moment.Time, err = app.ParseMoment(text, now)
	if errors.Is(err, app.ErrNoZone) {
		err = cli.Usage(err)
	} else if err != nil {
		err = cli.Usagef("invalid moment %q in %s: want a revision, a time such as 2026-01-31T12:00:00Z, how long ago, such as 5m or 2d, or end", text, source)
	}
	return repo, moment, err
}

// RefuseMoment returns a usage error if source is REPO/@MOMENT, which would otherwise be taken for a path.
func RefuseMoment(a *app.App, source string) error {
	repo, moment, _ := SplitMoment(source, a.Now()) // an invalid moment is a valid path
	if !moment.IsSet() {
		return nil
	}
	return cli.Usage(hint.With(fmt.Errorf("%s is a moment in an archive, which this command does not accept", source),
		"the repository is %s. To verify its change log:%s\nto test that etcd starts from this moment:%s", repo,
		hint.Command("etcdkit", "snapshot", "verify", repo, "--chain"), hint.Command("etcdkit", "playground", "--from", source)))
}
