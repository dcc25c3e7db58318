package jobs

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// causeID identifies the cause of a failed run.
func (r record) causeID() string {
	words := r.cause
	if words == nil {
		words = lastingWords(r.Error)
	}
	// The members of a cluster can be asked in any order.
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(words)), " "))))
}

// lastingWords returns the words of an error that stay the same while its cause does. It omits numbers with their units, and
// all that contains a digit, such as times and the names of backups. Singular and plural are the same.
func lastingWords(message string) (words []string) {
	changing := regexp.MustCompile(`\d|[0-9a-f]{8}|^([nµm]?s|min|h|d|[KMGT]?i?B|(second|minute|hour|day|week|byte)s?|and|is|are|was|were|has|have)$`)
	for word := range strings.FieldsSeq(message) {
		word = strings.Trim(word, `.,:;()"`)
		if word != "" && !changing.MatchString(word) {
			words = append(words, strings.TrimSuffix(word, "s"))
		}
	}
	return words
}

// causeMark is beside the chatMark, and names the cause in the last message. It is empty for the same reason.
func (s state) causeMark(id string) string { return string(s) + ".cause-" + id }

// existingMarks returns the marks whose paths have this beginning.
func existingMarks(beginning string) (paths []string) {
	directory, prefix := filepath.Split(beginning)
	entries, _ := os.ReadDir(directory) // the run reports a state that it cannot use
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), prefix) {
			paths = append(paths, directory+entry.Name())
		}
	}
	return paths
}

// hasToldCause reports whether the last message in the chat has the cause of a run.
func (s state) hasToldCause(run, before record) bool {
	if marks := existingMarks(s.causeMark("")); marks != nil {
		return slices.Contains(marks, s.causeMark(run.causeID()))
	}
	// An earlier release has left only the chatMark, and the error of its last run.
	isSame := before.ChatError == "" && slices.Equal(lastingWords(before.Error), lastingWords(run.Error))
	if isSame {
		_ = replaceWithEmpty(s.causeMark(run.causeID())) // without it, the next run compares the errors again
	}
	return isSame
}
