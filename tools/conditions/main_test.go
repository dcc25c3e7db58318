package main

import (
	"testing"
	"testing/fstest"
)

func TestOnlyConditionsThatHideSomethingAreReported(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]int{
		"if n := f(); n > 0 {}":                0,
		"if _, err = f(); err != nil {}":       0,
		"if r.closeErr = f(); ok {}":           0,
		"if (a && b) || c {}":                  0,
		"if a && (b || c) {}":                  0,
		"if stop(); err != nil {}":             1,
		"if n, err = f(); err != nil {}":       1,
		"if n++; n > 2 {}":                     1,
		"if a {} else if certain = true; b {}": 1,
		"switch n += 2; {}":                    1,
		"switch f(); x.(type) {}":              1,
		"if a && b || c {}":                    1,
		"return a || b || c && d":              1,
	} {
		findings, err := checkTree(fstest.MapFS{"p/p.go": {Data: []byte("package p\nfunc _() {\n" + code + "\n}")}})
		if err != nil || len(findings) != want {
			t.Errorf("%s: got %q and %v, want %d findings", code, findings, err, want)
		}
	}
}
