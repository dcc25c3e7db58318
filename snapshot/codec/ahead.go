package codec

import "io"

// A piece stays in the processor's cache, and has the size at which a file is written fastest.
const (
	aheadPiece  = 64 << 10 // bytes
	aheadPieces = 32
)

// ahead is the result of ReadAhead.
type ahead struct {
	free, full  chan []byte
	err         error  // that of the source; set before full is closed
	piece, rest []byte // the piece that is being read, and its unread end
}

// ReadAhead returns the bytes and the error of src, which it reads in another goroutine. A codec and
// a hash then work at the same time. The caller must close the result once, before it uses src again.
func ReadAhead(src io.Reader) io.ReadCloser {
	a := &ahead{free: make(chan []byte, aheadPieces), full: make(chan []byte, aheadPieces)}
	for range aheadPieces {
		a.free <- make([]byte, aheadPiece)
	}
	go a.fill(src)
	return a
}

func (a *ahead) fill(src io.Reader) {
	defer close(a.full)
	for piece := range a.free {
		n, err := src.Read(piece)
		a.full <- piece[:n]
		if err != nil {
			a.err = err
			return
		}
	}
}

func (a *ahead) Read(p []byte) (int, error) {
	if len(a.rest) == 0 {
		piece, open := <-a.full
		if !open {
			return 0, a.err
		}
		a.piece, a.rest = piece, piece
	}
	n := copy(p, a.rest)
	a.rest = a.rest[n:]
	if len(a.rest) == 0 {
		a.free <- a.piece[:aheadPiece]
	}
	return n, nil
}

// Close waits until the source is no longer read.
func (a *ahead) Close() error {
	close(a.free)
	for open := true; open; {
		_, open = <-a.full
	}
	return nil
}
