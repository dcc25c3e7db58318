package snapshot

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"filippo.io/age"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// This file has the steps of TestModel that an operator causes, with their checks.

var modelIdentity = sync.OnceValues(age.GenerateX25519Identity)

func (s *simulation) identity() *age.X25519Identity {
	id, err := modelIdentity()
	s.must(err)
	return id
}

func (s *simulation) recipients() []age.Recipient { return []age.Recipient{s.identity().Recipient()} }

// restoreCluster replaces the data of the cluster by a state from the repository. It keeps its ID, or claims to continue the old one.
func (s *simulation) restoreCluster() {
	some := s.states[s.IntN(len(s.states))]
	got := s.restoreLatest([]repository.Moment{{}, atEnd, {Revision: some.revision}, {Time: some.at}}[s.IntN(4)])
	if got.err != nil {
		return
	}
	time.Sleep(time.Minute)
	next := got.next()
	if s.oneIn(2) {
		next.revision += 1000 // the bump
		next.born = got.born
	}
	next.extra = 3 - next.revision
	s.add(next)
	hasNewID := s.oneIn(2)
	if hasNewID {
		s.retries = append(s.retries,
			promise{cluster: s.cluster, name: got.base.Name, Revision: got.revision},
			promise{cluster: s.cluster, name: "latest", Moment: atEnd, LogOptional: true})
		s.claims = append(s.claims, timeline.Claim{ClusterID: s.cluster, Since: time.Now(), Restored: got.base.CreatedAt})
		s.cluster, s.log, s.lastOf = fmt.Sprintf("%016x", 0xc+len(s.claims)), nil, map[string]*state{}
	}
	s.note("restored state %d from %s as revision %d of cluster %s", got.id, repository.ShortID(got.base.Name), next.revision, s.cluster)
	if hasNewID { // the repository learns of the claim by the first backup
		s.save(s.repo, SaveOptions{}, true)
	}
}

// deleteKeys deletes all keys. The history continues.
func (s *simulation) deleteKeys() {
	time.Sleep(20 * time.Second)
	s.add(s.now.next())
	s.now.born = 0
	s.note("deleted all keys at revision %d", s.now.revision)
}

var supersedeFlag = regexp.MustCompile(`--supersede (\S+)`)

// supersede follows the advice of list about lost data, which must end the warning.
func (s *simulation) supersede() {
	r := s.report()
	advice := supersedeFlag.FindStringSubmatch(strings.Join(r.rollbackWarnings(), ""))
	if advice == nil {
		return
	}
	latest, err := repository.NewestGood(r.Backups, false)
	s.must(err)
	lineages, repo := strings.Split(advice[1], ","), store.Store(s.repo)
	if s.oneIn(3) {
		repo = putOnly{repo}
	}
	s.note("superseding %.4s through %T", lineages, repo)
	m := s.save(repo, SaveOptions{Supersede: lineages}, true)
	isAdviceCurrent := s.now.resumes(s.backups[latest.Name]) && !slices.Contains(m.Apart, latest.Lineage)
	after := strings.Join(s.report().rollbackWarnings(), "")
	for _, lineage := range lineages {
		if isAdviceCurrent && s.repo.unreadable == "" && !s.skewed && strings.Contains(after, lineage) {
			s.fail("after --supersede, list still warns: %s", after)
		}
	}
}

// saveUnlessUnchanged is a few runs of a job with --skip-unchanged, without a write between them.
func (s *simulation) saveUnlessUnchanged() {
	for run := range 1 + s.IntN(3) {
		time.Sleep(time.Minute)
		switch skipped := s.skip(); {
		case skipped:
		case run > 0 && s.ordinary:
			s.fail("an unchanged cluster is saved again")
		default:
			s.save(s.repo, SaveOptions{}, true)
		}
	}
	if _, err := repository.Age(s.Context(), s.repo, s.cluster, time.Minute, 0, time.Now()); s.ordinary && !s.emptied.explains(err) {
		s.fail("right after a save, age says: %v", err)
	}
}

// skip records that nothing has changed, if a save would find that.
func (s *simulation) skip() bool {
	id, err := strconv.ParseUint(s.cluster, 16, 64)
	s.must(err)
	k := &keeper{repo: s.repo, opts: SaveOptions{Codec: codec.Codec{Recipients: s.recipients()}, Host: s.host, Now: time.Now}, run: &repository.Run{ID: s.newRun()}}
	status := &clientv3.StatusResponse{Header: &pb.ResponseHeader{ClusterId: id, MemberId: 1}, RaftAppliedIndex: s.now.raftIndex()}
	m := k.unchanged(s.Context(), &candidate{client: member{s: s}, status: status, quorum: true, revision: s.now.revision})
	if m == nil {
		return false
	}
	s.must(k.recordSeen(s.Context(), m))
	s.note("unchanged since %s", repository.ShortID(m.Name))
	// An encrypted backup cannot be compared, so another history with the same revision and raft index looks unchanged.
	if stored := s.backups[m.Name]; stored.revision != s.now.revision || stored.extra != s.now.extra {
		s.fail("state %d is skipped for state %d", s.now.id, stored.id)
	}
	return true
}

// checkFiles checks that each good backup still has its own files, and that no files outlive their backup.
func (s *simulation) checkFiles(r report) {
	keys := make(map[string]bool)
	for _, b := range r.Backups {
		keys[b.FilesKey()] = true
		if s.files[b.Name] == "" || !b.Good() {
			continue
		}
		switch files, err := b.ReadFiles(s.Context(), s.repo, []age.Identity{s.identity()}); {
		case s.hurt && errors.Is(err, repository.ErrFilesDamaged):
		case err != nil, string(files[len(files)-1].Content) != s.files[b.Name]:
			s.fail("%s does not have its files: %v", b.Name, err)
		}
	}
	for _, key := range s.repo.keys {
		if strings.HasPrefix(key, s.cluster) && strings.HasSuffix(key, repository.FilesSuffix) && !keys[key] && !s.hurt {
			s.fail("%s belongs to no backup", key)
		}
	}
}
