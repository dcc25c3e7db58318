package repository_test

import (
	"bytes"
	"cmp"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

// timeline is the archive of a cluster that writes revision n in minute n of the last hour. It has backups
// of the revisions 10, 20 and 30, and a log from 11 to 40 in segments of five revisions.
type timeline struct {
	*repositorytest.Memory
	t        *testing.T
	backups  map[int64]*repository.Manifest // by minute
	segments map[int64]*changelog.Manifest  // by first revision
	name     string                         // of the backup to open
	opts     repository.OpenOptions
	markOf   func(revision int64) *changelog.Mark // if set, it replaces the marks of writeLog; it can return nil
}

// minute returns a time in the hour before the clock of synctest starts.
func minute(n int64) time.Time { return time.Date(1999, 12, 31, 23, int(n), 0, 0, time.UTC) }

func newTimeline(t *testing.T) *timeline {
	l := &timeline{Memory: repositorytest.New(), t: t, name: "latest", backups: map[int64]*repository.Manifest{}, segments: map[int64]*changelog.Manifest{}}
	l.addBackups(10, 20, 30)
	l.writeLog(codec.Codec{}, 0)
	return l
}

func (l *timeline) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *timeline) addBackups(minutes ...int64) {
	for _, n := range minutes {
		l.backups[n] = l.Add(l.t, time.Since(minute(n)), func(m *repository.Manifest) { m.Revision, m.RevisionBefore, m.RevisionAfter = n, n, n })
	}
}

// backup returns the manifest of a backup, which the caller may change. It adds a missing backup.
func (l *timeline) backup(n int64) *repository.Manifest {
	if l.backups[n] == nil {
		l.addBackups(n)
	}
	return l.backups[n]
}

func (l *timeline) apply(change func(*timeline)) {
	if change != nil {
		change(l)
	}
	for _, m := range l.backups {
		l.PutJSON(l.t, repositorytest.ManifestKey(m), m)
	}
}

func (l *timeline) writeLog(c codec.Codec, authRevision int64) {
	at := changelog.Origin{ClusterID: repositorytest.ClusterID, Lineage: "l"}
	for at.First = 11; at.First < 40; at.First += 5 {
		var data bytes.Buffer
		w, err := changelog.NewSegment(&data, at, changelog.Writer{Run: "0123abcd"}, c)
		l.must(err)
		for n := at.First; n < at.First+5; n++ {
			value, err := proto.Marshal(&mvccpb.KeyValue{Key: []byte("k"), CreateRevision: n, ModRevision: n, Version: 1})
			l.must(err)
			r, err := mvccdb.DecodeRecord(mvccdb.Element{RawKey: mvcc.RevToBytes(mvcc.Revision{Main: n}, mvcc.NewRevBytes()), RawValue: value})
			l.must(errors.Join(err, w.Event(&r)))
			mark := &changelog.Mark{Revision: n, From: minute(n), To: minute(n)}
			if l.markOf != nil {
				mark = l.markOf(n)
			}
			if mark != nil {
				l.must(w.Mark(*mark))
			}
		}
		m, err := w.Seal()
		l.must(err)
		m.AuthRevision = uint64(authRevision)
		l.must(m.Store(l.t.Context(), l, &data))
		l.segments[at.First], at.Previous = m, m.StoredSHA256
	}
}

func (l *timeline) loseSegments(firsts ...int64) {
	for _, first := range firsts {
		delete(l.Objects, l.segments[first].Key())
		delete(l.Objects, l.segments[first].DataKey())
	}
}

func (l *timeline) loseLog() { l.loseSegments(11, 16, 21, 26, 31, 36) }

func (l *timeline) encryptLog() {
	identity, err := age.GenerateX25519Identity()
	l.must(err)
	l.loseLog()
	l.writeLog(codec.Codec{Recipients: []age.Recipient{identity.Recipient()}}, 0)
}

