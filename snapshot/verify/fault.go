package verify

import (
	"errors"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// IsDamage reports whether err means that a database, its compressed or encrypted form, or the
// backup or log that contains it, is damaged. Other errors, such as a full disk or a missing
// identity, must not make a good backup count as bad.
func IsDamage(err error) bool {
	_, sum := errors.AsType[*restore.ChecksumError](err)
	return sum || isFault(err, mvccdb.ErrDamaged, mvccdb.ErrNotDatabase, codec.ErrDamaged, stream.ErrIncomplete, changelog.ErrDamaged, changelog.ErrManifest)
}

// isBackupFault reports whether err makes a backup bad. Unlike a file that was copied from a data
// directory, a backup must end with its SHA-256.
func isBackupFault(err error) bool { return IsDamage(err) || isFault(err, restore.ErrNoTrailer) }

// isLogFault reports whether err means that a backup and its log cannot be restored.
func isLogFault(err error) bool {
	return isBackupFault(err) || isFault(err, changelog.ErrForeign, changelog.ErrGap, changelog.ErrForked, changelog.ErrOtherHistory, repository.ErrUntrusted, errReplayed)
}

// isFault reports whether err is one of faults, unless a missing identity or an unknown format caused it.
func isFault(err error, faults ...error) bool {
	if errors.Is(err, codec.ErrNoIdentity) || IsUnknownFormat(err) {
		return false
	}
	return slices.ContainsFunc(faults, func(fault error) bool { return errors.Is(err, fault) })
}

// IsUnknownFormat reports whether err means that a file may be an intact backup in a format that cannot be read.
func IsUnknownFormat(err error) bool {
	return errors.Is(err, codec.ErrFormat) || errors.Is(err, mvccdb.ErrPacked)
}
