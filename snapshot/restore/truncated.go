package restore

import (
	"errors"
	"fmt"
	"io"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// truncatedError has the text and the next step of its cause, and also matches its symptom, such as ErrNoTrailer.
type truncatedError struct{ cause, symptom error }

func (e *truncatedError) Error() string { return e.cause.Error() }
func (e *truncatedError) Unwrap() error { return errors.Join(e.cause, e.symptom) }

// explainTruncation returns an error that names the cause if the snapshot in r is truncated, else symptom. Both r and
// symptom may be nil.
func (s Source) explainTruncation(r io.ReaderAt, size int64, symptom error) error {
	if r == nil || s.Database {
		return symptom
	}
	db, err := mvccdb.Open(r, size)
	if err != nil || db.Truncation() == nil {
		return symptom
	}
	const next = "copy or download the file again, or restore another backup"
	if errors.Is(symptom, mvccdb.ErrDamaged) { // the check has found the cause itself
		return hint.With(symptom, next)
	}
	cause := hint.With(fmt.Errorf("%s: %w", s.Name, db.Truncation()), next)
	return &truncatedError{cause, symptom}
}
