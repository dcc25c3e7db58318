package retention

import (
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

// Added rules never cost a backup, and they keep all of their own unless MaxSize forbids it.
func TestAddedRulesDeleteNoBackupThatThePolicyKeeps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(300) {
			r := rand.New(rand.NewPCG(seed, 0))
			s := repositorytest.New()
			for age := time.Hour; age < 400*24*time.Hour; age += time.Duration(r.Int64N(int64(age))) + time.Minute {
				s.Add(t, age, func(m *repository.Manifest) {
					m.StoredBytes, m.MemberID, m.Quorum, m.Examined = 50+r.Int64N(100), strconv.Itoa(r.IntN(2)), r.IntN(9) > 0, r.IntN(5) > 0
				})
			}
			typed, stored := randomRules(r), randomRules(r)
			typed.Monthly++
			typed.MaxSize = r.Int64N(2) * r.Int64N(1500)
			before, wanted, after := kept(t, s, typed), kept(t, s, Policy{Last: 1}.With(stored)), kept(t, s, typed.With(stored))
			if typed.MaxSize == 0 {
				maps.Copy(before, wanted)
			}
			for name := range before {
				if _, isKept := after[name]; !isKept {
					t.Errorf("seed %d: %+v with %+v deletes %s", seed, typed, stored, name)
				}
			}
			if size := total(after); typed.MaxSize > 150 && size > max(typed.MaxSize, total(before)) {
				t.Errorf("seed %d: %+v with %+v keeps %d bytes", seed, typed, stored, size)
			}
		}
	})
}

func TestAddedRulesGetTheRoomThatIsLeft(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 3, 15, 12, 30, 0, 0, time.UTC)
	var names []string
	for _, d := range (Policy{Monthly: 3, MaxSize: 400}).With(Policy{Last: 9}).Split(repositorytest.Backups(t, now, "1200h 480h 4h 3h 2h 1h"), now) {
		if d.Keep {
			names = append(names, d.Backup.Name)
		}
	}
	if got, want := strings.Join(names, " "), "1200h 480h 2h 1h"; got != want {
		t.Errorf("kept %s, want %s", got, want)
	}
}

func randomRules(r *rand.Rand) Policy {
	count := func() int { return r.IntN(2) * r.IntN(6) }
	return Policy{Last: count(), Hourly: count(), Daily: count(), Weekly: count(), Monthly: count(), Within: time.Duration(count()) * 20 * time.Hour, ByMember: r.IntN(3) == 0}
}

// kept returns the sizes of the backups that a prune would keep, by their names.
func kept(t *testing.T, s *repositorytest.Memory, p Policy) map[string]int64 {
	t.Helper()
	pruned, err := Prune(t.Context(), s, PruneOptions{Policy: p, DryRun: true, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	sizes := map[string]int64{}
	for _, d := range pruned.Decisions {
		if d.Keep {
			sizes[d.Backup.Name] = d.Backup.StoredBytes
		}
	}
	return sizes
}

func total(sizes map[string]int64) (sum int64) {
	for _, size := range sizes {
		sum += size
	}
	return sum
}
