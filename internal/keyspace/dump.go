package keyspace

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// MaxDump is the maximum size of a dump in bytes. It is held in memory.
const MaxDump = 4 << 30

// ErrDump means that a file is not the output of "get -w json", or has no use as a source.
var ErrDump = errors.New("invalid dump")

// Dump is the keyspace in the output of "get -w json".
type Dump struct {
	More    bool // the output was limited, so keys are missing
	records []Record
}

// dumped is a key in a dump.
type dumped struct {
	Key            []byte `json:"key"`
	CreateRevision int64  `json:"create_revision"`
	ModRevision    int64  `json:"mod_revision"`
	Version        int64  `json:"version"`
	Value          []byte `json:"value,omitempty"`
	Lease          int64  `json:"lease,omitempty"`
	LeaseHex       string `json:"lease_hex,omitempty"`
}

// exactLease returns the ID of the lease. jq before 1.7 rounds the number, but keeps the hexadecimal form.
func (kv dumped) exactLease() int64 {
	if id, err := strconv.ParseInt(kv.LeaseHex, 16, 64); err == nil && float64(id) == float64(kv.Lease) {
		return id
	}
	return kv.Lease
}

// asUTF8 removes a byte order mark, and converts the UTF-16 that PowerShell writes.
func asUTF8(r io.Reader) io.Reader { return transform.NewReader(r, unicode.BOMOverride(transform.Nop)) }

// IsDump reports whether a file begins like a dump.
func IsDump(file io.ReaderAt) bool {
	head, _ := io.ReadAll(asUTF8(io.NewSectionReader(file, 0, 512))) // a cut character does not matter
	return bytes.HasPrefix(bytes.TrimSpace(head), []byte("{"))
}

// dumpDecoder reads a dump, and at most limit further bytes for each pair or other field.
type dumpDecoder struct {
	*json.Decoder
	input *io.LimitedReader
	limit int64
}

// More begins the next pair or field, and reports whether there is one.
func (d *dumpDecoder) More() bool {
	d.input.N = d.limit
	return d.Decoder.More()
}

// ReadDump reads the output of one or several commands. It refuses a pair whose text is much longer than
// maxPair bytes, before that takes memory. Its errors contain no value.
func ReadDump(r io.Reader, maxPair int64) (*Dump, error) {
	d, input := &Dump{}, &io.LimitedReader{R: asUTF8(r), N: maxPair}
	for in := (&dumpDecoder{json.NewDecoder(input), input, maxPair}); ; {
		err := d.readResponse(in)
		if err != nil && input.N == 0 {
			return nil, hint.With(fmt.Errorf("%w: it has a value of more than %s after %s", ErrDump, output.Bytes(maxPair), output.Count(len(d.records), "key")),
				"if the cluster accepts such a value, raise --max-request-bytes")
		}
		if err == io.EOF { //nolint:errorlint // only the bare EOF is an end
			break
		}
		if err != nil {
			return nil, hint.With(fmt.Errorf("%w: it is cut short or malformed after %s, near byte %d", ErrDump, output.Count(len(d.records), "key"), in.InputOffset()),
				"want the unchanged output of:%s", hint.Command("etcdkit", "get", "--prefix", "PREFIX", "-o", "json"))
		}
	}
	if len(d.records) == 0 {
		return nil, fmt.Errorf("%w: it has no keys", ErrDump)
	}
	if !slices.ContainsFunc(d.records, func(r Record) bool { return len(r.Value) > 0 }) {
		return nil, hint.With(fmt.Errorf("%w: none of its keys has a value", ErrDump), "write the dump again, without --keys-only")
	}
	slices.Reverse(d.records) // the last state of a key counts
	slices.SortStableFunc(d.records, func(a, b Record) int { return bytes.Compare(a.Key, b.Key) })
	d.records = slices.CompactFunc(d.records, func(a, b Record) bool { return bytes.Equal(a.Key, b.Key) })
	return d, nil
}

// readResponse reads one JSON object. It returns io.EOF only before its beginning.
func (d *Dump) readResponse(in *dumpDecoder) error {
	first, err := in.Token()
	if err != nil {
		return err
	}
	if first != json.Delim('{') {
		return ErrDump
	}
	for err == nil && in.More() {
		err = d.readField(in)
	}
	if err == nil {
		_, err = in.Token()
	}
	if err != nil {
		return ErrDump
	}
	return nil
}

func (d *Dump) readField(in *dumpDecoder) error {
	name, err := in.Token()
	switch {
	case err != nil:
		return err
	case name == "more":
		var more bool
		err := in.Decode(&more)
		d.More = d.More || more
		return err
	case name != "kvs":
		return in.Decode(new(json.RawMessage))
	}
	if open, err := in.Token(); err != nil || open != json.Delim('[') {
		return ErrDump
	}
	for in.More() {
		var kv dumped
		if err := in.Decode(&kv); err != nil || len(kv.Key) == 0 {
			return ErrDump
		}
		d.records = append(d.records, Record{
			Key: kv.Key, Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.exactLease(),
		})
	}
	_, err = in.Token()
	return err
}

// Each implements Source. A dump has one state, so it ignores the revision of r, and returns 0.
func (d *Dump) Each(ctx context.Context, r Range, fn func(*Record) error) (revision int64, err error) {
	for i := range d.records {
		if err := context.Cause(ctx); err != nil {
			return 0, err
		}
		if r.Contains(d.records[i].Key) {
			if err := fn(&d.records[i]); err != nil {
				return 0, err
			}
		}
	}
	return 0, nil
}

// History implements Source.
func (d *Dump) History(context.Context, Range, func(*Record) error) (compacted int64, err error) {
	return 0, fmt.Errorf("a dump has no history: %w", errors.ErrUnsupported)
}

// Kubernetes implements Source.
func (d *Dump) Kubernetes(context.Context) (prefixes []string, incomplete string, err error) {
	var finder kube.Finder
	for _, r := range d.records {
		finder.Add(r.Key, r.Value)
	}
	return finder.Prefixes(), finder.Incomplete(), nil
}

// DumpWriter writes keys as "get -w json" does.
type DumpWriter struct {
	out   *bufio.Writer
	count int
}

// NewDumpWriter begins a dump. It is complete after Close, which does not close w.
func NewDumpWriter(w io.Writer) *DumpWriter {
	d := &DumpWriter{out: bufio.NewWriter(w)}
	_, _ = d.out.WriteString(`{"kvs":[`) // Close returns an error
	return d
}

// Add writes a key.
func (d *DumpWriter) Add(r *Record) error {
	raw, err := json.Marshal(dumped{Key: r.Key, CreateRevision: r.CreateRevision, ModRevision: r.ModRevision, Version: r.Version, Value: r.Value, Lease: r.Lease})
	if err != nil {
		return err
	}
	if d.count > 0 {
		raw = append([]byte(","), raw...)
	}
	d.count++
	_, err = d.out.Write(raw)
	return err
}

// Close ends the dump.
func (d *DumpWriter) Close() error {
	fmt.Fprintf(d.out, "],\"count\":%d}\n", d.count)
	return d.out.Flush()
}
