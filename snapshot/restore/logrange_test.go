package restore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"testing"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// countedLog is a log of one MiB that counts how often it is read.
type countedLog struct {
	reads    int
	unstable bool // each read returns other values
}

const countedChanges = 256

func (l *countedLog) Each(_ context.Context, _, _ int64, change func(*mvccdb.Record) error, _ func(id, ttl int64) error) (err error) {
	l.reads++
	for i := 0; i < countedChanges && err == nil; i++ {
		value := bytes.Repeat([]byte{byte(i)}, 4096)
		if l.unstable {
			value[1] = byte(l.reads)
		}
		err = change(&mvccdb.Record{Element: mvccdb.Element{RawKey: []byte{byte(i)}, RawValue: value}})
	}
	return err
}

func TestTheLogIsReadAgainOnlyWithoutRoomForACopy(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		prepare  func(*logRange)
		unstable bool
		reads    int
		want     error
	}{
		"enough room":     {func(c *logRange) { c.room = 2 << 20 }, false, 1, nil},
		"too little room": {func(c *logRange) { c.room = 1 << 19 }, false, 2, nil},
		"a write fails":   {func(c *logRange) { c.copy.Close() }, false, 2, nil},
		"the log changes": {func(c *logRange) { c.room = 0 }, true, 2, ErrChanged},
	} {
		log, dir, good := &countedLog{unstable: tc.unstable}, t.TempDir(), 0
		c := &logRange{log: log}
		c.keepCopyIn(dir)
		tc.prepare(c)
		if err := c.read(t.Context(), func(*mvccdb.Record) error { return nil }); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		err := c.readAgain(t.Context(), func(key, value []byte) error {
			if int(key[0]) == good && len(value) == 4096 && value[4095] == key[0] {
				good++
			}
			return nil
		})
		if !errors.Is(err, tc.want) || log.reads != tc.reads || good != countedChanges {
			t.Errorf("%s: %v after %d reads and %d changes; want %v, %d and %d", name, err, log.reads, good, tc.want, tc.reads, countedChanges)
		}
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("%s: the copy was not deleted", name)
		}
	}
}

func TestATruncatedCopyOfTheLogIsRefused(t *testing.T) {
	t.Parallel()
	const change = changeHeader + 1 + 4096
	for size, want := range map[int64]error{change: ErrChanged, change + 5: io.ErrUnexpectedEOF, 2*change - 1: io.ErrUnexpectedEOF} {
		s := newSurvivors(Options{ToRevision: 1})
		if err := s.addLog(t.Context(), &countedLog{}, 0, t.TempDir()); err != nil {
			t.Fatal(err)
		}
		if err := s.changes.copy.Truncate(size); err != nil {
			t.Fatal(err)
		}
		if err := s.copyFromLog(t.Context(), nil); !errors.Is(err, want) { // only the last change would be written
			t.Errorf("%d bytes: got %v, want %v", size, err, want)
		}
	}
}

func TestAFailedWriteEndsTheReadOfTheCopy(t *testing.T) {
	t.Parallel()
	s := newSurvivors(Options{ToRevision: 1})
	if err := s.addLog(t.Context(), &countedLog{}, 0, t.TempDir()); err != nil {
		t.Fatal(err)
	}
	if err := s.changes.readAgain(t.Context(), func(_, _ []byte) error { return io.ErrShortWrite }); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("got %v, want the error of the write", err)
	}
}
