// Package codec compresses and encrypts what is stored in a repository: with zstd and
// age, so other programs can read it.
package codec

import (
	"bufio"
	"bytes"
	"crypto/fips140"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/klauspost/compress/zstd"

	"github.com/etcdkit/etcdkit/internal/hint"
)

var (
	// ErrNoIdentity means that data is encrypted and that no given identity decrypts it.
	ErrNoIdentity = errors.New("no matching secret key")
	// ErrDamaged means that compressed or encrypted data is damaged or truncated.
	ErrDamaged = errors.New("the compressed or encrypted data is damaged")
	// ErrWindowSize means that compressed data needs more memory than the decoder may use, or has a damaged header.
	ErrWindowSize = zstd.ErrWindowSizeExceeded
)

const (
	zstdWindow  = 2 << 20 // limits memory on both sides; four times as much saves less than a tenth of the size
	zstdDefault = 1       // level 3 takes a third more CPU time, and makes a database only 3 % smaller
	zstdMax     = 22
	bufferSize  = 256 << 10
)

// Codec says how data is compressed and encrypted before it is stored.
type Codec struct {
	Compression string // "", "zstd" or "zstd:LEVEL"
	Recipients  []age.Recipient
}

// ParseCompression checks a compression and returns its level, 0 for none.
func ParseCompression(s string) (level int, err error) {
	switch name, arg, has := strings.Cut(s, ":"); {
	case s == "", s == "none":
		return 0, nil
	case name == "zstd" && !has:
		return zstdDefault, nil
	case name == "zstd":
		level, err = strconv.Atoi(arg)
		if err == nil && level >= 1 && level <= zstdMax {
			return level, nil
		}
	}
	return 0, fmt.Errorf("invalid compression %q: want none, zstd or zstd:1 to zstd:%d", s, zstdMax)
}

// File name extensions of compressed and of encrypted data.
const (
	ZstdSuffix = ".zst"
	AgeSuffix  = ".age"
)

// Ending returns the file name extensions that the encoding adds.
func (c Codec) Ending() (ending string) {
	if c.Compressed() {
		ending += ZstdSuffix
	}
	if len(c.Recipients) > 0 {
		ending += AgeSuffix
	}
	return ending
}

// Compressed reports whether the data is compressed.
func (c Codec) Compressed() bool { level, _ := ParseCompression(c.Compression); return level > 0 }

// Plain reports whether the data is stored as it is.
func (c Codec) Plain() bool { return !c.Compressed() && len(c.Recipients) == 0 }

// RecipientNames returns the recipients as text. Recipients without a text form are
// called "age".
func (c Codec) RecipientNames() []string {
	var names []string
	for _, r := range c.Recipients {
		if s, ok := r.(fmt.Stringer); ok {
			names = append(names, s.String())
		} else {
			names = append(names, "age")
		}
	}
	return names
}

// Encode returns src compressed and encrypted. The result ends with io.EOF only if src
// does. The caller must close it, which also ends a pending read of src.
func (c Codec) Encode(src io.Reader) (io.ReadCloser, error) {
	if _, err := ParseCompression(c.Compression); err != nil {
		return nil, err
	}
	if c.Plain() {
		return io.NopCloser(src), nil
	}
	pr, pw := io.Pipe()
	e := &encoding{PipeReader: pr, done: make(chan struct{})}
	go func() {
		defer close(e.done)
		pw.CloseWithError(c.copy(pw, src))
	}()
	return e, nil
}

// encoding is the reading end of an encoder's pipe.
type encoding struct {
	*io.PipeReader
	done chan struct{}
}

// Close waits until the encoder has stopped reading its source.
func (e *encoding) Close() error {
	err := e.PipeReader.Close()
	<-e.done
	return err
}

// copy encodes src into w. It returns nil only if src ended with io.EOF.
func (c Codec) copy(w io.Writer, src io.Reader) error {
	out, err := c.NewWriter(w)
	if err != nil {
		return err
	}
	ahead := ReadAhead(src) // src hashes while this goroutine compresses
	defer ahead.Close()
	if err := Copy(out, ahead); err != nil {
		return err
	}
	return out.Close()
}

