package objects

import (
	"errors"
	"math"
	"reflect"

	"github.com/fxamacker/cbor/v2"
)

// errCBOR replaces the errors of the library, which may quote a value.
var errCBOR = errors.New("invalid CBOR, or an encoding that API servers do not write")

// parseCBORObject parses what API servers write: text may be stored as bytes, and
// real bytes have a tag that says how JSON shows them.
func parseCBORObject(b []byte) (Fields, error) {
	mode, err := cbor.DecOptions{
		DefaultMapType:        reflect.TypeFor[map[string]any](),
		DefaultByteStringType: reflect.TypeFor[string](),
		ByteStringToString:    cbor.ByteStringToStringAllowedWithExpectedLaterEncoding,
		UTF8:                  cbor.UTF8DecodeInvalid,
		IntDec:                cbor.IntDecConvertSignedOrFail,
		UnrecognizedTagToAny:  cbor.UnrecognizedTagContentToAny,
		TimeTagToAny:          cbor.TimeTagToRFC3339Nano,
		MaxNestedLevels:       maxDepth,
		MaxArrayElements:      math.MaxInt32, // the size of the value bounds them
		MaxMapPairs:           math.MaxInt32,
	}.DecMode()
	if err != nil {
		return nil, err
	}
	var object map[string]any
	if mode.Unmarshal(b, &object) != nil || object == nil {
		return nil, errCBOR
	}
	value, err := fromCBOR(object)
	fields, _ := value.(Fields)
	return fields, err
}

// fromCBOR converts a value of the library to one of Fields.
func fromCBOR(value any) (_ any, err error) {
	switch value := value.(type) {
	case nil, bool, int64, string:
		return value, nil
	case float64:
		return jsonFloat(value), nil
	case []any:
		for i := 0; i < len(value) && err == nil; i++ {
			value[i], err = fromCBOR(value[i])
		}
		return value, err
	case map[string]any:
		fields := make(Fields, 0, len(value))
		for name, inner := range value {
			inner, err = fromCBOR(inner)
			if err != nil {
				return nil, err
			}
			fields = append(fields, Field{Name: name, Value: inner})
		}
		return fields.sorted(), nil
	}
	return nil, errCBOR
}
