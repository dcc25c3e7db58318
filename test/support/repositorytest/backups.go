package repositorytest

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// Backups creates backups from a description, oldest first. Each word is an age, followed
// by ! for a backup without quorum, + for an examined one, = for a verified one, @m for a
// member, #n for a revision.
func Backups(t *testing.T, now time.Time, drawing string) []*repository.Backup {
	t.Helper()
	var all []*repository.Backup
	for word := range strings.FieldsSeq(drawing) {
		age, revision, _ := strings.Cut(word, "#")
		age, member, _ := strings.Cut(age, "@")
		age, bad := strings.CutSuffix(age, "!")
		age, examined := strings.CutSuffix(age, "+")
		age, verified := strings.CutSuffix(age, "=")
		var v *repository.Verification
		if verified {
			v = &repository.Verification{Result: repository.ResultOK, OK: true, Level: repository.LevelDecoded}
		}
		d, err := time.ParseDuration(age)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, &repository.Backup{
			Schema: 1, Name: word, CreatedAt: now.Add(-d), Quorum: !bad, MemberID: member, StoredBytes: 100, Lineage: "a", ClusterID: "c",
			Revision: number(t, revision), Examined: examined, Verified: v,
		})
	}
	return all
}

func number(t *testing.T, s string) int64 {
	t.Helper()
	if s == "" {
		return 0
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
