package sample

import (
	"bytes"
	"encoding/binary"
	"time"
)

// The values of a Cluster have placeholders for times, in Unix seconds. A time before
// startMark stands for one that is as long before the start of the cluster, and nowMark
// stands for the time of the write.
const (
	startMark = 4102444800 // 2100-01-01
	nowMark   = 7258118400 // 2200-01-01
	oldest    = startMark - 365*86400
)

// timeTag is the tag of the seconds in Kubernetes' protobuf messages for times.
const timeTag = 0x08

// withTimes returns a value in protobuf or JSON with times instead of the placeholders. All
// of them have the same length.
func withTimes(value []byte, started, now time.Time) []byte {
	value = bytes.Clone(value)
	for i := range value {
		rest := value[i:]
		if seconds, size := binary.Uvarint(rest[1:]); rest[0] == timeTag && size > 0 {
			if t, ok := placeholderTime(int64(seconds), started, now); ok {
				binary.PutUvarint(rest[1:], uint64(t.Unix()))
			}
		}
		if size := len("2100-01-01T00:00:00Z"); rest[0] == '2' && len(rest) > size {
			placeholder, err := time.Parse(time.RFC3339, string(rest[:size]))
			if t, ok := placeholderTime(placeholder.Unix(), started, now); ok && err == nil {
				copy(rest, t.UTC().Format(time.RFC3339))
			}
		}
	}
	return value
}

// placeholderTime returns the time that a placeholder stands for. ok is false for other numbers.
func placeholderTime(placeholder int64, started, now time.Time) (t time.Time, ok bool) {
	switch {
	case placeholder == nowMark:
		return now, true
	case placeholder > oldest && placeholder <= startMark:
		return started.Add(time.Duration(placeholder-startMark) * time.Second), true
	}
	return t, false
}
