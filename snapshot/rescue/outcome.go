package rescue

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"syscall"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile/repack"
	"github.com/etcdkit/etcdkit/snapshot/internal/replay"
)

// outcome is a database that was built from a base and the history.
type outcome struct {
	base        *base
	name        string // in the scratch folder
	report      *mvccdb.Report
	fingerprint [sha256.Size]byte // a hash of its keys, their history, leases, users and roles

	later        []record // the records after its revision; with any of them, it is not complete
	doubt        string   // why it may not be a true state, "" if nothing speaks against it
	doubtfulKeys []string
}

// build copies a base and applies its steps. The error is an unusableError if that refutes the base.
func (r *rescue) build(ctx context.Context, b *base) (*outcome, error) {
	r.step("applying the WAL to %s", b.name)
	size := 2 * sizeOf(b.steps)
	write := func(out io.Writer) ([]byte, error) { return repack.Build(out, os.Getpagesize(), emptyBuckets()) }
	if b.tree != nil {
		size += b.tree.Extent()
		write = func(out io.Writer) ([]byte, error) {
			return repack.New(b.tree.PageSize()).Finish(ctx, out, b.tree, func() bool { return true }, func([]mvccdb.Run) {})
		}
	}
	return r.create(ctx, b, size, write, func(a *replay.Applier) error {
		if err := probe(ctx, a, b.idle); err != nil {
			return err
		}
		return r.applySteps(ctx, a, b)
	})
}

func sizeOf(steps []step) (size int64) {
	for _, s := range steps {
		size += int64(s.Size)
	}
	return size
}

// unusableError means that the data has caused an error, and not this machine.
type unusableError struct{ error }

// create writes a database of about size bytes, lets feed change it, and checks it.
func (r *rescue) create(ctx context.Context, b *base, size int64, write func(io.Writer) (meta []byte, err error), feed func(*replay.Applier) error) (*outcome, error) {
	if err := freespace.Check(ctx, filepath.Dir(r.folder.Path()), size); err != nil {
		return nil, err
	}
	r.built++
	o := &outcome{base: b, name: strconv.Itoa(r.built) + ".db", doubt: b.doubt}
	f, err := r.folder.Dir().OpenFile(o.name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close() // Keep syncs the file, and reports failed writes
	if err := writeDatabase(f, write); err != nil {
		return nil, fmt.Errorf("write the rescued database: %w", err)
	}
	releaseMemory(size)
	err = replay.Run(ctx, filepath.Join(r.folder.Through(), o.name), r.opts.Log, func(a *replay.Applier) error {
		defer a.SetMembers(b.members)
		return feed(a)
	})
	releaseMemory(size)
	if err == nil {
		err = r.inspect(ctx, o, f)
	}
	if err == nil {
		return o, nil
	}
	r.discard(o)
	_, isSystem := errors.AsType[syscall.Errno](err)
	if ctx.Err() != nil || isSystem {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return nil, &unusableError{err}
}

// releaseMemory keeps the memory of one step for a large database from being added to that of the next one.
func releaseMemory(size int64) {
	if size > 100<<20 {
		debug.FreeOSMemory()
	}
}

// writeDatabase writes a database with a list of free pages, so that bbolt need not search for them.
func writeDatabase(f *os.File, write func(io.Writer) (meta []byte, err error)) error {
	meta, err := write(f)
	if err != nil {
		return err
	}
	if _, err := f.WriteAt(meta, 0); err != nil {
		return err
	}
	db, err := openDatabase(f)
	if err != nil {
		return err
	}
	patches, err := db.Freelist(nil)
	for _, p := range patches {
		if err == nil {
			_, err = f.WriteAt(p.Bytes, p.Offset)
		}
	}
	return err
}

func openDatabase(f *os.File) (*mvccdb.DB, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return mvccdb.Open(f, info.Size())
}

// inspect cuts the unused end off a built database, checks it, and sets the report and the fingerprint.
func (r *rescue) inspect(ctx context.Context, o *outcome, f *os.File) error {
	db, err := openDatabase(f)
	if err == nil {
		err = f.Truncate(db.Extent())
	}
	if err == nil {
		db, err = openDatabase(f)
	}
	if err == nil {
		o.report, err = db.Check(ctx, mvccdb.CheckOptions{})
	}
	if err != nil {
		return err
	}
	if faults := slices.Concat(o.report.Damage, o.report.Warnings); len(faults) > 0 {
		return fmt.Errorf("after the WAL is applied: %w", faults[0])
	}
	sum := sha256.New()
	fmt.Fprintln(sum, o.report.HashKV, o.report.LiveKeys, o.report.State.AuthEnabled)
	for _, name := range []string{mvccdb.LeaseBucket, mvccdb.RolesBucket, mvccdb.UsersBucket} {
		elements, _, err := readBucket(ctx, db, name)
		if err != nil {
			return err
		}
		for _, e := range elements {
			fmt.Fprintf(sum, "%s %q %s\n", name, e.RawKey, r.written.meaningOf(name, e.RawValue))
		}
	}
	sum.Sum(o.fingerprint[:0])
	return nil
}

// meaningOf returns the part of a record that is the same in all members, and in all versions of etcd.
func (w *written) meaningOf(bucket string, value []byte) string {
	var user authpb.User
	var role authpb.Role
	var text bytes.Buffer
	switch {
	case bucket == mvccdb.UsersBucket && proto.Unmarshal(value, &user) == nil:
		fmt.Fprintf(&text, "%q", user.GetRoles())
		if w.passwords[string(user.GetPassword())] {
			text.Write(user.GetPassword())
		}
	case bucket == mvccdb.RolesBucket && proto.Unmarshal(value, &role) == nil:
		for _, p := range role.GetKeyPermission() {
			fmt.Fprintf(&text, "%d %q %q", p.GetPermType(), p.GetKey(), p.GetRangeEnd())
		}
	}
	return text.String()
}

// withDatabase calls fn with the database of an outcome.
func (r *rescue) withDatabase(o *outcome, fn func(*mvccdb.DB) error) error {
	f, err := r.folder.Dir().OpenFile(o.name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	db, err := openDatabase(f)
	if err != nil {
		return err
	}
	return fn(db)
}

// eachRecord calls visit with the records of an outcome, in their order.
func (r *rescue) eachRecord(ctx context.Context, o *outcome, visit func(*mvccdb.Record)) error {
	return r.withDatabase(o, func(db *mvccdb.DB) error {
		inOrder := mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Workers: 1}
		return mvccdb.Scan(ctx, db, inOrder, func(b *mvccdb.Batch) (struct{}, error) {
			for i := range b.Records {
				visit(&b.Records[i])
			}
			return struct{}{}, nil
		}, func(struct{}) error { return nil })
	})
}

// discard frees the space of an outcome early. The folder is removed at the end anyway.
func (r *rescue) discard(o *outcome) { _ = r.folder.Dir().Unlink(o.name) }