// idleUntil records that nothing was written between revision 40 and a minute.
func (l *timeline) idleUntil(n int64) {
	since, until := changelog.Mark{Revision: 40, To: minute(40)}, changelog.Mark{Revision: 40, To: minute(n)}
	l.must(changelog.Idle{ClusterID: repositorytest.ClusterID, Lineage: "l", Since: since, Until: until}.Store(l.t.Context(), l))
}

func (l *timeline) failToRead(n int64) {
	l.Errs["Get "+repositorytest.ManifestKey(l.backup(n))] = store.ErrUnreachable
}

func (l *timeline) failToReadEnd(err error) { l.Errs["Get "+l.segments[36].Key()] = err }

func atRevision(n int64) repository.Moment { return repository.Moment{Revision: n} }

// during returns a moment between the revisions n and n+1.
func during(n int64) repository.Moment {
	return repository.Moment{Time: minute(n).Add(30 * time.Second)}
}

// momentCase opens a moment of a timeline.
type momentCase struct {
	moment         repository.Moment
	change         func(*timeline)
	base, revision int64 // the minute of the backup, and the revision if it is not that of moment
	err            error
	says, omits    string // in the notes, or in the error and its hint
}

func (tc momentCase) check(t *testing.T) {
	l := newTimeline(t)
	l.opts.Moment = tc.moment
	l.apply(tc.change)
	o, err := repository.OpenBackup(t.Context(), l, "", l.name, l.opts)
	if !errors.Is(err, tc.err) {
		t.Fatalf("got %v, want %v", err, tc.err)
	}
	var text string
	if err != nil {
		text = err.Error() + "\n" + hint.Of(err)
	} else {
		defer o.Close()
		text = strings.Join(o.Notes, "\n")
		base, revision := l.backups[tc.base], cmp.Or(tc.revision, tc.moment.Revision)
		if o.Name != base.Name || o.Revision != revision || (o.Changes != nil) != (revision > base.LatestRevision()) {
			t.Errorf("revision %d from %s, with a log: %t; want %d from %s", o.Revision, o.Name, o.Changes != nil, revision, base.Name)
		}
	}
	if !strings.Contains(text, tc.says) || (tc.omits != "" && strings.Contains(text, tc.omits)) {
		t.Errorf("got %q; want it with %q and without %q", text, tc.says, tc.omits)
	}
}

func checkMoments(t *testing.T, cases map[string]momentCase) {
	t.Parallel()
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) { synctest.Test(t, tc.check) })
	}
}

