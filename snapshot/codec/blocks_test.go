package codec_test

import (
	"io"
	"math/rand/v2"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/etcdkit/etcdkit/snapshot/codec"
)

// Each block needs tables of its own. Random data is stored as it is, so the header shows the size of a block.
func TestBlocksHaveTheLargestSize(t *testing.T) {
	t.Parallel()
	encoded, err := codec.Codec{Compression: "zstd"}.Encode(io.LimitReader(rand.NewChaCha8([32]byte{}), 1<<20))
	if err != nil {
		t.Fatal(err)
	}
	defer encoded.Close()
	raw, err := io.ReadAll(encoded)
	var h zstd.Header
	if err == nil {
		err = h.Decode(raw)
	}
	if err != nil || h.FirstBlock.DecompressedSize != 128<<10 {
		t.Errorf("got %+v, %v; want a block of 128 KiB", h.FirstBlock, err)
	}
}
