package ctl

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/etcdkit/etcdkit/internal/output"
)

// withHexIDs encodes v as encoding/json does, with every 64-bit id a second time in
// hexadecimal: JavaScript and jq round the number.
func withHexIDs(v any) (output.EncodedJSON, error) {
	text, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("print json: %w", err)
	}
	out, copied := make([]byte, 0, len(text)+len(text)/8), 0
	for at := 0; ; {
		begin, end := nextString(text, at)
		if begin < 0 {
			return append(out, text[copied:]...), nil
		}
		at = end + 1
		name := text[begin:end]
		if !isID(name) || !bytes.HasPrefix(text[at:], []byte(":")) {
			continue
		}
		value := text[at+1:]
		number := value[:len(value)-len(bytes.TrimLeft(value, "+-.0123456789Ee"))]
		if len(number) == 0 {
			continue
		}
		at += 1 + len(number)
		out = append(append(append(out, text[copied:at]...), `,"`...), name...)
		out = append(append(append(out, `_hex":"`...), hexNumber(string(number))...), '"')
		copied = at
	}
}

// nextString returns where the content of the next string in valid JSON begins and ends, or -1. The position at is outside all strings.
func nextString(text []byte, at int) (begin, end int) {
	quote := bytes.IndexByte(text[at:], '"')
	if quote < 0 {
		return -1, -1
	}
	begin = at + quote + 1
	for end = begin; ; end++ {
		end += bytes.IndexByte(text[end:], '"')
		if backslashes := end - len(bytes.TrimRight(text[:end], `\`)); backslashes%2 == 0 {
			return begin, end
		}
	}
}

// isID reports whether a field of etcd's responses holds a 64-bit id.
func isID(field []byte) bool {
	switch string(field) {
	case "cluster_id", "member_id", "memberID", "ID", "id", "leader", "lease":
		return true
	}
	return false
}

// hexNumber writes an id in hexadecimal. Lease ids are signed.
func hexNumber(n string) string {
	if u, err := strconv.ParseUint(n, 10, 64); err == nil {
		return output.ID(u)
	}
	i, _ := strconv.ParseInt(n, 10, 64)
	return output.ID(uint64(i))
}