// Members that are restored at different times must get the same backup: the newest good one that was complete
// before the revision.
func TestFromWhichBackupARevisionIsReplayed(t *testing.T) {
	checkMoments(t, map[string]momentCase{
		"no moment":                {base: 30},
		"between two backups":      {moment: atRevision(25), base: 20, says: "and its change log; users and roles are those of the backup"},
		"the revision of a backup": {moment: atRevision(20), base: 10},
		"right after a backup":     {moment: atRevision(21), base: 20},
		"the log knows the users":  {moment: atRevision(25), base: 20, omits: "users", change: func(l *timeline) { l.writeLog(codec.Codec{}, 3) }},
		"still being stored":       {moment: atRevision(25), base: 10, change: func(l *timeline) { l.backup(20).RevisionAfter = 25 }},
		"stored just in time":      {moment: atRevision(25), base: 20, change: func(l *timeline) { l.backup(20).RevisionAfter = 24 }},
		"the older one took longer": {moment: atRevision(25), base: 20, change: func(l *timeline) {
			l.backup(20).RevisionAfter, l.backup(10).TookSeconds = 25, 1200
		}},
		"still being stored, after a gap": {moment: atRevision(25), base: 20, change: func(l *timeline) { l.backup(20).RevisionAfter = 25; l.loseSegments(16) }},
		"at most three are tried": {moment: atRevision(35), base: 20, change: func(l *timeline) {
			l.backup(30).RevisionAfter, l.backup(25).RevisionAfter, l.backup(20).RevisionAfter = 35, 35, 35
		}},
		"without quorum":          {moment: atRevision(25), base: 10, change: func(l *timeline) { l.backup(20).Quorum = false }},
		"without quorum, allowed": {moment: atRevision(25), base: 20, says: "without quorum", change: func(l *timeline) { l.backup(20).Quorum, l.opts.AnyQuorum = false, true }},
		"of another lineage":      {moment: atRevision(25), base: 10, change: func(l *timeline) { l.backup(20).Lineage = "other" }},
		"named":                   {moment: atRevision(35), base: 10, change: func(l *timeline) { l.name = l.backup(10).Name }},
		"named, without quorum":   {moment: atRevision(35), base: 10, change: func(l *timeline) { l.name, l.backup(10).Quorum = l.backup(10).Name, false }},
		"behind many newer ones":  {moment: atRevision(15), base: 10, change: func(l *timeline) { l.addBackups(31, 32, 33, 34, 35) }},
		"behind many bad ones": {moment: atRevision(35), base: 30, change: func(l *timeline) {
			l.backup(31).Quorum, l.backup(32).Quorum, l.backup(33).Quorum, l.backup(34).Quorum = false, false, false, false
		}},
		"older ones are not read": {moment: atRevision(35), base: 32, change: func(l *timeline) { l.addBackups(31, 32, 35); l.failToRead(20) }},
	})
}

// A backup contains its history back to the last compaction, so it can stand in for a missing log.
func TestWhenABackupAloneContainsARevision(t *testing.T) {
	compactedAt := func(n int64) func(*timeline) { return func(l *timeline) { l.backup(10).CompactRevision = &n } }
	checkMoments(t, map[string]momentCase{
		"the first backup":       {moment: atRevision(10), base: 10, says: "which contains revision 10"},
		"not compacted":          {moment: atRevision(1), base: 10, change: compactedAt(0)},
		"compacted there":        {moment: atRevision(5), base: 10, change: compactedAt(5)},
		"compacted later":        {moment: atRevision(5), err: repository.ErrMoment, change: compactedAt(6)},
		"compaction unknown":     {moment: atRevision(5), err: repository.ErrMoment, says: "revision 5 is too old: the change log begins at revision 10", omits: "@end"},
		"named":                  {moment: atRevision(5), base: 20, change: func(l *timeline) { l.name = l.backup(20).Name }},
		"named, but too old":     {moment: atRevision(41), err: changelog.ErrGap, change: func(l *timeline) { l.name = l.backup(20).Name }},
		"not compacted, too old": {moment: atRevision(41), err: changelog.ErrGap, change: compactedAt(0)},
		"it may be older":        {moment: atRevision(10), err: repository.ErrMoment, change: func(l *timeline) { l.backup(10).Revision, l.backup(10).RevisionBefore = 0, 9 }},
		"it may be newer":        {moment: atRevision(10), err: repository.ErrMoment, change: func(l *timeline) { l.backup(10).Revision, l.backup(10).RevisionAfter = 0, 11 }},
		"after a gap":            {moment: atRevision(20), base: 20, change: func(l *timeline) { l.loseSegments(16) }},
		"only in another history": {moment: atRevision(18), err: changelog.ErrGap, says: "contains revision 18, but has another history", change: func(l *timeline) {
			l.loseSegments(16)
			l.backup(20).Lineage, l.backup(20).CompactRevision, l.backup(30).Apart = "other", new(int64), []string{"other"}
		}},
		"in a backup without proof": {moment: atRevision(18), base: 20, change: func(l *timeline) {
			l.loseSegments(16)
			l.backup(20).Lineage, l.backup(20).CompactRevision = "other", new(int64)
		}},
		"only a backup without quorum": {moment: atRevision(45), base: 50, says: "without quorum", change: func(l *timeline) {
			l.backup(50).Quorum, l.backup(50).CompactRevision, l.opts.ElseAnyQuorum = false, new(int64), true
		}},
		"there has been no log": {moment: atRevision(15), base: 20, change: (*timeline).loseLog},
		"a time requires a log": {moment: during(15), err: repository.ErrNoLog, change: (*timeline).loseLog},
		"so does the log's end": {moment: atRevision(changelog.End), err: repository.ErrNoLog, change: (*timeline).loseLog},
	})
}

