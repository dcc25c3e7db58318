package hint_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/guide"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// unclear lists wordings that made readers stop. Each expression has an example that it
// must find, and the better text.
func unclear() []struct{ expression, example, better string } {
	return []struct{ expression, example, better string }{
		{`(%[sqvd]|"|\b[Ii]t|\b[Tt]his|\b[Tt]hat) is no [a-z]`, `%q is no size`, "invalid size %q: want …"},
		{`\b([Nn]obody|[Nn]one of them|[Ww]hoever)\b`, "none of them answers", "no endpoint answered"},
		{`\b(told|tells?)\b`, "the health cannot be told", "the health is unknown"},
		{`\b[Bb]ut for\b`, "all but for the leader", "all except the leader"},
		{`\bfor so long\b`, "no byte came for so long", "has sent nothing for %s"},
		{`\bfor good\b`, "the member is lost for good", "the member cannot be recovered"},
		{`\bmay pass\b`, "a failure that may pass", "a transient failure"},
		{`\bmov(e|es|ed|ing) on\b`, "moved on by %d", "bumped by %d"},
		{`\b(bring|brings|brought) back\b`, "what a snapshot brings back", "restore"},
		{`\b(stand|stands|stood) still\b`, "the member stands still", "the member is blocked"},
		{`\bruled? out\b`, "an etcd cannot be ruled out", "an etcd may be using this disk"},
		{`\blook(s|ed|ing)? into\b`, "look into the snapshot", "check the snapshot"},
		{`\bin clear($|[^ ]| [^t])`, "stored in clear", "stored in clear text"},
		{`\b(data|objects?|prefix(es)?) of Kubernetes\b|Kubernetes' `, "an object of Kubernetes", "a Kubernetes object"},
		{`\bdata (are|were|differ)\b`, "the data differ", "the data differs"},
		{`(^|[ (])ids? %`, "id %s", "ID %s"},
		{`\b(is|are) not (that|those) of\b`, "its data is not that of its manifest", "its data does not match its manifest"},
		{`\b(ahead of|behind|before) (that|those) of\b`, "the clock is ahead of that of the bucket", "the clock is ahead of the clock of the bucket"},
		{`\btakes? no more\b`, "the terminal takes no more text", "the terminal no longer accepts output"},
		{`\b(start|use|add|find|show) none\b`, "start none there", "do not start any there"},
		{`\b(give|gives|gave) [a-z ]{2,20} back\b`, "give a namespace back", "recover a deleted namespace"},
		{`%-?[0-9]+d [a-z]+s\b`, "%9d records", "output.Count"},
		{`%d [a-z]+\(s\)`, "%d key(s)", "output.Count"},
		{`(^|[^f] )%d (days|keys|files|backups|revisions)\b`, "expires in %d days", "output.Count"}, // but "1 of 1 keys"
	}
}

// wordingCheck returns a function that reports the unclear wordings in a text.
func wordingCheck(t *testing.T) func(position, text string) {
	list := unclear()
	found := make([]*regexp.Regexp, len(list))
	for i, u := range list {
		found[i] = regexp.MustCompile(u.expression)
		if !found[i].MatchString(u.example) {
			t.Errorf("%s does not find %q", u.expression, u.example)
		}
	}
	return func(position, text string) {
		text = strings.Join(strings.Fields(text), " ") // a help text breaks its lines anywhere
		for i, u := range list {
			if words := found[i].FindString(text); words != "" {
				t.Errorf("%s: %q is unclear in %q; write it like %q", position, words, text, u.better)
			}
		}
	}
}

// Operators read messages at night, often in their second language.
func TestMessagesUsePlainWords(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	eachLiteral(t, wordingCheck(t))
}

// One thing has one name, which is that of the glossary.
func TestMessagesHaveOneNameForAThing(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	others := map[string]*regexp.Regexp{
		"public key":      regexp.MustCompile(`\b(a|no|its|all|with) recipients?\b|RECIPIENT`),
		"secret key":      regexp.MustCompile(`\b(no|its|another|matching|read) identity\b|\bidentity file\b`),
		"command journal": regexp.MustCompile(`\blocal journal\b|\bjournal of changes\b`),
		"voter":           regexp.MustCompile(`\bvoting member`),
		"clear text":      regexp.MustCompile(`\bin plain ?text\b`),
		"filesystem":      regexp.MustCompile(`\b(a|the|its|directory's) file system`),
		"disarm":          regexp.MustCompile(`\bclears? the alarm`),
	}
	eachLiteral(t, func(position, text string) {
		text = strings.Join(strings.Fields(text), " ")
		for name, other := range others {
			if words := other.FindString(text); words != "" {
				t.Errorf("%s: write %q in place of %q", position, name, words)
			}
		}
	})
}

// The guides use the same words as the messages. The pages for developers are not checked.
func TestGuidesUsePlainWords(t *testing.T) {
	t.Parallel()
	check, code := wordingCheck(t), regexp.MustCompile("(?s)```.*?```")
	for _, page := range append(guide.UserPages(t, "../../docs"), "../../README.md", "../../CHANGELOG.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for paragraph := range strings.SplitSeq(code.ReplaceAllString(string(text), ""), "\n\n") {
			check(page, paragraph)
		}
	}
}
