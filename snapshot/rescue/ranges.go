package rescue

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
)

// deletedRanges are the ranges of keys that entries delete. They must be sorted before they are asked.
type deletedRanges []deletedRange

type deletedRange struct {
	first, end string
	index      uint64 // the last entry that deletes it
	highestEnd string // among this range and those before it, so that a search knows where to stop
}

func (all *deletedRanges) add(w wal.Write, index uint64) {
	end := string(w.End)
	if end == "\x00" { // etcd's word for "no end"
		end = strings.Repeat("\xff", 64)
	}
	*all = append(*all, deletedRange{first: string(w.Key), end: end, index: index})
}

func (all *deletedRanges) sort() {
	slices.SortFunc(*all, func(a, b deletedRange) int {
		return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.end, b.end), cmp.Compare(b.index, a.index))
	})
	*all = slices.CompactFunc(*all, func(a, b deletedRange) bool { return a.first == b.first && a.end == b.end })
	highest := ""
	for i, r := range *all {
		highest = max(highest, r.end)
		(*all)[i].highestEnd = highest
	}
}

// cover reports whether an entry from an index on deletes a range with a key.
func (all *deletedRanges) cover(key string, since uint64) bool {
	n := sort.Search(len(*all), func(i int) bool { return (*all)[i].first > key })
	for _, r := range slices.Backward((*all)[:n]) {
		if r.highestEnd <= key {
			break
		}
		if key < r.end && r.index >= since {
			return true
		}
	}
	return false
}