func TestWhichRevisionATimeSelects(t *testing.T) {
	end := atRevision(changelog.End)
	laterBackup := func(earliest, latest int64) func(*timeline) {
		return func(l *timeline) {
			b := l.backup(50)
			b.Revision, b.RevisionBefore, b.RevisionAfter = 0, earliest, latest
		}
	}
	checkMoments(t, map[string]momentCase{
		"between two revisions": {moment: during(23), base: 20, revision: 23, says: "23:23:00.000Z; the revisions up to 24 were written after that"},
		"the last mark":         {moment: repository.Moment{Time: minute(40)}, base: 30, revision: 40, omits: "after that"},
		"while idle":            {moment: during(45), base: 30, revision: 40, change: func(l *timeline) { l.idleUntil(50) }},
		"in an earlier lineage": {moment: during(37), base: 30, revision: 37, change: func(l *timeline) { l.backup(50).Lineage, l.backup(50).Revision = "new", 31 }},
		"the log after the next backup is not read": {moment: during(13), base: 10, revision: 13, change: func(l *timeline) {
			l.Errs["Get "+l.segments[26].Key()] = store.ErrUnreachable
		}},
		"the next backup proves that nothing was written": {moment: during(45), base: 30, revision: 40, change: laterBackup(40, 40)},
		"the log is more exact than such a backup":        {moment: during(35), base: 30, revision: 35, change: laterBackup(40, 40)},
		"the next backup may be newer":                    {moment: during(45), err: changelog.ErrTime, change: laterBackup(40, 41)},
		"the next backup may be older":                    {moment: during(45), err: changelog.ErrTime, change: laterBackup(39, 40)},
		"the next backup has no quorum":                   {moment: during(45), err: changelog.ErrTime, change: func(l *timeline) { l.backup(50).Revision, l.backup(50).Quorum = 40, false }},
		"the backup before has no quorum":                 {moment: during(13), err: repository.ErrMoment, omits: "revision 13", change: func(l *timeline) { l.backup(10).Quorum = false }},

		"encrypted":            {moment: during(23), err: codec.ErrNoIdentity, change: (*timeline).encryptLog},
		"encrypted, in a plan": {moment: during(23), base: 20, revision: 21, says: "--identity", change: func(l *timeline) { l.encryptLog(); l.opts.IdentityOptional = true }},
		"plain, in a plan":     {moment: during(23), base: 20, revision: 23, change: func(l *timeline) { l.opts.IdentityOptional = true }},

		"the end":              {moment: end, base: 30, revision: 40, says: "ends at revision 40 (1999-12-31T23:40:00.000Z)"},
		"the end, idle":        {moment: end, base: 30, revision: 40, omits: "MISSING", change: func(l *timeline) { l.idleUntil(50) }},
		"the end is lost":      {moment: end, base: 30, revision: 35, says: "the revisions 36 to 40 had been archived", change: func(l *timeline) { l.idleUntil(50); l.loseSegments(36) }},
		"a gap before the end": {moment: end, err: changelog.ErrGap, omits: "@end", change: func(l *timeline) { l.loseSegments(31) }},
	})
}

