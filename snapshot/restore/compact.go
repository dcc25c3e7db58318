package restore

import (
	"context"
	"errors"
	"fmt"
	"os"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// dropHistory replaces the restored database by one with only its newest state. The revision is known only
// after the WAL was applied, so this is a second pass.
func (c *Copied) dropHistory(ctx context.Context, name string, t *stagedDir, opts Options) (err error) {
	whole := t.database() + ".whole"
	if err := os.Rename(t.database(), whole); err != nil {
		return err
	}
	file, err := regular.Open(whole)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(whole)) }()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	opts.ToRevision, opts.Accept = c.Report.Revision, func(Copied) error { return nil }
	newest, err := restoreRevision(ctx, Source{Name: name, Reader: file, Local: file, Size: info.Size(), Database: true}, t, opts)
	if err != nil {
		return fmt.Errorf("drop the history: %w", err)
	}
	c.Report = newest.Report
	return nil
}

// changeState disarms NOSPACE and disables authentication, as the options say. It updates the report of r.
func changeState(path string, r *Restored, opts Options) (err error) {
	if !opts.Compact && !opts.DisableAuth {
		return nil
	}
	db, err := openForChanges(path, opts.MmapSize)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	state := &r.Report.State
	return db.Update(func(tx *bolt.Tx) error {
		if opts.DisableAuth {
			w := &boltWriter{tx: tx}
			w.UnsafePut(schema.Auth, schema.AuthEnabledKeyName, []byte{0})
			if w.err != nil {
				return fmt.Errorf("disable authentication: %w", w.err)
			}
			state.AuthEnabled = false
		}
		if opts.Compact {
			return disarmNoSpace(tx, state)
		}
		return nil
	})
}

// disarmNoSpace removes the alarms NOSPACE. CORRUPT stays, because the data may be wrong.
func disarmNoSpace(tx *bolt.Tx, state *mvccdb.State) error {
	var kept []mvccdb.Alarm
	for _, alarm := range state.Alarms {
		if alarm.Type != pb.AlarmType_NOSPACE.String() {
			kept = append(kept, alarm)
			continue
		}
		key, err := proto.Marshal(&pb.AlarmMember{MemberID: alarm.MemberID, Alarm: pb.AlarmType_NOSPACE})
		if err == nil {
			err = tx.Bucket(schema.Alarm.Name()).Delete(key)
		}
		if err != nil {
			return fmt.Errorf("disarm NOSPACE: %w", err)
		}
	}
	state.Alarms = kept
	return nil
}

// changes names the options that make the restored data differ from the source, for the token.
func (o Options) changes() (names string) {
	if o.Compact {
		names += " compact"
	}
	if o.DisableAuth {
		names += " disable-auth"
	}
	return names
}
