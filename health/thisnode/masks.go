package thisnode

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// shown returns the message of any program as a short line, without passwords, tokens, the values of requests, and the
// contents of files.
func shown(text string) string {
	const half = 200 // the cause is often at the end
	details := regexp.MustCompile(`(?s)(error while parsing file|error decoding|is missing in)(.*)`)
	text = details.ReplaceAllStringFunc(text, func(found string) string { return details.ReplaceAllString(found, "$1") + parseCause(found) })
	for _, mask := range [][2]string{
		// The parser of a datastore's URL quotes parts of a password that has special characters.
		{"(?s)\\b(parse \\\\*[\"`]?(?:postgres(?:ql)?|mysql|nats)://).*", "$1..."},
		{`://[^/\s]*@|://[^/\s:]*:\S*@`, "://"},
		{`[^\s/"=]+:\S*@(tcp|unix)\(`, "$1("}, // MySQL
		{`(?s)\b(value|password|Value|Password): ?\\*["\[].*`, "$1: ..."},
		{`(?i)((?:token|password|secret-key|secret_key)=|--[\w-]*(?:token|password|secret-key) )(?:'[^']*'|\\*"[^"]*"|\S+)`, "$1..."},
		// The tokens of k3s and RKE2, and those of kubeadm. Source: pkg/clientaccess/token.go in k3s.
		{`K10[0-9a-f]*::\S+`, "K10..."},
		{`\b([a-z0-9]{6})\.[a-z0-9]{16}([^\w.-]|$)`, "$1.<secret>$2"},
		{`["'].*["'] is not a valid flag`, "a word without a dash is not a valid flag"}, // it can be half of a password
	} {
		text = regexp.MustCompile(mask[0]).ReplaceAllString(text, mask[1])
	}
	text = regexp.MustCompile(`/[^\s"\\]+`).ReplaceAllStringFunc(text, func(key string) string { return kube.ShownKey([]byte(key)) })
	runes := []rune(text)
	if len(runes) > 2*half {
		runes = slices.Concat(runes[:half], []rune(" ... "), runes[len(runes)-half:])
	}
	return output.Printable(string(runes))
}

// parseCause returns the places and the fixed texts in the error of a parser, or why its file cannot be read. It leaves
// out all else, which can quote the keys of an encryption configuration.
func parseCause(text string) string {
	text, _, quotesFile := strings.Cut(text, "is missing in") // the whole file follows
	if quotesFile && text == "" {
		return " ..."
	}
	parts := regexp.MustCompile(strings.Join([]string{
		`\bresources\[\d+\](?:\.[a-zA-Z]{1,15}(?:\[\d+\])?)*[:"\\]`, // a key is longer than any name of a field
		`\b(?:open|read) /[^\s:"\\]+: [a-z][a-z /]*[a-z]\b`,
		`\bline \d+: [a-z][a-z ]*[a-z]\b`,
		`(?:unknown|duplicate) field|Required value|(?:Invalid|Unsupported|Duplicate) value|cannot unmarshal \w+|illegal base64 data`,
		`Object '\w+'|no kind|is registered for version|secrets must be base64 encoded|secret is not of the expected length[\w ,]*\[[\d ]+\]`,
		`more than one provider specified|provider does not contain any of the expected providers|at least one \w+ is required`,
	}, "|")).FindAllString(text, -1)
	for i, part := range parts {
		parts[i] = strings.TrimRight(part, `:"\`)
	}
	switch cause := strings.Join(parts, ": "); {
	case cause == "":
		return " ..."
	case quotesFile:
		return ": " + cause + " is missing"
	default:
		return ": " + cause
	}
}
