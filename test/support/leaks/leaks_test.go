package leaks_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/leaks"
)

func TestOnlyALeakOfTheProgramIsFound(t *testing.T) {
	go func() { <-make(chan int) }()
	encode := func() io.ReadCloser {
		encoded, err := codec.Codec{Compression: "zstd"}.Encode(strings.NewReader("data"))
		if err != nil {
			t.Fatal(err)
		}
		return encoded
	}
	encode().Close()
	if code := leaks.Check(3); code != 3 {
		t.Errorf("got exit code %d without a leak of the program", code)
	}

	encode() // its goroutine waits for a reader
	etcdtest.Until(t, "the leak to be found", func(context.Context) bool {
		return strings.Contains(strings.Join(leaks.Find(), ""), "codec.Codec.Encode")
	})
}
