package kube

import (
	"cmp"
	"context"
)

// A RangeReader calls visit for each key in [from, end), in order, and in linear time.
type RangeReader func(ctx context.Context, from, end string, keysOnly bool, visit func(key, value []byte)) error

// AddRange adds the keys in [from, end). It reads their names, and then the values from the first to the
// last key that may be evidence. It skips the many objects of a control plane that a few samples prove.
func (f *Finder) AddRange(ctx context.Context, read RangeReader, from, end string) error {
	var all stretches
	err := read(ctx, from, end, true, func(key, _ []byte) {
		if prefix, kind, ok := f.question(key); ok {
			all.add(string(key), prefix, kind)
		}
	})
	if err != nil {
		return err
	}
	var unread keyRange
	readValues := func() error {
		if unread.from == "" {
			return nil
		}
		return read(ctx, unread.from, unread.end, false, f.Add)
	}
	for _, s := range all {
		isProven, err := f.prove(ctx, read, s)
		if err != nil {
			return err
		}
		if !isProven {
			unread = keyRange{cmp.Or(unread.from, s.from), s.end}
			continue
		}
		if err := readValues(); err != nil {
			return err
		}
		unread = keyRange{}
	}
	return readValues()
}

// prove reports whether the samples of a long stretch show that its prefix is a control plane.
func (f *Finder) prove(ctx context.Context, read RangeReader, s stretch) (bool, error) {
	if !s.isLong() {
		return false, nil
	}
	for _, key := range s.samples {
		if err := read(ctx, key, key+"\x00", false, f.Add); err != nil {
			return false, err
		}
		if f.settled()[s.prefix] {
			return true, nil
		}
	}
	return false, nil
}

// A stretch is a series of keys that may be evidence for one prefix.
type stretch struct {
	keyRange
	prefix, lastKind string
	keys             int
	samples          []string // the first key of the first kinds
}

func (s stretch) isLong() bool { return s.keys >= namesPerPage }

// stretches are in the order of their keys. Short neighbors are joined, so that they need little memory.
type stretches []stretch

func (all *stretches) add(key, prefix, kind string) {
	if n := len(*all); n == 0 || (*all)[n-1].prefix != prefix {
		if n >= 2 && !(*all)[n-2].isLong() && !(*all)[n-1].isLong() {
			(*all)[n-2].end, *all = (*all)[n-1].end, (*all)[:n-1]
		}
		*all = append(*all, stretch{from: key, prefix: prefix})
	}
	s := &(*all)[len(*all)-1]
	if kind != s.lastKind && len(s.samples) < maxSamples {
		s.samples = append(s.samples, key)
	}
	s.end, s.lastKind, s.keys = key+"\x00", kind, s.keys+1
}
