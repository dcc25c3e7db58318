package repository_test

import (
	"context"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

// remark writes the log again, with marks that end late and lie between two milliseconds. Some revisions get no mark.
func (l *timeline) remark(late time.Duration, without ...int64) {
	l.markOf = func(n int64) *changelog.Mark {
		if len(without) > 0 && n == without[0] {
			without = without[1:]
			return nil
		}
		return &changelog.Mark{Revision: n, From: minute(n), To: minute(n).Add(late + 1234567*time.Nanosecond)}
	}
	l.writeLog(codec.Codec{}, 0)
}

// A history rounds its times up, so that they include their change. A moment is never rounded up, because it could include the
// mistake to undo.
func TestAPrintedTimeSelectsItsRevision(t *testing.T) {
	t.Parallel()
	const at = `(?P<time>1999-\S+Z)`
	pairs := []*regexp.Regexp{
		regexp.MustCompile(`revision (?P<revision>\d+) (?:\(|was the newest one at )` + at + `(?:\)|;|\n)`),
		regexp.MustCompile(`up to (?P<revision>\d+) were written after that, until ` + at),
		regexp.MustCompile(at + `\n +after revision (?P<revision>\d+)`),
		regexp.MustCompile(`revisions (?P<revision>\d+) to \d+\n +from ` + at),
		regexp.MustCompile(`revisions \d+ to (?P<revision>\d+)\n +from \S+ to ` + at + `\n(?:\S|  \S)`),
	}
	for name, change := range map[string]func(*timeline){
		"complete":                 func(l *timeline) { l.remark(0) },
		"a gap":                    func(l *timeline) { l.remark(0); l.loseSegments(16) },
		"changes after last marks": func(l *timeline) { l.remark(0, 15, 40); l.loseSegments(16) },
		"idle": func(l *timeline) {
			l.remark(0)
			idle := changelog.Mark{Revision: 40, To: minute(42).Add(time.Microsecond)}
			l.must(changelog.Idle{ClusterID: repositorytest.ClusterID, Lineage: "l", Since: idle, Until: idle}.Store(l.t.Context(), l))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newTimeline(t)
			l.apply(change)
			open := func(m repository.Moment) (revision int64, text string) {
				o, err := repository.OpenBackup(t.Context(), l, "", "latest", repository.OpenOptions{Moment: m})
				if err != nil {
					return 0, err.Error() + "\n" + hint.Of(err) + "\n"
				}
				defer o.Close()
				return o.Revision, strings.Join(o.Notes, "\n") + "\n"
			}
			printed := ""
			for _, m := range []repository.Moment{during(13), during(17), during(39), during(50), atRevision(18), atRevision(41), atRevision(changelog.End)} {
				_, text := open(m)
				printed += text
			}
			checked := 0
			for _, pair := range pairs {
				for _, match := range pair.FindAllStringSubmatch(printed, -1) {
					when, err := time.Parse(time.RFC3339, match[pair.SubexpIndex("time")])
					l.must(err)
					if got, text := open(repository.Moment{Time: when}); strconv.FormatInt(got, 10) != match[pair.SubexpIndex("revision")] {
						t.Errorf("%s: the time in %q selects revision %d: %s", name, match[0], got, text)
					}
					checked++
				}
			}
			if checked < 8 {
				t.Errorf("%s: only %d times were found in:\n%s", name, checked, printed)
			}
		})
	}
}

func TestATimeNeverSelectsALaterRevision(t *testing.T) {
	// savedAt adds backups of revisions by a clock that is behind.
	savedAt := func(revisions map[int64]int64) func(*timeline) {
		return func(l *timeline) {
			for at, revision := range revisions {
				b := l.backup(at)
				b.Revision, b.RevisionBefore, b.RevisionAfter, b.Ordered = revision, revision, revision, minute(revision)
			}
		}
	}
	checkMoments(t, map[string]momentCase{
		"a backup by a slow clock":   {moment: during(33), base: 30, revision: 33, says: "a clock was wrong", change: savedAt(map[int64]int64{32: 38})},
		"many of them":               {moment: during(34), base: 30, revision: 34, change: savedAt(map[int64]int64{31: 36, 32: 37, 33: 38, 34: 39})},
		"before the first right one": {moment: during(7), err: repository.ErrMoment, change: savedAt(map[int64]int64{5: 38})},
		"a backup by a right clock":  {moment: during(30), base: 30, revision: 30, omits: "clock"},
		"a clock was set back":       {moment: during(23), base: 20, revision: 23, says: "uncertain by 20 s", change: func(l *timeline) { l.remark(20 * time.Second) }},
		"a failed read before a backup of the end": {moment: during(33), err: store.ErrUnreachable, change: func(l *timeline) {
			savedAt(map[int64]int64{50: 40})(l)
			l.Errs["Get "+l.segments[31].DataKey()] = store.ErrUnreachable
		}},
		"changes after the last mark": {moment: during(39), err: changelog.ErrTime, change: func(l *timeline) {
			savedAt(map[int64]int64{50: 40})(l)
			l.remark(0, 40)
		}},
	})
}

