package restore

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
)

import bolt "go.etcd.io/bbolt"

// finishSnapshot turns the copied database into a snapshot file with the new revision.
func finishSnapshot(t *stagedDir, r *Restored) (err error) {
	if err := bumpDatabase(t.database(), r); err != nil {
		return fmt.Errorf("write the revision: %w", err)
	}
	f, err := os.OpenFile(t.database(), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return err
	}
	_, err = f.Write(sum.Sum(nil))
	return errors.Join(err, f.Sync())
}

// bumpDatabase leaves an unchanged copy alone. In any other, its transaction also removes the list of writeFreelist.
func bumpDatabase(path string, r *Restored) error {
	if r.BumpedBy == 0 && r.Replayed == nil && r.Rewound == nil && r.MetaDamage == nil {
		return nil
	}
	db, err := openForChanges(path, 0)
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bolt.Tx) error {
		w := &boltWriter{tx: tx}
		w.bump(r)
		return w.err
	})
	return errors.Join(err, db.Close())
}
