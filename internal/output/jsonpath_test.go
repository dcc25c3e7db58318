package output_test

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/etcdkit/etcdkit/internal/output"
)

func TestSelectorKeepsLargeIntegersOfEachDocument(t *testing.T) {
	t.Parallel()
	path, err := output.ParsePath("id")
	if err != nil {
		t.Fatal(err)
	}
	const documents = `{"text":"\"}\\","id":18446744073709551615}` + "\n" + `{"id":[9007199254740993]}`
	var got strings.Builder
	selector := &output.Selector{Out: &got, Path: path, Newline: true, Failed: func(err error) error { return err }}
	_, err = io.Copy(selector, iotest.OneByteReader(strings.NewReader(documents)))
	if want := "18446744073709551615\n[9007199254740993]\n"; err != nil || got.String() != want {
		t.Errorf("got %q, %v; want %q", got.String(), err, want)
	}
}
