package parity

import (
	"regexp"
	"strings"
)

// withoutSummary masks the text above the usage lines of a help page. It is only for standard
// output: on standard error, that text is an error message.
func withoutSummary(text string) string {
	if _, page, found := strings.Cut(text, "\nUsage:\n"); found {
		return "<description>\nUsage:\n" + page
	}
	return text
}

// withoutDescriptions removes the prose from a help page or a list of completions. What scripts
// read stays: usage lines, the names of commands, and the names, types and defaults of flags.
func withoutDescriptions(text string) string {
	replace := func(pattern, with string) { text = regexp.MustCompile(pattern).ReplaceAllString(text, with) }
	if regexp.MustCompile(`\n:\d+\n$`).MatchString(text) { // cobra's directive ends the completions
		replace(`\t.*`, "")
		return text
	}
	const options = `^(The following options can be passed to any command:\n|Flags of all commands:)\n`
	start := regexp.MustCompile(options + `|(?m:^Usage:$)`).FindStringIndex(text)
	if start == nil {
		return text
	}
	before := text[:start[0]]
	text = text[start[0]:]
	replace(options, "Flags:\n")
	replace(`(?m)^Examples:\n(.+\n)+\n`, "")
	replace(`(?m)^(Use "etcdctl options") .*`, "$1")
	// Two spaces end a flag. pflag quotes a default that is a word.
	replace(`(?m)^((?:  -\w,|     ) --\S+(?: \S+)?)  .*?( \(default (?:".*"|\[.*\]|true|-?\d\S*)\))?$`, "$1$2")
	text = regexp.MustCompile(`(?m)^\S.* [Cc]ommands:?\n(  .*\n)+`).ReplaceAllStringFunc(text, func(list string) string {
		return regexp.MustCompile(`(?m)^(  \S+) .*`).ReplaceAllString(list, "$1")
	})
	return before + text
}
