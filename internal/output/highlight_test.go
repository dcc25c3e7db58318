package output_test

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/output"
)

// Each case is written without its marks, such as <36:name>, and must come back with them.
func TestColorsAddNothingButColor(t *testing.T) {
	t.Parallel()
	document := func(f output.Format) func(io.Writer, string) {
		return func(w io.Writer, text string) {
			w = f.Document(w)
			for _, b := range []byte(text) {
				_, _ = w.Write([]byte{b})
			}
		}
	}
	marks := regexp.MustCompile(`<(\d+):([^>]*)>`)
	for want, write := range map[string]func(io.Writer, string){
		`{<36:"a">: "x\": ä", <36:"b\\">:["c"]}` + "\n":                                       document(output.JSON),
		"<2:# a: b>\n<36:a>:\n- <36:b>: |\n    c: d\n\n    e: f\n  <36:g>: 1\n- 'h: i'\n- \n": document(output.YAML),
		"<1:--- a>\n<36:@@ -1 +1 @@>\n<31:-x>\n<32:+y>\n z\n":                                 output.Patch,
		"<31:removed>  added\n": output.Changes,
		"failed is a word.\n\n<1:Examples:>\n<36:  a b>\n\n<1:Flags:>\n  <1:Group>\n      <36:--c int>   d\n": func(w io.Writer, page string) { _ = output.HelpPage(w, page) },
	} {
		text := marks.ReplaceAllString(want, "$2")
		var colored, plain strings.Builder
		write(output.Colored(output.Screen(output.Guard(&colored), 80)), text)
		write(output.Screen(&plain, 80), text)
		if colored.String() != marks.ReplaceAllString(want, "\x1b[${1}m$2\x1b[0m") || plain.String() != text {
			t.Errorf("got %q, and %q without colors; want %q", colored.String(), plain.String(), want)
		}
	}
}

func TestDocumentsInAPipeHaveNoColors(t *testing.T) {
	t.Parallel()
	for _, f := range []output.Format{output.JSON, output.YAML} {
		var out strings.Builder
		if err := f.Print(output.Colored(&out), output.Result{JSON: map[string]int{"a": 1}}); err != nil || strings.Contains(out.String(), "\x1b") {
			t.Errorf("%s: got %q, %v", f, out.String(), err)
		}
	}
}
