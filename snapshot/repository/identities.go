package repository

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/files/text"
)

// secretKeyPrefix begins every age identity.
const secretKeyPrefix = "AGE-SECRET-KEY-"

// ParseIdentities returns the age identities in a text, wherever they are in their lines.
//
// A password manager may return a key file as one line, which then begins with the comment of the file. A file without
// a final newline joins its key with the comment of the next one. So a key also counts after the comments that keygen
// and age-keygen write. In any other comment, it was disabled on purpose.
//
// No error quotes the text.
func ParseIdentities(raw []byte) ([]age.Identity, error) {
	generatedComment := regexp.MustCompile(`^#\s*(CREATED|PUBLIC\sKEY):`)
	var all []age.Identity
	problem := errors.New("the file contains no valid secret key")
	for i, line := range keyFileLines(raw) {
		keys := secretKeysIn(line)
		isDisabled := strings.HasPrefix(line, "#") && !generatedComment.MatchString(line)
		if isDisabled && len(keys) > 0 {
			problem = fmt.Errorf("the key in line %d is in a comment: remove the # and the text before the key", i+1)
			continue
		}
		for _, key := range keys {
			parsed, err := age.ParseIdentities(strings.NewReader(key))
			if err != nil {
				return nil, fmt.Errorf("the key in line %d is incomplete, broken across lines, or mistyped", i+1)
			}
			all = append(all, parsed...)
		}
	}
	if len(all) == 0 {
		return nil, problem
	}
	return all, nil
}

// keyFileLines returns all lines in capitals, as age writes keys, with single spaces between their words.
func keyFileLines(raw []byte) []string {
	lines := regexp.MustCompile(`\r\n|\r|\n`).Split(string(text.Decode(raw)), -1)
	for i, line := range lines {
		words := strings.Fields(string(text.Trimmed([]byte(line))))
		lines[i] = strings.ToUpper(strings.Join(words, " "))
	}
	return lines
}

// secretKeysIn returns each word that begins like a key. It ends before the next key, even without a space.
func secretKeysIn(line string) (keys []string) {
	rest := regexp.MustCompile(`^(PQ-)?[0-9A-Z]*`)
	for _, after := range strings.Split(line, secretKeyPrefix)[1:] {
		keys = append(keys, secretKeyPrefix+rest.FindString(after))
	}
	return keys
}
