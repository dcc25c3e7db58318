// Package text reads what people write, as editors, shells and password managers leave it:
// keys, passwords, YAML and JSON. It opens no files.
package text

import (
	"bytes"
	"errors"
	"io/fs"
	"regexp"
	"strings"
	"unicode"

	xunicode "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// MaxFileSize bounds a file with settings or state, in bytes. Real ones have a few KiB.
const MaxFileSize = 1 << 20

// BOM is the byte order mark with which some editors begin a file in UTF-8.
const BOM = "\ufeff"

// Decode returns a text in UTF-8 without a byte order mark. It converts UTF-16, which
// redirections in PowerShell write.
func Decode(raw []byte) []byte {
	// These decoders replace what is invalid, and never fail.
	decoded, _, _ := transform.Bytes(xunicode.BOMOverride(transform.Nop), raw)
	return decoded
}

// Trimmed returns the lines of a file with keys or certificates, without blank lines and
// without what is invisible around the others.
func Trimmed(raw []byte) []byte {
	invisible := func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }
	var lines []byte
	for line := range bytes.FieldsFuncSeq(Decode(raw), isLineEnd) {
		line = bytes.TrimFunc(line, invisible)
		if len(line) > 0 {
			lines = append(append(lines, line...), '\n')
		}
	}
	return lines
}

func isLineEnd(r rune) bool { return r == '\n' || r == '\r' }

// Password returns the password in a file, without the blank lines around it. Spaces in its own line stay, because they may be meant.
func Password(raw []byte) string {
	const blankLines = `\A(?:[ \t]*[\r\n])+|[\r\n][ \t\r\n]*\z`
	return regexp.MustCompile(blankLines).ReplaceAllString(string(Decode(raw)), "")
}

// SpaceIn returns the next step after a password was rejected, if it begins or ends with a space. Otherwise it returns "".
func SpaceIn(password string) string {
	if password == strings.TrimSpace(password) {
		return ""
	}
	return "the password begins or ends with a space, which counts as part of it; remove the space if it is not meant"
}

// fault is an error in the content of a file.
type fault struct{ error }

func (f fault) Unwrap() error { return f.error }

// Fault marks err as an error in the content of a file.
func Fault(err error) error {
	if err == nil {
		return nil
	}
	return fault{err}
}

// IsFault reports whether the cause of err is a file that cannot be read or has an error, and not the command line.
func IsFault(err error) bool {
	_, inContent := errors.AsType[fault](err)
	_, unreadable := errors.AsType[*fs.PathError](err)
	return inContent || unreadable
}
