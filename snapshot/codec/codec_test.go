package codec_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"filippo.io/age"
	"filippo.io/age/armor"

	"github.com/etcdkit/etcdkit/snapshot/codec"
)

// zeros never ends.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// A line of armoured data is kept in memory, so a file that is one long line could fill it.
func TestALongLineIsNotReadToItsEnd(t *testing.T) {
	t.Parallel()
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	const size = 16 << 20
	for name, begin := range map[string]string{"the first line": armor.Header, "the second line": armor.Header + "\n"} {
		line := &io.LimitedReader{R: zeros{}, N: size}
		_, _, err := codec.Decode(io.MultiReader(strings.NewReader(begin), line), []age.Identity{id})
		if read := size - line.N; err == nil || read > 1<<20 {
			t.Errorf("%s: read %d bytes, %v; want an error after less than 1 MiB", name, read, err)
		}
	}
}

// The compressor works in the background, so a failure on either side finds it with unfinished blocks.
func TestAnInterruptedEncodingEndsItsGoroutines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cut := errors.New("cut")
		for limit, want := range map[int64]error{1 << 20: nil, 1 << 30: cut} {
			encoded, err := codec.Codec{Compression: "zstd"}.Encode(io.MultiReader(bytes.NewReader(letters()), iotest.ErrReader(cut)))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.Copy(io.Discard, io.LimitReader(encoded, limit)); !errors.Is(err, want) {
				t.Errorf("reading up to %d bytes: %v, want %v", limit, err, want)
			}
			encoded.Close()
		}
	})
}

// Certificates and the releases of Helm are base64 without repetitions.
func TestBase64IsCompressedAtTheDefaultLevel(t *testing.T) {
	t.Parallel()
	random := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	text := base64.StdEncoding.EncodeToString(random)
	encoded, err := codec.Codec{Compression: "zstd"}.Encode(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	defer encoded.Close()
	if size, err := io.Copy(io.Discard, encoded); err != nil || size > int64(len(text))*4/5 {
		t.Errorf("%d bytes have become %d (error: %v)", len(text), size, err)
	}
}
