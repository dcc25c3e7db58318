package slowlog

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/etcdkit/etcdkit/internal/files/text"
)

// maxLineBytes is how much of a line is read. The fields that matter are at its beginning.
const maxLineBytes = 256 << 10

// Lines counts the lines of a log that are not blank.
type Lines struct {
	Understood int64 // messages of etcd, also those before Since
	Unknown    int64
}

// A Reader turns the log of one member into events. Give it the files of that member, the oldest first.
type Reader struct {
	Since time.Time   // earlier events are skipped
	Visit func(Event) // is called for each message of etcd, in the order of the log
	Lines Lines

	leaders  leaders
	previous time.Time // of the last message
	lead     int64     // how many more messages were newer than the one before them than were older
	isRest   bool      // the next line continues one that the container runtime has split
}

// Read reads a log to its end. The log can be compressed with gzip, and in UTF-8 or UTF-16.
func (r *Reader) Read(ctx context.Context, log io.Reader) error {
	in, err := decoded(log)
	if err != nil {
		return err
	}
	colors := regexp.MustCompile("\x1b\\[[0-9;]*[mK]")
	for ctx.Err() == nil {
		raw, err := in.ReadSlice('\n')
		r.readLine(withoutColors(string(raw), colors))
		for errors.Is(err, bufio.ErrBufferFull) && ctx.Err() == nil {
			_, err = in.ReadSlice('\n')
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// IsReversed reports whether the log has its newest messages first. Its elections and restarts are then misread.
func (r *Reader) IsReversed() bool {
	const chance = 3 // the messages of two goroutines can overtake each other
	return r.lead < -chance
}

// decoded returns the text of a log in UTF-8.
func decoded(log io.Reader) (*bufio.Reader, error) {
	in := bufio.NewReaderSize(log, maxLineBytes)
	begins := func(magic string) bool {
		first, _ := in.Peek(len(magic)) // the next read repeats an error
		return bytes.Equal(first, []byte(magic))
	}
	if begins("\x1f\x8b") {
		plain, err := gzip.NewReader(in)
		if err != nil {
			return nil, err
		}
		in = bufio.NewReaderSize(plain, maxLineBytes)
	}
	if begins("\xff\xfe") || begins("\xfe\xff") { // a redirection in PowerShell writes UTF-16
		utf16 := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewDecoder()
		in = bufio.NewReaderSize(transform.NewReader(in, utf16), maxLineBytes)
	}
	return bufio.NewReaderSize(lineFeeds{in}, maxLineBytes), nil
}

// lineFeeds turns each carriage return into a line feed, so that a log has lines however they end.
type lineFeeds struct{ io.Reader }

func (l lineFeeds) Read(p []byte) (int, error) {
	n, err := l.Reader.Read(p)
	for rest := p[:n]; ; {
		at := bytes.IndexByte(rest, '\r')
		if at < 0 {
			return n, err
		}
		rest[at] = '\n'
		rest = rest[at+1:]
	}
}

func (r *Reader) readLine(line string) {
	line = strings.TrimSpace(strings.TrimPrefix(line, text.BOM))
	if line == "" {
		return
	}
	isRest := r.isRest
	line, r.isRest = unwrap(line)
	if isRest { // it can begin inside a key, so nothing in it is reliable
		return
	}
	m, ok := parseMessage(line)
	if !ok {
		r.Lines.Unknown++
		return
	}
	r.Lines.Understood++
	if !r.previous.IsZero() {
		r.lead += int64(m.time.Compare(r.previous))
	}
	r.previous = m.time
	e := eventOf(m)
	if e.Kind == Start {
		r.leaders.start(m.fields)
	}
	if e.Kind == Other {
		e = r.leaders.observe(m)
	}
	e.Time = m.time
	if !e.Time.Before(r.Since) {
		r.Visit(e)
	}
}
