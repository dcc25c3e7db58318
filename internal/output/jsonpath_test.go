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
	selector := &output.Selector{Out: &got, Template: path, Newline: true, Failed: func(err error) error { return err }}
	_, err = io.Copy(selector, iotest.OneByteReader(strings.NewReader(documents)))
	if want := "18446744073709551615\n[9007199254740993]\n"; err != nil || got.String() != want {
		t.Errorf("got %q, %v; want %q", got.String(), err, want)
	}
}

func TestSelectorAvoidsTheFaultsOfItsLibrary(t *testing.T) {
	t.Parallel()
	const document = `{"m":[{"alarms":[],"s":0},{"alarms":null,"s":0.25},{"alarms":["NOSPACE"],"s":1.5,"id":9007199254740993,"size":2147483648}]}`
	for _, c := range [][2]string{
		{`{.m[*].alarms[*]}`, "NOSPACE"},
		{`a[*]{"}a[*]"}{.m[*].s}`, "a[*]}a[*]0 0.25 1.5"},
		{`{.m[2].alarms[0][*]}`, "error"},
		{`{.m[?(@.s>0.1)].s}`, "0.25 1.5"},
		{`{range .m[?(@.s > 1)]}{.id} {.size}{">1)"}{end}`, "9007199254740993 2147483648>1)"},
		{`{.m[?(@.s=="a")]}`, "error"},
		{" {.m[0].s}\n", " 0\n"},
		{`{range .missing[*]}{[0]}{end}`, "error"},
		{`{range .missing}{range @}{end}{end}`, "error"},
	} {
		path, err := output.ParsePath(c[0])
		if err != nil {
			t.Fatal(err)
		}
		var got strings.Builder
		selector := &output.Selector{Out: &got, Template: path, Failed: func(error) error { got.WriteString("error"); return nil }}
		if _, err := io.WriteString(selector, document+document); err != nil || got.String() != c[1]+c[1] {
			t.Errorf("%q: got %q, %v; want %q twice", c[0], got.String(), err, c[1])
		}
	}
}