func TestARefusedMomentNamesWhatCanBeRestored(t *testing.T) {
	otherCluster := func(l *timeline) {
		l.Add(l.t, time.Hour, func(m *repository.Manifest) { m.ClusterID = "00000000000000dd" })
	}
	unreadLog := func(l *timeline) { l.Errs["Get "+l.segments[21].Key()] = store.ErrUnreachable }
	checkMoments(t, map[string]momentCase{
		"too early":            {moment: during(5), err: repository.ErrMoment, says: "is 4 min 30 s before the beginning of the change log", omits: "@end"},
		"too late":             {moment: during(45), err: changelog.ErrTime, says: "is 5 min 30 s after the end of the change log", omits: "earlier history"},
		"too late, next step":  {moment: during(45), err: changelog.ErrTime, says: "/@end"},
		"a future revision":    {moment: atRevision(41), err: changelog.ErrGap, says: "revision 41 is not in the change log, which ends at revision 40\nthe repository can restore:\n  revisions 10 to 40\n    from 1999-12-31T23:10:00.000Z to 1999-12-31T23:40:00.000Z\nfor the newest state"},
		"a revision in a gap":  {moment: atRevision(18), err: changelog.ErrGap, says: "revision 18 is in a gap: the change log lacks revisions 16 to 19\n", omits: "@end", change: func(l *timeline) { l.loseSegments(16) }},
		"a time in a gap":      {moment: during(17), err: repository.ErrMoment, says: "gap of 5 min in the change log, between revision 15 ", change: func(l *timeline) { l.loseSegments(16) }},
		"in the second gap":    {moment: during(27), err: repository.ErrMoment, says: "between revision 25 ", change: func(l *timeline) { l.loseSegments(16, 26) }},
		"encrypted, and a gap": {moment: during(13), err: codec.ErrNoIdentity, change: func(l *timeline) { l.encryptLog(); l.loseSegments(26) }},
		"after a lost segment": {moment: during(38), err: changelog.ErrGap, omits: "@end", change: func(l *timeline) { l.loseSegments(31) }},
		"a damaged segment":    {moment: atRevision(25), err: changelog.ErrManifest, says: "--chain", change: func(l *timeline) { l.Objects[l.segments[21].Key()] = []byte("{") }},
		"no good backup": {moment: atRevision(25), err: repository.ErrMoment, change: func(l *timeline) {
			l.backup(10).Quorum, l.backup(20).Quorum, l.backup(30).Quorum = false, false, false
		}},
		"in an earlier lineage": {moment: atRevision(25), err: repository.ErrMoment, says: "an earlier history", change: func(l *timeline) {
			l.backup(50).Lineage, l.backup(50).Apart = "new", []string{"l"}
			last := changelog.Mark{Revision: 50, To: minute(55)}
			l.must(changelog.Idle{ClusterID: repositorytest.ClusterID, Lineage: "new", Since: last, Until: last}.Store(l.t.Context(), l))
		}},
		"an unknown name":       {moment: atRevision(25), err: repository.ErrNoBackup, change: func(l *timeline) { l.name = "unknown" }},
		"two clusters":          {moment: atRevision(25), err: repository.ErrAmbiguous, change: otherCluster},
		"two clusters, named":   {moment: atRevision(25), base: 20, change: func(l *timeline) { otherCluster(l); l.name = l.backup(20).Name }},
		"the listing fails":     {moment: atRevision(25), err: store.ErrUnreachable, change: func(l *timeline) { l.Errs["List"] = store.ErrUnreachable }},
		"an unread backup":      {moment: atRevision(25), err: store.ErrUnreachable, change: func(l *timeline) { l.failToRead(20) }},
		"an unread, named one":  {moment: atRevision(25), err: store.ErrUnreachable, change: func(l *timeline) { l.failToRead(10); l.name = l.backup(10).Name }},
		"unread data":           {moment: atRevision(25), err: store.ErrDenied, change: func(l *timeline) { l.Errs["Get "+repositorytest.ClusterID+"/"+l.backup(20).Data] = store.ErrDenied }},
		"an unread log":         {moment: atRevision(25), err: store.ErrUnreachable, change: unreadLog},
		"an unread log, a time": {moment: during(23), err: store.ErrUnreachable, change: unreadLog},
	})
}