// NewWriter returns a writer that compresses and encrypts into w. The data in w is
// complete after Close, which does not close w.
func (c Codec) NewWriter(w io.Writer) (io.WriteCloser, error) {
	level, err := ParseCompression(c.Compression)
	if err != nil {
		return nil, err
	}
	buffered := bufio.NewWriterSize(w, bufferSize)
	e := &encoder{Writer: buffered, finish: []func() error{buffered.Flush}}
	if len(c.Recipients) > 0 {
		encrypted, err := age.Encrypt(e.Writer, c.Recipients...)
		if err != nil {
			return nil, fmt.Errorf("encrypt: %w", err)
		}
		e.add(encrypted)
	}
	if level > 0 {
		// WithLowerEncoderMem would move the whole window after each block, which takes a quarter of the time.
		// A second goroutine for the blocks would cost a fifth more CPU time.
		// By itself, level 1 stores a block without repetitions as it is, although base64 can shrink by a quarter.
		// The window comes before the level, which would otherwise halve the blocks of level 1, and cost a tenth more time.
		compressed, err := zstd.NewWriter(e.Writer, zstd.WithWindowSize(zstdWindow), zstd.WithEncoderLevel(zstd.EncoderLevelFromZstd(level)),
			zstd.WithEncoderConcurrency(1), zstd.WithAllLitEntropyCompression(true))
		if err != nil {
			return nil, fmt.Errorf("compress: %w", err)
		}
		e.add(compressed)
	}
	return e, nil
}

// encoder is a chain of writers.
type encoder struct {
	io.Writer                // the first of the chain
	finish    []func() error // ends the writers, in reverse order
}

func (e *encoder) add(w io.WriteCloser) { e.Writer, e.finish = w, append(e.finish, w.Close) }

// Close writes what the chain still holds.
func (e *encoder) Close() error {
	for _, v := range slices.Backward(e.finish) {
		if err := v(); err != nil {
			return err
		}
	}
	return nil
}

