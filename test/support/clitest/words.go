package clitest

import (
	"regexp"
	"strings"
)

// ShellWords takes the first command of a line apart, up to a pipe, a
// redirection or a comment.
func ShellWords(line string) []string {
	var words []string
	for _, m := range regexp.MustCompile(`'[^']*'|"[^"]*"|[^\s'"]+|\s+`).FindAllString(line, -1) {
		switch {
		case strings.TrimSpace(m) == "":
			words = append(words, "")
			continue
		case strings.HasPrefix(m, "#"), m == "|", m == "<", m == ">", m == "&&", m == ";", m == ")":
			return trimmed(words)
		case len(words) == 0:
			words = append(words, "")
		}
		words[len(words)-1] += strings.Trim(m, `'"`)
	}
	return trimmed(words)
}

// trimmed drops the empty word that white space at the end leaves.
func trimmed(words []string) []string {
	if n := len(words); n > 0 && words[n-1] == "" {
		words = words[:n-1]
	}
	for i, w := range words {
		words[i] = strings.TrimSuffix(w, ")") // source <(etcdkit ...)
	}
	return words
}
