package watch

import (
	"cmp"
	"context"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"os"
	"sync"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/output"
)

const (
	// queueMemory is the memory limit for responses. Further responses are written to a file.
	queueMemory = 8 << 20
	// eventOverhead is roughly the memory that a decoded change needs in addition to its key and value.
	eventOverhead = 512
	lengthBytes   = 4
)

// queue contains the responses of a watch that were not read yet: the oldest ones in memory, the others in a temporary file.
type queue struct {
	open  func() (*queueFile, error)
	dir   string
	ready chan struct{} // has a value if pop has something to return

	mu     sync.Mutex
	memory []*etcdserverpb.WatchResponse
	bytes  int        // of memory
	file   *queueFile // nil if all responses are in memory
	err    error      // why the queue has ended
}

func newQueue(ctx context.Context, dir string, maxFile int64) *queue {
	dir = cmp.Or(dir, os.TempDir())
	return &queue{open: func() (*queueFile, error) { return newQueueFile(ctx, dir, maxFile) }, dir: dir, ready: make(chan struct{}, 1)}
}

func memoryOf(r *etcdserverpb.WatchResponse) (size int) {
	for _, e := range r.GetEvents() {
		size += eventOverhead + len(e.GetKv().GetKey()) + len(e.GetKv().GetValue())
	}
	return size
}

// push adds a response. It never waits for the reader, and returns an error if there is no room.
func (q *queue) push(r *etcdserverpb.WatchResponse) (err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	defer q.signal()
	if q.file == nil && q.bytes < queueMemory {
		q.memory, q.bytes = append(q.memory, r), q.bytes+memoryOf(r)
		return nil
	}
	if q.file == nil {
		q.file, err = q.open()
		if err != nil {
			return err
		}
	}
	return q.file.push(r)
}

// signal updates q.ready, and deletes a file that was read completely. The caller holds q.mu.
func (q *queue) signal() {
	if q.file != nil && q.file.read == q.file.written {
		q.closeFile()
	}
	if len(q.ready) == 0 && (len(q.memory) > 0 || q.file != nil || q.err != nil) {
		q.ready <- struct{}{}
	}
}

// pop returns the oldest response, or nil. After the last one, it returns the error that was passed to end.
func (q *queue) pop() (*etcdserverpb.WatchResponse, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	defer q.signal()
	if len(q.memory) > 0 {
		r := q.memory[0]
		q.memory[0] = nil
		q.memory, q.bytes = q.memory[1:], q.bytes-memoryOf(r)
		return r, nil
	}
	if q.file == nil {
		return nil, q.err
	}
	r, err := q.file.pop()
	if err != nil {
		return nil, fmt.Errorf("read the changes that wait in %s: %w", q.dir, err)
	}
	return r, nil
}

// end records why the queue has ended.
func (q *queue) end(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.err = err
	q.signal()
}

// cause returns the error that was passed to end, or nil.
func (q *queue) cause() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.err
}

// clear drops all responses.
func (q *queue) clear() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.memory, q.bytes = nil, 0
	q.closeFile()
}

func (q *queue) closeFile() {
	if q.file != nil {
		_ = q.file.Close() // also deletes it
	}
	q.file = nil
}

// queueFile is a temporary file with responses. They contain Secrets, so they are encrypted with a key that is only in memory.
type queueFile struct {
	*scratch.File
	cipher               cipher.AEAD
	dir                  string
	read, written, limit int64
}

// newQueueFile creates a file that takes at most limit bytes, and at most a quarter of the free space: the disk may be that
// of the spool, or of etcd.
func newQueueFile(ctx context.Context, dir string, limit int64) (*queueFile, error) {
	f := &queueFile{dir: dir, limit: limit}
	if free, err := freespace.Of(dir, freespace.Ordinary); err == nil {
		f.limit = min(limit, free/4)
	}
	var err error
	f.cipher, err = newCipher([]byte(rand.Text()))
	if err != nil {
		return nil, err
	}
	f.File, err = scratch.NewFile(ctx, dir, "etcdkit-changes-")
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (f *queueFile) push(r *etcdserverpb.WatchResponse) error {
	raw, err := proto.Marshal(r)
	if err != nil {
		return err
	}
	frame := f.cipher.Seal(binary.BigEndian.AppendUint32(nil, uint32(len(raw)+f.cipher.Overhead())), nil, raw, nil)
	if f.written+int64(len(frame)) > f.limit {
		return fmt.Errorf("they need more than %s in %s", output.Bytes(f.limit), f.dir)
	}
	if _, err := f.WriteAt(frame, f.written); err != nil {
		return err
	}
	f.written += int64(len(frame))
	return nil
}

func (f *queueFile) pop() (*etcdserverpb.WatchResponse, error) {
	var length [lengthBytes]byte
	if _, err := f.ReadAt(length[:], f.read); err != nil {
		return nil, err
	}
	sealed := make([]byte, min(int64(binary.BigEndian.Uint32(length[:])), f.written-f.read))
	if _, err := f.ReadAt(sealed, f.read+lengthBytes); err != nil {
		return nil, err
	}
	raw, err := f.cipher.Open(sealed[:0], nil, sealed, nil)
	if err != nil {
		return nil, err
	}
	f.read += lengthBytes + int64(len(sealed))
	r := &etcdserverpb.WatchResponse{}
	return r, proto.Unmarshal(raw, r)
}
