package rescue_test

import (
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

var (
	accidents    = flag.Int("rescue.accidents", 12, "number of accidents for each of the six clusters of TestLongAccidents")
	keepIn       = flag.String("rescue.keep", "", "directory for the sources of each accident that fails")
	otherProgram = flag.String("rescue.other", "", "path of another etcdkit, which must not rescue fewer wrong keys from lost pages")
)

// TestLongAccidents films six clusters, lets accidents happen to them, and checks the properties of inquest.
// The seed selects the kind of an accident. Each version of etcd begins at another third of the kinds.
func TestLongAccidents(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	v35, v36, v37 := reference.Path(t, reference.Etcd35), reference.Path(t, reference.Etcd36), reference.Path(t, reference.Etcd37)
	results := table{}
	for i, k := range []kind{
		{name: "3.5 one", etcd: v35, members: 1},
		{name: "3.6 one", etcd: v36, members: 1, auth: true},
		{name: "3.7 one", etcd: v37, members: 1},
		{name: "3.5 three", etcd: v35, members: 3, auth: true},
		{name: "3.6 three", etcd: v36, members: 3},
		{name: "3.7 three", etcd: v37, members: 3},
	} {
		t.Run(k.name, func(t *testing.T) {
			s := seriesOf(t, k)
			all := accidentsOf(s)
			for seed := *firstSeed; seed < *firstSeed+*accidents; seed++ {
				a := all[(seed+i%3*len(all)/3)%len(all)]
				t.Run(fmt.Sprint(seed, " ", a.name), func(t *testing.T) { haveAccident(t, s, a, seed, results) })
			}
		})
	}
	results.log(t)
	if sum := results[allAccidents]; sum[oursPrefix+countWrong] > sum[theirsPrefix+countWrong] {
		t.Errorf("lost pages give %d wrong keys, but %d with %s", sum[oursPrefix+countWrong], sum[theirsPrefix+countWrong], *otherProgram)
	}
}

func haveAccident(t *testing.T, s series, a accident, seed int, results table) {
	c, counts := newScene(t, s, a, seed), map[string]int{countAccidents: 1}
	defer func() {
		if t.Failed() {
			counts[countFailed]++
			c.explainFailure()
		}
		results.add(a.name, counts)
	}()
	q := newInquest(c, counts)
	q.check()
	if *otherProgram != "" && strings.HasPrefix(a.name, "lost pages") {
		q.compareWith(*otherProgram)
	}
}

// explainFailure names the film, and keeps the sources.
func (c *scene) explainFailure() {
	for name, f := range c.series {
		if f == c.film {
			c.t.Logf("film %q at revision %d; etcd has started: %t", name, c.moment.revision, c.starts)
		}
	}
	keep(c.t, func(folder string) { c.write(folder) })
}

// keep lets a failed test write its sources, if -rescue.keep asks for that. etcd places its pages differently in each
// run, so a seed alone does not repeat a failure.
func keep(t *testing.T, write func(folder string)) {
	if *keepIn != "" {
		folder := filepath.Join(*keepIn, strings.NewReplacer("/", "-", ":", "", ",", "").Replace(t.Name()))
		write(folder)
		t.Logf("the sources are in %s", folder)
	}
}

// Columns of the table. An accident is rescued with several sets of sources, and each result counts.
const (
	countAccidents = "accidents"
	countFailed    = "failed"

	// Keys of partial results.
	countOnPage           = "on a page"
	countWrong            = "wrong"
	countListed           = "listed"
	countUnlisted         = "wrong unlisted"
	countUnlistedReadable = "of these readable"
	countInLostRevisions  = "in lost revisions"

	// Directories that were given to the restore.
	countAccepted    = "accepted"
	countRefused     = "refused"
	countRefuted     = "refuted"
	countRefutedTrue = "refuted but true"

	brokenPrefix = "broken: "
	oursPrefix   = "ours: "
	theirsPrefix = "other: "
	allAccidents = "ALL"
)

// table has the counts by accident and column.
type table map[string]map[string]int

func (tb table) add(accident string, counts map[string]int) {
	for _, row := range []string{accident, allAccidents} {
		if tb[row] == nil {
			tb[row] = map[string]int{}
		}
		for column, n := range counts {
			tb[row][column] += n
		}
	}
}

func (tb table) log(t *testing.T) {
	columns := []string{
		countAccidents, countFailed, string(rescue.Complete), string(rescue.Earlier), string(rescue.Partial),
		countOnPage, countWrong, countListed, countUnlisted, countUnlistedReadable, countInLostRevisions,
		countAccepted, countRefused, countRefuted, countRefutedTrue,
	}
	t.Logf("TABLE accident|%s|listed/wrong|broken properties", strings.Join(columns, "|"))
	for _, row := range slices.Sorted(maps.Keys(tb)) {
		t.Logf("TABLE %s|%s|%s|%s", row, cells(tb[row], "", columns), listedPerWrong(tb[row]), brokenProperties(tb[row]))
	}
	if *otherProgram == "" {
		return
	}
	columns = []string{countWrong, countUnlisted, countListed}
	t.Logf("TABLE accident|%s%s|%s%[2]s", oursPrefix, strings.Join(columns, "|"), theirsPrefix)
	for _, row := range slices.Sorted(maps.Keys(tb)) {
		if _, isCompared := tb[row][oursPrefix+countWrong]; isCompared {
			t.Logf("TABLE %s|%s|%s", row, cells(tb[row], oursPrefix, columns), cells(tb[row], theirsPrefix, columns))
		}
	}
}

func cells(counts map[string]int, prefix string, columns []string) string {
	var all []string
	for _, column := range columns {
		all = append(all, fmt.Sprint(counts[prefix+column]))
	}
	return strings.Join(all, "|")
}

func listedPerWrong(counts map[string]int) string {
	if counts[countWrong] == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f", float64(counts[countListed])/float64(counts[countWrong]))
}

func brokenProperties(counts map[string]int) string {
	var all []string
	for _, column := range slices.Sorted(maps.Keys(counts)) {
		if property, isBroken := strings.CutPrefix(column, brokenPrefix); isBroken {
			all = append(all, fmt.Sprint(property, " ", counts[column]))
		}
	}
	return strings.Join(all, ", ")
}
