package guide

import (
	"regexp"
	"slices"
	"strings"
)

// Shows checks the first console block that contains a text against the real output of its command.
// Spacing, units and words with digits may differ, and "..." stands for anything.
func (p *Page) Shows(text, output string) {
	p.t.Helper()
	i := slices.IndexFunc(p.samples, func(sample string) bool { return strings.Contains(sample, text) })
	if i < 0 {
		p.t.Errorf("%s has no sample with %q; the command prints:\n%s", p.path, text, output)
		return
	}
	rest := shape(output)
	for part := range strings.SplitSeq(regexp.MustCompile(`(?m)^\$ .*`).ReplaceAllString(p.samples[i], ""), "...") {
		_, after, found := strings.Cut(rest, shape(part))
		if !found {
			p.t.Errorf("%s shows:\n%s\nbut the command prints:\n%s", p.path, part, output)
			return
		}
		rest = after
	}
}

// shape returns what is the same in every run. A short ID can have only letters.
func shape(text string) string {
	varying := regexp.MustCompile(`\S*(\d|[a-f]{8})\S*( (B|[KMG]iB|[µm]?s|min( \d+ s)?)\b\S*)?`)
	return varying.ReplaceAllString(strings.Join(strings.Fields(text), " "), "#")
}