// A backup is as new as the end of the log that continues it.
func TestTheLogCountsForTheAge(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*timeline)
		minute int64
		note   string
	}{
		"a complete log":             {nil, 40, ""},
		"older backups are not read": {func(l *timeline) { l.failToRead(20) }, 40, ""},
		"idle since its end":         {func(l *timeline) { l.idleUntil(55) }, 55, ""},
		"a gap after the backup":     {func(l *timeline) { l.loseSegments(31) }, 30, "revisions 31 to 40 cannot be restored"},
		"a log of another lineage":   {func(l *timeline) { l.backup(30).Lineage = "new" }, 40, ""}, // as for @end
		"a log of another history": {func(l *timeline) {
			b := l.backup(35)
			b.Lineage, b.Apart, b.Supersedes = "new", []string{"l"}, []string{"l"}
		}, 35, ""},
		"an unreadable end": {func(l *timeline) { l.Errs["Get "+l.segments[36].Key()] = store.ErrUnreachable }, 30, "the end of the change log could not be read"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newTimeline(t)
			l.apply(tc.change)
			f, err := repository.Age(t.Context(), l, "", time.Hour, 0, time.Now())
			l.must(err)
			if notes := strings.Join(f.Notes, "\n"); !f.NewestAt.Equal(minute(tc.minute)) || (notes == "") != (tc.note == "") || !strings.Contains(notes, tc.note) {
				t.Errorf("%s: current at %s, notes %q; want minute %d and %q", name, f.NewestAt, notes, tc.minute, tc.note)
			}
		})
	}
}

func (l *timeline) loseData(n int64) {
	delete(l.Objects, repositorytest.ClusterID+"/"+l.backup(n).Data)
}

// @end follows the newest change log, and does not skip a newer, damaged backup. A revision before a gap gets a note.
func TestAnOlderHistoryIsNeverSelectedSilently(t *testing.T) {
	end := atRevision(changelog.End)
	checkMoments(t, map[string]momentCase{
		"an unproven backup":        {moment: end, base: 30, revision: 40, omits: "ignoring", change: func(l *timeline) { l.backup(35).Lineage = "new" }},
		"a backup after a rollback": {moment: end, base: 35, revision: 35, change: func(l *timeline) { l.backup(35).Lineage, l.backup(35).Apart = "new", []string{"l"} }},
		"a revision of both histories": {moment: atRevision(35), base: 50, says: "an earlier history also has", change: func(l *timeline) {
			b := l.backup(50)
			b.Lineage, b.Apart, b.Revision = "new", []string{"l"}, 35
		}},
		"before a gap": {moment: atRevision(13), base: 10, says: "earlier history", change: func(l *timeline) { l.loseSegments(26) }},
		"before an archiver's gap": {moment: atRevision(13), base: 10, says: "before a gap", omits: "rolled back", change: func(l *timeline) {
			l.loseSegments(26)
			l.backup(30).Writer.Base = changelog.LaterBase
		}},
		"before a backup after that": {moment: atRevision(13), base: 10, says: "rolled back", change: func(l *timeline) {
			l.loseSegments(26)
			l.backup(30).Writer.Base, l.backup(50).Writer.Base = changelog.LaterBase, ""
		}},
		"without a gap":               {moment: atRevision(13), base: 10, omits: "earlier history"},
		"a lost base":                 {moment: atRevision(13), err: repository.ErrBase, says: "19991231T231000Z", change: func(l *timeline) { l.loseData(10) }},
		"a lost base, by time":        {moment: during(13), err: repository.ErrBase, change: func(l *timeline) { l.loseData(10) }},
		"all bases are lost":          {moment: end, err: repository.ErrBase, change: func(l *timeline) { l.loseData(10); l.loseData(20); l.loseData(30) }},
		"the log replaces a base":     {moment: end, base: 20, revision: 40, change: func(l *timeline) { l.loseData(30) }},
		"a lost backup after the log": {moment: end, err: repository.ErrYounger, change: func(l *timeline) { l.loseData(50) }},
		"an older state is allowed":   {moment: end, base: 30, revision: 40, says: "cannot be used", change: func(l *timeline) { l.loseData(50); l.opts.OlderOK = true }},
	})
}

