package cli

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
)

// MaxSecretFile bounds files that hold a password, a key or a certificate, in
// bytes.
const MaxSecretFile = 1 << 20

// ReadFile reads a small file that the user named, which may be a pipe. A signal
// interrupts a blocked read. A file of more than limit bytes is an error.
func (e *Env) ReadFile(path string, limit int64) ([]byte, error) {
	return Interruptible(e, func() ([]byte, error) {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		return regular.ReadAtMost(f, limit)
	})
}

// ErrInputTooLarge means that standard input has more bytes than a command accepts.
var ErrInputTooLarge = errors.New("standard input is too large")

// LimitInput returns a reader of standard input that fails with ErrInputTooLarge after limit bytes.
func LimitInput(in io.Reader, limit int64) io.Reader { return &limitedInput{in: in, limit: limit} }

type limitedInput struct {
	in          io.Reader
	read, limit int64
}

func (l *limitedInput) Read(p []byte) (int, error) {
	n, err := l.in.Read(p)
	l.read += int64(n)
	if l.read > l.limit {
		return 0, Usage(text.Fault(fmt.Errorf("%w: the limit is %d bytes", ErrInputTooLarge, l.limit)))
	}
	return n, err
}
