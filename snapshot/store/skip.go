package store

import (
	"bufio"
	"io"
	"net/http"
	"os"
)

// jumper is the body of an object that can omit bytes without reading them.
type jumper interface {
	// jump omits n bytes, which exist. If it returns false, it has omitted nothing.
	jump(n int64) bool
}

// minJump is the number of bytes from which another request is faster than reading on.
const minJump = 1 << 20

// maxFailedJumps limits the attempts at a store without ranges, because each can take as long as all retries.
const maxFailedJumps = 2

// Skip omits the next n bytes of a body that [Store.Get] has returned. It reads them only if the store cannot
// begin elsewhere. The error is io.EOF if the object is shorter.
func Skip(body io.Reader, n int64) error {
	if e, ok := body.(*exact); ok && minJump <= n && n < e.left {
		if j, ok := e.ReadCloser.(jumper); ok && j.jump(n) {
			e.left -= n
			return nil
		}
	}
	_, err := io.CopyN(io.Discard, body, n)
	return err
}

func (d *download) jump(n int64) bool {
	ahead := *d
	ahead.body, ahead.off = http.NoBody, d.off+n
	if d.failedJumps.Load() >= maxFailedJumps || ahead.resume() != nil {
		d.failedJumps.Add(1)
		return false
	}
	d.failedJumps.Store(0)
	_ = d.body.Close() // it was only read
	*d = ahead
	return true
}

// bufferedFile is the body of an object in a folder.
type bufferedFile struct {
	*bufio.Reader
	file *os.File
}

func (f bufferedFile) jump(n int64) bool {
	if _, err := f.file.Seek(n-int64(f.Buffered()), io.SeekCurrent); err != nil {
		return false
	}
	f.Reset(f.file)
	return true
}

func (f bufferedFile) Close() error { return f.file.Close() }