// Copy is io.Copy without WriterTo and ReaderFrom, which would hide whether reading or
// writing failed.
func Copy(w io.Writer, src io.Reader) error {
	buf := make([]byte, bufferSize)
	for {
		n, err := src.Read(buf)
		if _, werr := w.Write(buf[:n]); werr != nil {
			return werr
		}
		if err == io.EOF { // a wrapped EOF is an error
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// Decode reverses Encode. It detects compression and encryption from the first bytes, and
// reports whether it found either. Its errors, and those of plain, wrap [ErrDamaged] if the
// data is damaged, but not if src cannot be read.
func Decode(src io.Reader, identities []age.Identity) (plain io.ReadCloser, encoded bool, err error) {
	stored := &source{Reader: src}
	buffered := bufio.NewReaderSize(stored, bufferSize)
	if head, _ := buffered.Peek(markSize); isEncrypted(head) {
		decrypted, err := decrypt(buffered, head, identities)
		if err != nil {
			return nil, true, stored.judge(err)
		}
		buffered, encoded = bufio.NewReaderSize(decrypted, bufferSize), true
	}
	plain, encrypted := io.NopCloser(buffered), encoded
	if head, _ := buffered.Peek(len(zstdMagic)); string(head) == zstdMagic {
		plain, err = decompress(buffered)
		if err != nil {
			return nil, true, err
		}
		encoded = true
	}
	if encoded {
		plain = &decoding{ReadCloser: plain, stored: stored, encrypted: encrypted}
	}
	return plain, encoded, nil
}

// Decoder is Decode or Unpack.
type Decoder func(src io.Reader, identities []age.Identity) (plain io.ReadCloser, encoded bool, err error)

func decompress(src io.Reader) (io.ReadCloser, error) {
	d, err := zstd.NewReader(src, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(decoderWindow))
	if err != nil {
		return nil, fmt.Errorf("decompress: %w", err)
	}
	return d.IOReadCloser(), nil
}

func isEncrypted(head []byte) bool {
	return bytes.HasPrefix(head, []byte(armor.Header)) || bytes.HasPrefix(head, []byte(ageMagic))
}

// decrypt returns a reader of the clear text. head is the beginning of src.
func decrypt(src io.Reader, head []byte, identities []age.Identity) (io.Reader, error) {
	if len(identities) == 0 {
		return nil, hint.With(fmt.Errorf("the data is encrypted, and there is %w", ErrNoIdentity), "pass --identity FILE")
	}
	if fips140.Enforced() { // the error of age would look like damage
		return nil, hint.With(fmt.Errorf("strict FIPS mode forbids the ciphers of age, so there is %w", ErrNoIdentity), "run the command without GODEBUG=fips140=only")
	}
	if bytes.HasPrefix(head, []byte(armor.Header)) {
		src = armor.NewReader(&shortLines{src: src})
	}
	decrypted, err := age.Decrypt(src, identities...)
	if _, wrong := errors.AsType[*age.NoIdentityMatchError](err); wrong {
		return nil, hint.With(fmt.Errorf("the data is encrypted for another key: %w", ErrNoIdentity), "pass the secret key for which it is encrypted with --identity FILE")
	}
	if err != nil {
		return nil, fmt.Errorf("decrypt: %w", err)
	}
	return decrypted, nil
}

// source is a reader that keeps its first error, which is not damage of the data.
type source struct {
	io.Reader
	err error
}

func (s *source) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	if err != nil && err != io.EOF && s.err == nil { // only the bare EOF is an end
		s.err = err
	}
	return n, err
}

// judge adds ErrDamaged to an error of a decoder, unless the data could not be read or needs
// more memory than the decoder may use.
func (s *source) judge(err error) error {
	if s.err != nil || errors.Is(err, ErrNoIdentity) || errors.Is(err, ErrWindowSize) || errors.Is(err, ErrFormat) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

// decoding is the decoded data of a source.
type decoding struct {
	io.ReadCloser
	stored    *source
	encrypted bool
}

// WasEncrypted reports whether a result of Decode or Unpack is decrypted data.
func WasEncrypted(plain io.Reader) bool {
	d, ok := plain.(*decoding)
	return ok && d.encrypted
}

func (d *decoding) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	if err == nil || err == io.EOF { // only the bare EOF is an end
		return n, err
	}
	return n, d.stored.judge(err)
}

// shortLines is a reader that fails if a line is longer than maxLine bytes. The reader of
// armoured data keeps a complete line in memory, and a hostile file can be one line.
type shortLines struct {
	src  io.Reader
	size int // of the current line
}

func (l *shortLines) Read(p []byte) (int, error) {
	n, err := l.src.Read(p)
	for _, b := range p[:n] {
		l.size++
		if b == '\n' {
			l.size = 0
		}
		if l.size > maxLine {
			return 0, fmt.Errorf("a line has more than %d bytes", maxLine)
		}
	}
	return n, err
}

// IsEncrypted reports whether a file begins like one that age has encrypted.
func IsEncrypted(file io.ReaderAt) bool {
	head := make([]byte, markSize)
	n, _ := file.ReadAt(head, 0)
	return isEncrypted(head[:n])
}

// IsEncoded reports whether a file is compressed or encrypted in a format that Unpack can
// read. It checks the first bytes, not the name.
func IsEncoded(file io.ReaderAt) bool {
	head := make([]byte, headSize)
	n, _ := file.ReadAt(head, 0)
	format := formatOf(head[:n])
	return format != "" && format != formatDatabase
}

const (
	ageMagic      = "age-encryption.org/v1"
	zstdMagic     = "\x28\xb5\x2f\xfd"
	markSize      = len(armor.Header) // the longest
	maxLine       = 2 << 10           // armoured data has 64 bytes in a line, and may have 1 KiB of space around it
	decoderWindow = 128 << 20         // enough for backups that were recompressed by other tools
)
