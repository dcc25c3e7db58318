package secrets

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"iter"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

const (
	// lookAhead is the number of bytes to read after a run of unused pages,
	// because the last record may continue there.
	lookAhead = 64 << 10
	// maxRecord is the maximum size of a record to read. It is above etcd's
	// default limit for a request.
	maxRecord = 8 << 20
	// pageHeader is the size of the header of a database page.
	pageHeader = 16
)

// secretMarks returns the first bytes of a Secret in clear text, in protobuf and
// in JSON.
func secretMarks() []string {
	return []string{"k8s\x00\n\x0c\n\x02v1\x12\x06Secret", `{"kind":"Secret","apiVersion":"v1"`}
}

// scanFree searches the unused pages, up to the end of the file. It recognizes a
// record by its bytes wherever it is, so it also finds records in partly
// overwritten pages. Its findings are a lower bound.
func (s *databaseScan) scanFree(ctx context.Context) error {
	f := &freeScan{databaseScan: s, seen: mvccdb.NewKeys(), unknown: make(map[mvccdb.KeyID]version)}
	runs := make(chan fileRange)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer close(runs)
		return send(ctx, f.ranges(), runs)
	})
	for range runtime.GOMAXPROCS(0) {
		g.Go(func() error {
			w := freeWorker{freeScan: f}
			for run := range runs {
				if err := w.searchRun(ctx, run); err != nil {
					return fmt.Errorf("scan unused pages: %w", err)
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	f.countUnknown()
	reason := "a lower bound, because etcd overwrites unused pages piece by piece"
	if f.damaged {
		reason = "some unused pages could not be read"
	}
	s.tally.addPlace(Free, !f.damaged, f.bytes, reason)
	return nil
}

func send(ctx context.Context, runs iter.Seq[fileRange], to chan<- fileRange) error {
	for run := range runs {
		select {
		case to <- run:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// fileRange is a range of bytes in the file. A record that begins in it may
// continue up to ahead.
type fileRange struct{ from, to, ahead int64 }

// ranges yields the unused pages, and the bytes after the last complete page.
func (f *freeScan) ranges() iter.Seq[fileRange] {
	size := int64(f.db.PageSize())
	pages := f.db.Size() / size
	return func(yield func(fileRange) bool) {
		for run := range f.db.Unreachable(&f.reached) {
			end := run.First + run.Count
			for more := uint64(lookAhead) / uint64(size); more > 0 && int64(end) < pages && !f.reached.Has(end); more-- {
				end++
			}
			r := fileRange{int64(run.First) * size, int64(run.First+run.Count) * size, int64(end) * size}
			if int64(end) == pages {
				r.ahead = f.db.FileSize()
			}
			if !yield(r) {
				return
			}
		}
		if end := f.db.FileSize(); end > pages*size {
			yield(fileRange{pages * size, end, end})
		}
	}
}

// freeScan is the search of unused pages. The mutex of databaseScan guards the
// tally and the fields below.
type freeScan struct {
	*databaseScan
	seen    *mvccdb.Keys // versions already counted, because many pages contain copies
	unknown map[mvccdb.KeyID]version
	bytes   int64
	damaged bool
}

// freeWorker searches runs of unused pages.
type freeWorker struct {
	*freeScan
	buf []byte
}

// searchRun searches one run of unused pages.
func (w *freeWorker) searchRun(ctx context.Context, run fileRange) error {
	start := max(run.from-lookBack, 0)
	data, err := w.db.ReadBytes(start, run.ahead, w.buf)
	w.mu.Lock()
	w.bytes += run.to - run.from
	if err != nil {
		w.report.addDamage(err.Error())
		w.damaged = true
	}
	w.mu.Unlock()
	if err != nil {
		return ctx.Err()
	}
	w.buf = data
	from, limit := int(run.from-start), min(int(run.to-start), len(data))
	judged := make(map[int]bool) // by the offset of the value
	for _, dir := range w.scope.dirs {
		for at := range occurrences(data, dir, from, limit) {
			if rec, ok := recordAt(data, at); ok {
				judged[rec.value.from] = true
				w.addRecord(ctx, start, data, rec)
			}
		}
	}
	for _, mark := range secretMarks() {
		for at := range occurrences(data, []byte(mark), from, limit) {
			if what, v := w.judgeOrphan(data[at:], mark, ""); !judged[at] && what != nil {
				w.count(what, v)
			}
		}
	}
	return ctx.Err()
}

// addRecord judges and counts a record in data, which begins at byte start of the
// file.
func (w *freeWorker) addRecord(ctx context.Context, start int64, data []byte, rec foundRecord) {
	etcdKey := rec.key.of(data)
	k, ok := w.scope.match(etcdKey)
	if !ok {
		return
	}
	value := rec.value.of(data)
	complete := rec.value.to <= len(data)
	if !complete && rec.value.to-rec.value.from <= maxRecord {
		// The rest of the value is after data. It needs its own buffer, because the
		// caller still searches data.
		if longer, err := w.db.ReadBytes(start+int64(rec.value.from), start+int64(rec.value.to), nil); err == nil {
			value, complete = longer, len(longer) == rec.value.to-rec.value.from
		}
	}
	if n := w.untilReused(start+int64(rec.value.from), value); n < len(value) {
		value, complete = value[:n], false
	}
	v, ok := w.judge.value(ctx, k, stored{etcdKey: etcdKey, value: value, complete: complete, create: rec.create, mod: rec.mod})
	if ok && (rec.intact || v.class.State != Unknown) {
		w.count(binary.BigEndian.AppendUint64(slices.Clip(etcdKey), uint64(rec.mod)), v)
	}
}

// untilReused returns the length of b, read at offset at of the file, up to the
// next page that has been reused since. Such a page begins with its own number.
func (w *freeWorker) untilReused(at int64, b []byte) int {
	size := int64(w.db.PageSize())
	for page := (at + size - 1) / size; (page+1)*size > 0; page++ {
		from := page*size - at
		if from+pageHeader > int64(len(b)) {
			break
		}
		if binary.NativeEndian.Uint64(b[from:]) == uint64(page) {
			return int(from)
		}
	}
	return len(b)
}

// judgeOrphan judges a Secret in clear text whose key was overwritten. Its
// metadata may still contain its name. The first result identifies the version.
func (s *databaseScan) judgeOrphan(value []byte, mark, file string) ([]byte, version) {
	if len(s.scope.prefixes) == 0 {
		return nil, version{}
	}
	format := kube.JSON
	if mark[0] == 'k' {
		format = kube.Protobuf
	}
	namespace, name := kube.ProtobufName(value)
	etcdKey := []byte(s.scope.prefixes[len(s.scope.prefixes)-1] + "/secrets/")
	what := value[:min(len(value), 2*len(mark)+lookBack)]
	if name != "" {
		etcdKey = append(etcdKey, namespace+"/"+name...)
		what = etcdKey
	}
	gr := secretsResource()
	c := class{Resource: gr.String(), State: s.judge.state(gr, kube.Storage{Format: format})}
	return what, s.judge.version(c, etcdKey, stamp{file: file})
}

// count counts a version, which identity identifies, once for each class of its
// copies. A copy in an unknown format counts only if no other copy has a known
// one, because etcd overwrites pages piece by piece.
func (w *freeWorker) count(identity []byte, v version) {
	id := w.seen.ID(identity)
	ofClass := w.seen.ID(binary.BigEndian.AppendUint32(slices.Clip(identity), v.class.number))
	w.mu.Lock()
	defer w.mu.Unlock()
	if v.class.State == Unknown {
		w.unknown[id] = v
		return
	}
	w.seen.Set(id, 0)
	if _, seen := w.seen.Set(ofClass, 0); !seen {
		w.tally.add(Free, v)
	}
}

// countUnknown counts the versions that have only copies in an unknown format.
func (f *freeScan) countUnknown() {
	for id, v := range f.unknown {
		if _, seen := f.seen.Get(id); !seen {
			f.tally.add(Free, v)
		}
	}
}

// span is a range of bytes.
type span struct{ from, to int }

// of returns the bytes of the range, as far as data has them.
func (s span) of(data []byte) []byte {
	to := min(s.to, len(data))
	return data[min(s.from, to):to:to]
}

// occurrences yields the offsets in data[from:limit] at which what begins.
func occurrences(data, what []byte, from, limit int) iter.Seq[int] {
	return func(yield func(int) bool) {
		end := min(limit+len(what)-1, len(data))
		for at := from; at < end; at++ {
			i := bytes.Index(data[at:end], what)
			if i < 0 {
				return
			}
			at += i
			if !yield(at) {
				return
			}
		}
	}
}

// foundRecord is a record of the key bucket, or a write in a log, that was found
// by its bytes. Its value may continue after the end of the data.
type foundRecord struct {
	key, value  span
	create, mod int64
	intact      bool // all fields have valid values; if not, some may be overwritten
}

// recordAt parses the record whose etcd key begins at offset at. The tag and the
// length of the key precede it; the other fields follow in order.
func recordAt(data []byte, at int) (foundRecord, bool) {
	n := keyLength(data[:at])
	if n == 0 || at+n > len(data) {
		return foundRecord{}, false
	}
	r := foundRecord{key: span{at, at + n}}
	rest := data[at+n:]
	var numbers [5]int64 // by field number: 2 create revision, 3 mod revision, 4 version
	for {
		num, typ, tag := protowire.ConsumeTag(rest)
		if tag < 0 || num < 2 || num > 5 {
			return foundRecord{}, false
		}
		rest = rest[tag:]
		v, size := protowire.ConsumeVarint(rest)
		if size < 0 {
			return foundRecord{}, false
		}
		rest = rest[size:]
		if num == 5 {
			from := len(data) - len(rest)
			r.value = span{from, from + int(min(v, maxRecord+1))}
			r.create, r.mod = numbers[2], numbers[3]
			r.intact = r.create > 0 && r.mod >= r.create && numbers[4] > 0
			return r, typ == protowire.BytesType && v > 0
		}
		if typ != protowire.VarintType {
			return foundRecord{}, false
		}
		numbers[num] = int64(v)
	}
}

// keyLength returns the length of a key from the tag and the length at the end of
// before, or 0 if there are none.
func keyLength(before []byte) int {
	const tag = 1<<3 | byte(protowire.BytesType)
	for size := 1; size <= 2; size++ {
		i := len(before) - size
		if i < 1 || before[i-1] != tag {
			continue
		}
		if n, m := protowire.ConsumeVarint(before[i:]); m == size {
			return int(n)
		}
	}
	return 0
}
