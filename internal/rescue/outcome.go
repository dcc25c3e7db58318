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
	"github.com/etcdkit/etcdkit/internal/mvccdb/repack"
	"github.com/etcdkit/etcdkit/internal/raftlog/replay"
)

// outcome is a database that was built from a base and the history.
type outcome struct {
	base        *base
	name        string // in the scratch folder
	report      *mvccdb.Report
	fingerprint [sha256.Size]byte // of keys, history, leases, users and roles

	doubt        string // why it may not be a true state, "" if nothing speaks against it
	doubtfulKeys []string
	witnesses    []*base // that lead to the same fingerprint, without copies of each other
	isProven     bool    // checksums cover one of them
	// hasForeignRecords means that a free page has its last revision from another history.
	hasForeignRecords bool
}

// bestOutcome returns the newest outcome that is a true state, and the newest one that may not be. Both may be nil.
func (r *rescue) bestOutcome(ctx context.Context, bases []*base) (exact, doubtful *outcome, err error) {
	slices.SortStableFunc(bases, func(a, b *base) int { return cmp.Compare(b.reach, a.reach) })
	for len(bases) > 0 {
		n := 1
		for n < len(bases) && bases[n].reach == bases[0].reach {
			n++
		}
		best, err := r.elect(ctx, bases[:n])
		if err != nil || (best != nil && best.doubt == "") {
			return best, doubtful, err
		}
		doubtful, bases = cmp.Or(doubtful, best), bases[n:]
	}
	return nil, doubtful, nil
}

// elect builds bases that reach the same entry, and returns the outcome with the best evidence, or nil.
func (r *rescue) elect(ctx context.Context, bases []*base) (*outcome, error) {
	var rivals []*outcome
	for len(bases) > 0 {
		n := 1
		if len(bases) > 1 && bases[1].file == bases[0].file {
			n = 2
		}
		isSettled := len(rivals) == 1 && rivals[0].doubt == ""
		if b := bases[0]; b.file == nil && isSettled && sizeOf(b.steps) > windowBytes {
			break // another check is not worth the time
		}
		o, err := r.outcomeOfFile(ctx, bases[:n])
		if err != nil {
			return nil, err
		}
		bases = bases[n:]
		if o != nil {
			rivals = r.addVote(rivals, o)
		}
	}
	if len(rivals) == 0 {
		return nil, nil
	}
	slices.SortStableFunc(rivals, func(a, b *outcome) int { return cmp.Compare(b.weight(), a.weight()) })
	best := rivals[0]
	if len(best.witnesses) > 1 || best.isProven {
		best.doubt, best.doubtfulKeys = "", nil
	}
	for _, other := range rivals[1:] {
		// A tree that fits the WAL and has more revisions than a replay shows that this etcd applies entries differently.
		isAhead := other.doubt == "" && other.report.Revision > best.report.Revision
		if len(best.witnesses) > len(other.witnesses) || (best.isProven && !isAhead) {
			r.reject(other.base, "its content differs from the result of "+best.base.name+", which has better evidence")
		} else if err := r.doubt(ctx, best, other); err != nil {
			return nil, err
		}
	}
	return best, nil
}

func sizeOf(steps []step) (size int64) {
	for _, s := range steps {
		size += int64(s.Size)
	}
	return size
}

// weight orders rivals.
func (o *outcome) weight() int {
	weight := 2 * len(o.witnesses)
	if o.doubt == "" {
		weight++
	}
	if o.isProven {
		weight += 1 << 20
	}
	return weight
}

// addVote adds an outcome to the rivals, or its vote to an equal one.
func (r *rescue) addVote(rivals []*outcome, o *outcome) []*outcome {
	o.witnesses, o.isProven = []*base{o.base}, o.base.isProven && o.doubt == ""
	for _, same := range rivals {
		if same.fingerprint == o.fingerprint {
			if !slices.ContainsFunc(same.witnesses, o.base.isCopyOf) {
				same.witnesses = append(same.witnesses, o.base)
			}
			same.isProven = same.isProven || o.isProven
			r.discard(o)
			return rivals
		}
	}
	return append(rivals, o)
}

