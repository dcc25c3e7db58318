package codec_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/codec"
)

func FuzzUnpack(f *testing.F) {
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	for _, content := range []string{"text", "0123456789abcdef\xed\xda\x0c\xed"} {
		file, _ := w.Create("name")
		_, _ = io.WriteString(file, content)
	}
	_ = w.Close()
	f.Add(packed.Bytes())
	f.Add([]byte("\x1f\x8b\x08"))
	f.Fuzz(func(t *testing.T, stored []byte) {
		plain, _, err := codec.Unpack(bytes.NewReader(stored), nil)
		if err == nil {
			_, err = io.Copy(io.Discard, io.LimitReader(plain, 1<<20))
			_ = plain.Close()
		}
		for _, known := range []error{nil, codec.ErrDamaged, codec.ErrFormat, codec.ErrNoIdentity, codec.ErrWindowSize} {
			if errors.Is(err, known) {
				return
			}
		}
		t.Errorf("got %v", err)
	})
}
