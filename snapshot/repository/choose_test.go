package repository_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

// repositoryOf returns a repository with one backup for each word, and their names, oldest first. Their
// revisions are 100, 200 and so on.
func repositoryOf(t *testing.T, backups string) (repo *repositorytest.Memory, names []string) {
	t.Helper()
	repo = repositorytest.New()
	for i, word := range strings.Fields(backups) {
		m := repo.Add(t, time.Duration(100-i)*time.Hour, func(m *repository.Manifest) {
			m.Revision, m.Quorum = int64(i+1)*100, word != "no-quorum"
			if word == "foreign" {
				m.ClusterID = "000000000000000d"
			}
		})
		switch word {
		case "no-data":
			delete(repo.Objects, m.ClusterID+"/"+m.Data)
		case "unreadable":
			repo.Errs["Get "+repositorytest.ManifestKey(m)] = errors.New("timeout")
		}
		names = append(names, m.Name)
	}
	return repo, names
}

// latest never selects an older state than the user expects, unless the user allows it.
func TestWhichBackupLatestSelects(t *testing.T) {
	t.Parallel()
	type choice = repository.Choice
	many := strings.Repeat("good ", 50)
	for name, tc := range map[string]struct {
		backups    string
		choice     choice
		want       int // position of the backup
		says, next string
	}{
		"the newest":                       {backups: "good good", want: 1},
		"an older one is unusable":         {backups: "no-data unreadable good", want: 2},
		"a newer one has no data":          {backups: "good no-data", says: "a newer backup cannot be used", next: "--older-ok"},
		"a newer one cannot be read":       {backups: "good unreadable", says: "timeout", next: "--older-ok"},
		"an older one is allowed":          {backups: "good good no-data", choice: choice{OlderOK: true}, want: 1},
		"there is no older one":            {backups: "no-data", choice: choice{OlderOK: true}, says: "1 backup, but none is good: ", next: "save a new backup"},
		"the only one cannot be read":      {backups: "unreadable", says: "1 of 1 backup cannot be read"},
		"an empty repository":              {says: "has no backups"},
		"only without quorum":              {backups: "no-quorum", says: "may be old", next: "--any-quorum"},
		"without quorum, or unreadable":    {backups: "unreadable no-quorum", says: "cannot be read", next: "--any-quorum"},
		"without quorum on request":        {backups: "good no-quorum", choice: choice{AnyQuorum: true}, want: 1},
		"behind many without quorum":       {backups: "good" + strings.Repeat(" no-quorum", 50), want: 0},
		"two clusters":                     {backups: "foreign " + many, says: "ambiguous"},
		"one of two clusters":              {backups: "good foreign", choice: choice{Cluster: repositorytest.ClusterID}, want: 0},
		"a revision long ago":              {backups: many, choice: choice{Revision: 150}, want: 1},
		"a revision before unusable data":  {backups: "good good no-data", choice: choice{Revision: 150}, want: 1},
		"a revision only in unusable data": {backups: "good no-data", choice: choice{Revision: 150}, says: "a newer backup", next: "--older-ok"},
		"a revision in the future":         {backups: "good", choice: choice{Revision: 150}, says: "ends at revision 100", next: "earlier revision"},
	} {
		repo, names := repositoryOf(t, tc.backups)
		tc.choice.Name = "latest"
		b, _, err := repository.Choose(t.Context(), repo, tc.choice)
		next := hint.Of(err)
		if !strings.Contains(fmt.Sprint(err), cmp.Or(tc.says, "<nil>")) || !strings.Contains(next, tc.next) || (tc.next == "" && next != "") {
			t.Errorf("%s: got %v (%s), want %q (%s)", name, err, next, tc.says, tc.next)
		} else if err == nil && b.Name != names[tc.want] {
			t.Errorf("%s: got backup %d, want %d", name, slices.Index(names, b.Name), tc.want)
		}
	}
}

// A large repository costs no more requests than a small one.
func TestASelectionReadsFewBackups(t *testing.T) {
	t.Parallel()
	repo, names := repositoryOf(t, strings.Repeat("good ", 50))
	for want, choice := range map[int]repository.Choice{
		3:  {Name: names[3]},
		4:  {Name: names[4] + ".db"},
		48: {Name: "latest", Damaged: names[49:], OlderOK: true},
		49: {Name: "latest"},
	} {
		b, read, err := repository.Choose(t.Context(), repo, choice)
		if err != nil || b.Name != names[want] || len(read) >= len(names) {
			t.Errorf("%+v: read %d backups, got %v, %v; want %s", choice, len(read), b, err, names[want])
		}
	}
}

func TestBackupsAreListedAndFoundByName(t *testing.T) {
	t.Parallel()
	repo, names := repositoryOf(t, "foreign good")
	all, err := repository.List(t.Context(), repo, "")
	if got := repository.Clusters(all); err != nil || !slices.Equal(got, []string{repositorytest.ClusterID, "000000000000000d"}) {
		t.Fatalf("got the clusters %v, %v", got, err)
	}
	for name, want := range map[string]error{names[1]: nil, "unknown": repository.ErrNoBackup, "latest": repository.ErrAmbiguous} {
		if b, err := repository.Find(all, name, false); !errors.Is(err, want) || (err == nil && b.Name != name) {
			t.Errorf("%s: got %v, %v; want %v", name, b, err, want)
		}
	}
}

func TestAFailedListingIsNotAnEmptyRepository(t *testing.T) {
	t.Parallel()
	repo, want := repositorytest.New(), errors.New("timeout")
	repo.Errs["List"] = want
	_, list := repository.List(t.Context(), repo, "")
	_, _, choose := repository.Choose(t.Context(), repo, repository.Choice{Name: "latest"})
	if !errors.Is(list, want) || !errors.Is(choose, want) {
		t.Errorf("got %v and %v; want %v", list, choose, want)
	}
}
