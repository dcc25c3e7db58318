package objects

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io"
	"math"
)

var errCBOR = errors.New("an encoding that API servers do not write")

// The major types of CBOR (RFC 8949).
const (
	cborUint = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
)

// cborBase64 is the tag of bytes that are text in base64 in JSON.
const cborBase64 = 22

func parseCBORObject(b []byte) (Fields, error) {
	value, rest, err := parseCBOR(b, 0)
	if err != nil {
		return nil, err
	}
	fields, ok := value.(Fields)
	if !ok || len(rest) > 0 {
		return nil, errNotOneValue
	}
	return fields, nil
}

// parseCBOR parses the first value in b. It knows what API servers write: lengths
// are definite, and text without a tag may be stored as bytes.
func parseCBOR(b []byte, depth int) (value any, rest []byte, err error) {
	if depth++; depth > maxDepth {
		return nil, nil, errTooDeep
	}
	head, n, b, err := cborHead(b)
	if err != nil {
		return nil, nil, err
	}
	switch major := head >> 5; major {
	case cborUint, cborNegative:
		if n > math.MaxInt64 {
			return nil, nil, errCBOR
		}
		if major == cborNegative {
			return -1 - int64(n), b, nil
		}
		return int64(n), b, nil
	case cborBytes, cborText:
		if n > uint64(len(b)) {
			return nil, nil, io.ErrUnexpectedEOF
		}
		return string(b[:n]), b[n:], nil
	case cborArray:
		return parseCBORArray(b, n, depth)
	case cborMap:
		return parseCBORMap(b, n, depth)
	case cborTag:
		value, b, err = parseCBOR(b, depth)
		if text, ok := value.(string); ok && n == cborBase64 {
			value = base64.StdEncoding.EncodeToString([]byte(text))
		}
		return value, b, err
	}
	value, err = cborSimple(head&31, n)
	return value, b, err
}

// cborHead reads the first byte of a value, which has its major type in the upper
// three bits, and the number, length or tag that follows.
func cborHead(b []byte) (head byte, n uint64, rest []byte, err error) {
	if len(b) == 0 {
		return 0, 0, nil, io.ErrUnexpectedEOF
	}
	head, rest = b[0], b[1:]
	info := head & 31
	if info < 24 {
		return head, uint64(info), rest, nil
	}
	if info > 27 {
		return 0, 0, nil, errCBOR
	}
	size := 1 << (info - 24)
	if len(rest) < size {
		return 0, 0, nil, io.ErrUnexpectedEOF
	}
	var full [8]byte
	copy(full[8-size:], rest[:size])
	return head, binary.BigEndian.Uint64(full[:]), rest[size:], nil
}

func parseCBORArray(b []byte, n uint64, depth int) (any, []byte, error) {
	items := []any{}
	for ; n > 0; n-- {
		item, rest, err := parseCBOR(b, depth)
		if err != nil {
			return nil, nil, err
		}
		items, b = append(items, item), rest
	}
	return items, b, nil
}

func parseCBORMap(b []byte, n uint64, depth int) (any, []byte, error) {
	fields := Fields{}
	for ; n > 0; n-- {
		name, rest, err := parseCBOR(b, depth)
		if err != nil {
			return nil, nil, err
		}
		text, ok := name.(string)
		if !ok {
			return nil, nil, errCBOR
		}
		value, rest, err := parseCBOR(rest, depth)
		if err != nil {
			return nil, nil, err
		}
		fields, b = append(fields, Field{Name: text, Value: value}), rest
	}
	return fields.sorted(), b, nil
}

// cborSimple returns a value of the last major type. info is its form.
func cborSimple(info byte, n uint64) (any, error) {
	switch info {
	case 20, 21:
		return info == 21, nil
	case 22, 23:
		return nil, nil
	case 25:
		return jsonFloat(halfFloat(uint16(n))), nil
	case 26:
		return jsonFloat(float64(math.Float32frombits(uint32(n)))), nil
	case 27:
		return jsonFloat(math.Float64frombits(n)), nil
	}
	return nil, errCBOR
}

// halfFloat returns the value of a number with 16 bits.
func halfFloat(bits uint16) float64 {
	exponent, fraction := int(bits>>10&31), float64(bits&1023)
	value := math.Ldexp(fraction, -24)
	switch {
	case exponent == 31 && fraction > 0:
		return math.NaN()
	case exponent == 31:
		value = math.Inf(1)
	case exponent > 0:
		value = math.Ldexp(fraction+1024, exponent-25)
	}
	if bits>>15 == 1 {
		return -value
	}
	return value
}
