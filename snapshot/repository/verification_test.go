package repository

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// records creates verifications in the order of time. ok:LEVEL reached that level,
// bad:LEVEL failed there.
func records(t *testing.T, drawing string) []*Verification {
	t.Helper()
	before := map[Level]Level{LevelStored: "", LevelDecoded: LevelStored, LevelRestored: LevelDecoded}
	var all []*Verification
	for word := range strings.FieldsSeq(drawing) {
		result, level, _ := strings.Cut(word, ":")
		v := &Verification{Name: word, Result: Result(result), Level: Level(level), At: time.Unix(int64(len(all)), 0)}
		if v.Result == ResultBad {
			v.Level = before[v.Level]
		}
		v.OK = v.Result == ResultOK
		all = append(all, v)
	}
	return all
}

func TestStandingVerification(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ records, want string }{
		"none":                                      {"", ""},
		"one":                                       {"ok:decoded", "ok:decoded"},
		"unknown is ignored":                        {"unknown:stored", ""},
		"a shallower good one keeps the deeper":     {"ok:decoded ok:stored", "ok:decoded"},
		"the deepest good one":                      {"ok:decoded ok:restored ok:decoded ok:stored", "ok:restored"},
		"damage after a proof":                      {"ok:restored bad:stored", "bad:stored"},
		"a shallower good one refutes no damage":    {"bad:decoded ok:stored ok:stored", "bad:decoded"},
		"nor damage found only by a drill":          {"ok:decoded bad:restored ok:decoded", "bad:restored"},
		"an unknown one refutes no damage":          {"bad:stored unknown:stored", "bad:stored"},
		"a good one of the same level does":         {"bad:decoded ok:decoded", "ok:decoded"},
		"a deeper one too":                          {"bad:stored ok:restored", "ok:restored"},
		"an earlier one does not":                   {"ok:restored bad:decoded ok:stored", "bad:decoded"},
		"after refuted damage the older one counts": {"ok:restored bad:stored ok:stored", "ok:restored"},
		"a shallower fault hides no deeper one":     {"bad:restored bad:stored ok:stored", "bad:restored"},
		"of two faults the deeper must be refuted":  {"bad:stored bad:restored ok:decoded", "bad:restored"},
	} {
		t.Run(name, func(t *testing.T) {
			got, all := "", records(t, tc.records)
			for range 2 { // in whatever order they were read
				if v := standing(all); v != nil {
					got = v.Name
				}
				if got != tc.want {
					t.Errorf("got %q, want %q", got, tc.want)
				}
				for i, j := 0, len(all)-1; i < j; i, j = i+1, j-1 {
					all[i], all[j] = all[j], all[i]
				}
			}
		})
	}
}

func TestAtTheSameTimeDamageCounts(t *testing.T) {
	t.Parallel()
	all := records(t, "bad:stored ok:restored")
	all[1].At = all[0].At
	if v := standing(all); v.Result != ResultBad {
		t.Errorf("got %s, want the damage", v.Name)
	}
}

// countingStore counts reads.
type countingStore struct {
	*store.Folder
	reads int
}

func (s *countingStore) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	s.reads++
	return s.Folder.Get(ctx, key)
}

// A backup that is verified every night has one record that counts. Few records are read to
// find it, but a name alone does not disprove damage.
func TestFewRecordsAreRead(t *testing.T) {
	t.Parallel()
	nightly := strings.Repeat("ok:decoded ", 300)
	for name, tc := range map[string]struct {
		records, lies string // lies are records that say something else than their names
		want          string
		most          int
	}{
		"verified every night":          {nightly, "", "ok:decoded", 1},
		"damaged in the end":            {nightly + "bad:decoded", "", "bad:decoded", 1},
		"damaged once":                  {nightly + "bad:stored " + nightly, "", "ok:decoded", 2},
		"a false name after damage":     {"ok:restored bad:decoded", "ok:decoded", "bad:decoded", 3},
		"a false name after a good one": {"ok:decoded", "bad:restored", "ok:decoded", 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			repo := &countingStore{Folder: store.NewFolder(t.TempDir())}
			all := records(t, tc.records+" "+tc.lies)
			lies := len(strings.Fields(tc.lies))
			var keys []string
			for i, v := range all {
				key := v.RecordName()
				keys = append(keys, key)
				if i >= len(all)-lies {
					continue
				}
				if err := WriteRecord(t.Context(), repo.Folder, key, v); err != nil {
					t.Fatal(err)
				}
			}
			v, unread, err := readStanding(t.Context(), repo, keys)
			if err != nil || unread != nil || v == nil || v.Name != tc.want || repo.reads > tc.most {
				t.Errorf("got %+v, %v, %v after %d reads, want %s after %d at most", v, unread, err, repo.reads, tc.want, tc.most)
			}
		})
	}
}
