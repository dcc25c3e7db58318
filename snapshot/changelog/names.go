package changelog

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

const revisionDigits = 19

// span is a segment or a pack, as the names and sizes of its objects show it.
type span struct {
	folder, name string
	tag          string // of its lineage
	packed       bool
	first, last  int64
	bytes        int64    // size of its data
	listed       bool     // the listing contains its manifest
	keys         []string // of its objects, the manifest first
}

// key returns the key of the manifest.
func (s *span) key() string {
	if s.packed {
		return s.folder + s.name + packSuffix + manifestSuffix
	}
	return s.folder + s.name + manifestSuffix
}

func (s *span) revisions() timeline.Span { return timeline.Span{First: s.first, Last: s.last} }

// isSigned reports whether the listing contains a signature of the manifest.
func (s *span) isSigned() bool {
	return slices.ContainsFunc(s.keys, func(key string) bool { return strings.HasPrefix(key, s.key()+".") })
}

// runID returns the last part of the name.
func (s *span) runID() string { return s.name[strings.LastIndex(s.name, "-")+1:] }

// spansOf returns the segments and packs among the objects of a cluster, sorted by revision.
func spansOf(clusterID string, objects []store.Object) []*span {
	found := make(map[string]*span)
	for _, o := range objects {
		folder, file := path.Split(o.Key)
		s := parseName(file)
		if folder != Folder(clusterID) || s == nil {
			continue
		}
		s.folder = folder
		known := found[s.key()]
		if known == nil {
			known = s
			found[s.key()] = s
		}
		switch {
		case o.Key == s.key():
			known.listed = true
			known.keys = slices.Insert(known.keys, 0, o.Key)
			continue
		case !strings.Contains(file, manifestSuffix):
			known.bytes = o.Size
		}
		known.keys = append(known.keys, o.Key)
	}
	all := make([]*span, 0, len(found))
	for _, s := range found {
		all = append(all, s)
	}
	slices.SortStableFunc(all, func(a, b *span) int {
		return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.last, b.last), cmp.Compare(a.key(), b.key()))
	})
	return all
}

// spansIn returns the segments and packs of one lineage.
func spansIn(lineage string, all []*span) []*span {
	tag := tagOf(lineage)
	return slices.DeleteFunc(slices.Clone(all), func(s *span) bool { return s.tag != tag })
}

// withoutMerged removes the segments that are also in a pack of their own run, as during a merge.
func withoutMerged(all []*span) []*span {
	packs := slices.DeleteFunc(slices.Clone(all), func(s *span) bool { return !s.packed || !s.listed })
	return slices.DeleteFunc(all, func(s *span) bool {
		return slices.ContainsFunc(packs, func(p *span) bool { return p.mayContain(s) && p.runID() == s.runID() })
	})
}

// parseName returns what the name of an object says, or nil if it does not belong to a log.
func parseName(file string) *span {
	name, ending, _ := strings.Cut(file, ".")
	parts := strings.Split(name, "-")
	if len(parts) != 4 || !isRevision(parts[0]) || !isRevision(parts[1]) || !isHex(parts[2], 8) || !isHex(parts[3], 8) {
		return nil
	}
	s := &span{name: name, tag: parts[2], packed: strings.HasPrefix("."+ending, packSuffix)}
	s.first, _ = strconv.ParseInt(parts[0], 10, 64) // 19 digits may exceed the range, and are then refused by Parse
	s.last, _ = strconv.ParseInt(parts[1], 10, 64)
	return s
}

func isRevision(s string) bool {
	return len(s) == revisionDigits && strings.Trim(s, "0123456789") == ""
}
