package repository

import "github.com/etcdkit/etcdkit/internal/store"

// WithCurrentIndex returns repo.
//
// Deprecated: The search for the end of a log reads the repository itself.
func WithCurrentIndex(repo store.Store) store.Store { return repo }
