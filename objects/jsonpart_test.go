package objects

import (
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"testing"
)

// The metadata of an object is the same, whether its other fields are parsed or not.
func TestMetadataAloneIsTheSame(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		object string
		err    error
	}{
		"metadata first":            {object: `{"apiVersion":"a/v1","kind":"W","metadata":{"name":"w"},"spec":{"a":["}",{"b":"\\\"]"}]}}`},
		"metadata last":             {object: ` { "spec" : [ 1 , { } , [ ] ] , "n" : -1.5e3 , "b":true,"metadata" : { "name" : "w" } } `},
		"fields twice":              {object: `{"kind":"V","metadata":{"name":"v"},"kind":"W","spec":{"kind":"X"},"metadata":{"name":"w"}}`},
		"a name with escapes":       {object: `{"\u006bind":"W","meta\u0064ata":{"name":"w"}}`},
		"a byte order mark":         {object: "\ufeff" + `{"kind":"W","metadata":{"name":"w"}}`},
		"no fields":                 {object: `{}`},
		"cut in a text":             {object: `{"kind":"W","metadata":{"name":"w"},"spec":{"a":"b`, err: io.ErrUnexpectedEOF},
		"cut after an escape":       {object: `{"kind":"W","metadata":{"name":"w"},"spec":"b\"`, err: io.ErrUnexpectedEOF},
		"cut after a field":         {object: `{"kind":"W","metadata":{"name":"w"}`, err: io.ErrUnexpectedEOF},
		"cut after a comma":         {object: `{"kind":"W",`, err: io.ErrUnexpectedEOF},
		"cut in a number":           {object: `{"kind":"W","spec":12`, err: io.ErrUnexpectedEOF},
		"two objects":               {object: `{"kind":"W"}{"kind":"W"}`, err: errNotOneValue},
		"no comma":                  {object: `{"kind":"W" "metadata":{}}`, err: errSyntax},
		"no colon":                  {object: `{"kind","metadata":{}}`, err: errSyntax},
		"no value":                  {object: `{"spec":,"metadata":{}}`, err: errSyntax},
		"a name that is not a text": {object: `{"kind":"W",1:2}`, err: errSyntax},
		"damaged metadata":          {object: `{"kind":"W","metadata":{"name":w}}`, err: errSyntax},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := readMeta([]byte(tc.object))
			if !errors.Is(err, tc.err) {
				t.Fatalf("got %v, want %v", err, tc.err)
			}
			all, allErr := parseJSONObject([]byte(tc.object), nil)
			if (allErr == nil) != (err == nil) {
				t.Fatalf("the parser of the whole object returns %v", allErr)
			}
			if err == nil && !reflect.DeepEqual(got, all.meta()) {
				t.Errorf("got %+v, want %+v", got, all.meta())
			}
		})
	}
}

func FuzzMetadataAlone(f *testing.F) {
	for _, value := range stored(f) {
		if len(value) > 0 && value[0] == '{' {
			f.Add(value)
		}
	}
	f.Add([]byte(`{"kind":"W","spec":{"a":"\\\""},"kind":"V"}`))
	f.Fuzz(func(t *testing.T, value []byte) {
		part, err := parseJSONPart(value, Part{"metadata": nil})
		lastWriter(value)
		if !json.Valid(value) {
			return
		}
		all, allErr := parseJSONObject(value, nil)
		if allErr == nil && (err != nil || !reflect.DeepEqual(part.meta(), all.meta())) {
			t.Errorf("got %+v (%v), want %+v", part, err, all)
		}
	})
}