// doubt records that nothing decides between two outcomes.
func (r *rescue) doubt(ctx context.Context, o, other *outcome) error {
	o.doubt = fmt.Sprintf("%s and %s lead to different states, and nothing shows which one is true", o.base.name, other.base.name)
	live := map[string]uint64{}
	for _, each := range []*outcome{o, other} {
		own := map[string]uint64{}
		err := r.eachRecord(ctx, each, func(rec *mvccdb.Record) {
			own[string(rec.Key)] = hashOf(rec.RawKey, rec.RawValue)
			if rec.Tombstone {
				delete(own, string(rec.Key))
			}
		})
		if err != nil {
			return err
		}
		for key, hash := range own {
			live[key] ^= hash
		}
	}
	for key, difference := range live {
		if difference != 0 {
			o.doubtfulKeys = append(o.doubtfulKeys, key)
		}
	}
	return nil
}

// outcomeOfFile returns the outcome of one or two trees of a file, or nil.
func (r *rescue) outcomeOfFile(ctx context.Context, bases []*base) (*outcome, error) {
	var built []*outcome
	for _, b := range bases {
		o, err := r.build(ctx, b)
		if err != nil {
			return nil, err
		}
		if o != nil {
			built = append(built, o)
		}
	}
	if len(built) == 2 && built[0].fingerprint == built[1].fingerprint {
		r.discard(built[1])
		built = built[:1]
	}
	var proven []*outcome
	for _, o := range built {
		found, err := r.refute(ctx, o)
		if err != nil {
			return nil, err
		}
		if found == nil {
			proven = append(proven, o)
			continue
		}
		if found.lacksKeys {
			o.base.refuteTree()
		}
		r.reject(o.base, found.what)
		r.discard(o)
	}
	switch len(proven) {
	case 0:
		return nil, nil
	case 1:
		return proven[0], nil
	}
	return r.decide(ctx, proven[0], proven[1])
}

// decide selects between the different outcomes of the last and the previous commit of a file. Either the first has
// a stale page, or a later commit has reused a page of the second. A reused page can only add later writes, which
// change the revisions, or continue a compaction.
func (r *rescue) decide(ctx context.Context, newer, older *outcome) (*outcome, error) {
	state := newer.base.state
	isStale := newer.report.Revision == older.report.Revision && newer.report.State.Auth() == older.report.State.Auth() &&
		state.ScheduledCompact == state.FinishedCompact
	if isStale {
		r.reject(newer.base, "the last commit is not the result of the previous one and the WAL: a page is stale")
		r.discard(newer)
		return older, nil
	}
	if older.report.LiveKeys > newer.report.LiveKeys { // a key too many does less harm than a lost one
		newer, older = older, newer
	}
	defer r.discard(older)
	return newer, r.doubt(ctx, newer, older)
}

// build copies a base and applies its steps. It returns nil if the base turns out to be unusable.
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
	o, err := r.create(ctx, b, size, write, func(a *replay.Applier) error {
		if fault, err := probe(ctx, a, b.idle); err != nil {
			return err
		} else if fault != "" {
			return errors.New(fault)
		}
		for _, s := range b.steps {
			e, err := s.Load()
			if err == nil {
				err = cmp.Or(a.Apply(e), context.Cause(ctx))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if unusable, ok := errors.AsType[*unusableError](err); ok {
		r.reject(b, unusable.Error())
		return nil, nil
	}
	return o, err
}

// unusableError means that the data has caused an error, and not this machine.
type unusableError struct{ error }

// create writes a database of about size bytes, lets feed change it, and checks it.
func (r *rescue) create(ctx context.Context, b *base, size int64, write func(io.Writer) (meta []byte, err error), feed func(*replay.Applier) error) (*outcome, error) {
	if free, lacks := freespace.Lacks(r.folder.Through(), uint64(size)); lacks {
		return nil, fmt.Errorf("%w: %s has %d MiB free, but the rescue needs %d MiB more", freespace.ErrTooLittle, filepath.Dir(r.folder.Path()), free>>20, size>>20)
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
			fmt.Fprintf(sum, "%s %q %s\n", name, e.RawKey, r.history.meaningOf(name, e.RawValue))
		}
	}
	sum.Sum(o.fingerprint[:0])
	return nil
}

// meaningOf returns the part of a record that is the same in all members, and in all versions of etcd.
func (h *history) meaningOf(bucket string, value []byte) string {
	var user authpb.User
	var role authpb.Role
	var text bytes.Buffer
	switch {
	case bucket == mvccdb.UsersBucket && proto.Unmarshal(value, &user) == nil:
		fmt.Fprintf(&text, "%q", user.GetRoles())
		if h.passwords[string(user.GetPassword())] {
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