// A cluster that continues its log after a restored copy was started has not been replaced.
func TestAClusterWithANewerLogHasNoSuccessor(t *testing.T) {
	t.Parallel()
	const copied = "00000000000000dd"
	for began, want := range map[int64]string{35: "", 45: copied} {
		synctest.Test(t, func(t *testing.T) {
			l := newTimeline(t)
			describe := func(m *repository.Manifest) {
				m.Endpoint, m.MemberName, m.Fingerprint = "a:1", "m1", &repository.Fingerprint{Below: 31, Keys: []string{"2 9 3 a -"}}
			}
			l.apply(func(l *timeline) { describe(l.backup(30)); l.backup(30).AppliedIndex = 60 })
			l.Add(t, time.Since(minute(began)), func(m *repository.Manifest) {
				describe(m)
				m.ClusterID, m.Revision, m.AppliedIndex = copied, 50, 8
			})
			_, err := repository.OpenBackup(t.Context(), l, "", "latest", repository.OpenOptions{Moment: atRevision(changelog.End)})
			ambiguous, ok := errors.AsType[*repository.AmbiguousError](err)
			if !ok {
				t.Fatal(err)
			}
			if got, _ := ambiguous.Successor([]string{"a:1"}, "here"); got != want {
				t.Errorf("a copy from minute %d: got the successor %q, want %q", began, got, want)
			}
		})
	}
}

// shortListing is a repository whose first listing of the log lacks the last segment.
type shortListing struct {
	*timeline
	listed bool
}

func (s *shortListing) List(ctx context.Context, prefix string) ([]store.Object, error) {
	all, err := s.timeline.List(ctx, prefix)
	if prefix == changelog.Folder(repositorytest.ClusterID) && !s.listed {
		all, s.listed = all[:len(all)-2], true
	}
	return all, err
}

func TestOneIncompleteListingDoesNotShortenTheLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newTimeline(t)
		o, err := repository.OpenBackup(t.Context(), &shortListing{timeline: l}, "", "latest", repository.OpenOptions{Moment: atRevision(changelog.End)})
		l.must(err)
		l.must(o.Close())
		if o.Revision != 40 {
			t.Errorf("the log ends at revision %d, want 40", o.Revision)
		}
	})
}

// A change of users or roles creates no revision, so the log does not end after it.
func TestUsersThatChangedAfterTheLastRevision(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		moment repository.Moment
		saved  bool
		base   int64
		auth   uint64
	}{
		"without a backup":         {atRevision(changelog.End), false, 30, 7},
		"with a backup":            {atRevision(changelog.End), true, 50, 7},
		"a time after the backup":  {during(52), true, 50, 0},
		"a time before the backup": {during(45), true, 30, 0},
		"the last revision":        {atRevision(40), true, 30, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newTimeline(t)
			l.apply(func(l *timeline) {
				if tc.saved {
					l.backup(50).Revision = 40
				}
			})
			since, until := changelog.Mark{Revision: 40, To: minute(40)}, changelog.Mark{Revision: 40, To: minute(55)}
			l.must(changelog.Idle{ClusterID: repositorytest.ClusterID, Lineage: "l", Since: since, Until: until, AuthRevision: 7}.Store(t.Context(), l))
			o, err := repository.OpenBackup(t.Context(), l, "", "latest", repository.OpenOptions{Moment: tc.moment})
			l.must(err)
			l.must(o.Close())
			if o.Name != l.backup(tc.base).Name || o.Revision != 40 || o.AuthRevision != tc.auth {
				t.Errorf("%s: revision %d of %s with the users of %d; want the backup of minute %d and %d", name, o.Revision, o.Name, o.AuthRevision, tc.base, tc.auth)
			}
		})
	}
}

func TestWhenARevisionWasWritten(t *testing.T) {
	t.Parallel()
	without := func(revisions ...int64) func(*timeline) { return func(l *timeline) { l.remark(0, revisions...) } }
	for name, tc := range map[string]struct {
		revision, after, at int64 // the times are minutes, 0 if unknown
		change              func(*timeline)
	}{
		"inside a segment":        {23, 22, 23, nil},
		"first in a segment":      {26, 25, 26, nil},
		"without its own mark":    {23, 21, 24, without(22, 23)},
		"last in a segment":       {25, 24, 26, without(25)},
		"after the last mark":     {40, 39, 0, without(40)},
		"idle after the last one": {40, 39, 40, func(l *timeline) { l.remark(0, 40); l.idleUntil(50) }},
		"without an identity":     {23, 21, 25, (*timeline).encryptLog},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newTimeline(t)
			l.apply(tc.change)
			o, err := repository.OpenBackup(t.Context(), l, "", "latest", repository.OpenOptions{Moment: atRevision(tc.revision)})
			l.must(err)
			l.must(o.Close())
			if int64(o.After.Minute()) != tc.after || int64(o.At.Minute()) != tc.at {
				t.Errorf("%s: between %s and %s, want the minutes %d and %d", name, o.After, o.At, tc.after, tc.at)
			}
		})
	}
}