func TestALostBaseIsListed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newTimeline(t)
		l.loseData(10)
		l.loseData(30) // the log replaces it
		found, err := repository.ReadContents(t.Context(), l, "")
		l.must(err)
		if lost := found.LostBases(); len(lost) != 1 || !strings.Contains(lost[0], l.backup(10).Name) {
			t.Errorf("%q, want the first base", lost)
		}
	})
}

// A watched member that lags leaves whole segments without a mark.
func TestATimeIsFoundIfTheNextMarkIsFarBehindABackup(t *testing.T) {
	checkMoments(t, map[string]momentCase{"two segments later": {moment: during(19), base: 10, revision: 17, change: func(l *timeline) {
		l.markOf = func(n int64) *changelog.Mark {
			if n > 17 && n < 28 {
				return nil
			}
			return &changelog.Mark{Revision: n, From: minute(n), To: minute(n)}
		}
		l.loseLog()
		l.writeLog(codec.Codec{}, 0)
	}}})
}

// Only the log shows that the cluster has had another history since its last backup.
func TestALogWithoutBackupsIsStillTheNewestHistory(t *testing.T) {
	orphaned := func(l *timeline) {
		for _, b := range l.backups {
			b.Lineage = "earlier"
		}
	}
	checkMoments(t, map[string]momentCase{
		"a revision":     {moment: atRevision(20), err: repository.ErrBase, says: "--dry-run --to-revision 20", change: orphaned},
		"named":          {moment: atRevision(20), base: 20, change: func(l *timeline) { orphaned(l); l.name = l.backup(20).Name }},
		"allowed":        {moment: atRevision(20), base: 20, says: "no usable backup", change: func(l *timeline) { orphaned(l); l.opts.OlderOK = true }},
		"a newer backup": {moment: atRevision(20), base: 20, change: func(l *timeline) { l.addBackups(50); orphaned(l) }},
		"unreadable":     {moment: atRevision(20), err: store.ErrDenied, change: func(l *timeline) { orphaned(l); l.failToReadEnd(store.ErrDenied) }},
		"forged":         {moment: atRevision(20), base: 20, change: func(l *timeline) { orphaned(l); l.failToReadEnd(repository.ErrUntrusted) }},
	})
}

func TestABackupWithItsOwnLineageDoesNotHideTheLog(t *testing.T) {
	stray := func(l *timeline) { l.backup(32).Lineage = "own" }
	checkMoments(t, map[string]momentCase{
		"a later revision":          {moment: atRevision(35), base: 30, omits: "history", change: stray},
		"an earlier revision":       {moment: atRevision(25), base: 20, change: stray},
		"a time":                    {moment: during(35), base: 30, revision: 35, change: stray},
		"another history":           {moment: atRevision(35), err: changelog.ErrGap, change: func(l *timeline) { stray(l); l.backup(32).Apart = []string{"l"} }},
		"newer than the change log": {moment: atRevision(35), base: 30, change: func(l *timeline) { l.backup(50).Lineage = "own" }},
		"an unreadable end":         {moment: atRevision(changelog.End), err: store.ErrDenied, change: func(l *timeline) { stray(l); l.failToReadEnd(store.ErrDenied) }},
		"a damaged end":             {moment: atRevision(changelog.End), err: changelog.ErrManifest, change: func(l *timeline) { stray(l); l.failToReadEnd(changelog.ErrManifest) }},
		"a quiet cluster":           {moment: atRevision(35), base: 30, change: func(l *timeline) { l.backup(50).Lineage = "own"; l.idleUntil(55) }},
	})
}
