package repository_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// keyFile returns a new key, and its file as age-keygen writes it.
func keyFile(t testing.TB) (key, file string) {
	t.Helper()
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return id.String(), fmt.Sprintf("# created: 2026-01-31T12:00:00Z\n# public key: %s\n%s\n", id.Recipient(), id)
}

func TestAKeyOpensHoweverItComesBack(t *testing.T) {
	t.Parallel()
	first, firstFile := keyFile(t)
	second, secondFile := keyFile(t)
	hybrid, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		text    string
		keys    []string
		problem string
	}{
		"as it was written":       {text: firstFile, keys: []string{first}},
		"on one line":             {text: strings.ReplaceAll(firstFile, "\n", " "), keys: []string{first}},
		"with no-break spaces":    {text: strings.NewReplacer("\n", "\u00a0", " ", "\u00a0").Replace(firstFile), keys: []string{first}},
		"without any line end":    {text: strings.ReplaceAll(firstFile+secondFile, "\n", ""), keys: []string{first, second}},
		"as a string of JSON":     {text: fmt.Sprintf("%q", firstFile), keys: []string{first}},
		"appended to a last line": {text: strings.TrimSpace(firstFile) + secondFile, keys: []string{first, second}},
		"two bare keys, joined":   {text: first + second, keys: []string{first, second}},
		"with a note":             {text: "etcd in production\r\nkey: " + first + "\r\n", keys: []string{first}},
		"in small letters":        {text: strings.ToLower(firstFile), keys: []string{first}},
		"post-quantum":            {text: "# public key: age1pq1 " + hybrid.String(), keys: []string{hybrid.String()}},
		"beside a disabled one":   {text: "# " + first + "\n" + secondFile, keys: []string{second}},
		"only a disabled one":     {text: "\n# old: " + first, problem: "line 2 is in a comment"},
		"cut off":                 {text: secondFile + first[:60], problem: "line 4 is incomplete"},
		"wrapped":                 {text: first[:40] + "\r\n" + first[40:], problem: "line 1 is incomplete, broken across lines"},
		"only the public key":     {text: strings.Replace(firstFile, first, "", 1), problem: "no valid secret key"},
	} {
		ids, err := repository.ParseIdentities([]byte(tc.text))
		var keys []string
		for _, id := range ids {
			keys = append(keys, fmt.Sprint(id))
		}
		problem := ""
		if err != nil {
			problem = err.Error()
		}
		if strings.Contains(problem, first[20:30]) {
			t.Fatalf("%s: the error quotes the key", name)
		}
		if !slices.Equal(keys, tc.keys) || !strings.Contains(problem, tc.problem) {
			t.Errorf("%s: got %d keys and %q, want %d keys and %q", name, len(keys), problem, len(tc.keys), tc.problem)
		}
	}
}

// FuzzParseIdentities wants all keys that age finds in a file without comments.
func FuzzParseIdentities(f *testing.F) {
	_, file := keyFile(f)
	f.Add(file)
	f.Add(strings.ReplaceAll(file, "\n", " "))
	f.Fuzz(func(t *testing.T, text string) {
		got, err := repository.ParseIdentities([]byte(text))
		if (err == nil) == (len(got) == 0) {
			t.Errorf("%d keys with the error %v", len(got), err)
		}
		hasOnlyKeys := !strings.Contains(text, "#")
		if want, _ := age.ParseIdentities(strings.NewReader(text)); hasOnlyKeys && len(got) < len(want) {
			t.Errorf("%d keys, but age finds %d", len(got), len(want))
		}
	})
}
