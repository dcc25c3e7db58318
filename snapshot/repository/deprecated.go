package repository

import "github.com/etcdkit/etcdkit/internal/store"

// WithCurrentIndex returns repo.
//
// Deprecated: The search for the end of a log reads the repository itself.
func WithCurrentIndex(repo store.Store) store.Store { return repo }

// MayHaveLineage reports whether a backup belongs to a lineage, or has a manifest that is too damaged to show that.
//
// Deprecated: Use Listing.CheckOrphans or EarlierOrphans.
func MayHaveLineage(all []*Backup, lineage string) bool {
	return viewOf(all).Timeline.MayHave(lineage)
}
