package codec_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/etcdkit/etcdkit/snapshot/codec"
)

// letters returns data that can be compressed, and is larger than all buffers.
func letters() []byte {
	data := make([]byte, 5<<20+17)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	for i := range data {
		data[i] = 'a' + data[i]%16
	}
	return data
}

func TestReadAheadReturnsAllBytesBeforeTheError(t *testing.T) {
	t.Parallel()
	data := letters()
	for end, want := range map[error]error{io.EOF: nil, io.ErrUnexpectedEOF: io.ErrUnexpectedEOF} {
		r := codec.ReadAhead(iotest.DataErrReader(io.MultiReader(bytes.NewReader(data), iotest.ErrReader(end))))
		got, err := io.ReadAll(r)
		if !errors.Is(err, want) || !bytes.Equal(got, data) {
			t.Errorf("got %d bytes and %v, want the %d of the source and %v", len(got), err, len(data), want)
		}
		r.Close()
	}
}

func TestClosingReadAheadWaitsForAPendingRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		src, w := io.Pipe()
		r, closed := codec.ReadAhead(io.MultiReader(src, zeros{})), make(chan error, 1)
		go func() { closed <- r.Close() }()
		synctest.Wait()
		if len(closed) > 0 {
			t.Error("Close returned while the source was being read")
		}
		w.Close()
		if err := <-closed; err != nil {
			t.Error(err)
		}
	})
}
