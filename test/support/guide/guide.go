// Package guide reads the code blocks of a page of the manual, for tests that run them.
package guide

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Page contains the fenced code blocks of a page, except those that tests cannot run (see IsRun).
type Page struct {
	t       testing.TB
	path    string
	blocks  []string // with commands
	samples []string // with output
	used    map[string]bool
}

// Read reads a page, or a section of it as Text does.
func Read(t testing.TB, path string) *Page {
	t.Helper()
	p := &Page{t: t, path: path, used: map[string]bool{}}
	for _, block := range regexp.MustCompile("(?ms)^ *```([a-z]*)\n(.*?)^ *```$").FindAllStringSubmatch(Text(t, path), -1) {
		console, content := block[1] == "console", block[2]
		if !IsRun(block[1]) {
			continue
		}
		if console {
			p.samples = append(p.samples, content)
		}
		if !console || strings.HasPrefix(strings.TrimSpace(content), "$ ") {
			p.blocks = append(p.blocks, content)
		}
	}
	return p
}

// Follow is Read for a test that fails if it leaves a block out, except in the sections that other tests run.
func Follow(t testing.TB, path string, otherSections ...string) *Page {
	t.Helper()
	p := Read(t, path)
	for _, anchor := range otherSections {
		for _, block := range Read(t, path+"#"+anchor).blocks {
			p.used[block] = true
		}
	}
	t.Cleanup(func() {
		for _, block := range p.blocks {
			if !p.used[block] && !t.Failed() {
				t.Errorf("%s: the test does not run:\n%s", path, block)
			}
		}
	})
	return p
}

// Block returns the first block that contains a text.
func (p *Page) Block(text string) string {
	p.t.Helper()
	i := slices.IndexFunc(p.blocks, func(block string) bool { return strings.Contains(block, text) })
	if i < 0 {
		p.t.Fatalf("%s has no block with %q", p.path, text)
	}
	p.used[p.blocks[i]] = true
	return p.blocks[i]
}
