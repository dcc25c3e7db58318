package distro

import (
	"regexp"
	"slices"
	"strings"
)

// allFiles returns the files that have the flags of a unit.
func (u unit) allFiles() []string { return slices.Concat(u.files, u.variableFiles) }

// passedEncryption returns the encryption configuration that a distribution passes to its API server, or "". It reads
// the distribution's YAML files and its unit, because the API server may be down. They write the flag as NAME: PATH or NAME=PATH.
func (h *host) passedEncryption(u unit, files ...string) (path string) {
	var text strings.Builder
	for _, file := range files {
		raw, _ := h.read(file) // a missing file sets nothing
		text.WriteString(string(raw) + "\n")
	}
	flag := regexp.MustCompile(`(?m)^[^#\n]*encryption-provider-config["']?(?:=|:\s*)["']?(/[^\s"',}\]]+)`)
	for _, found := range flag.FindAllStringSubmatch(text.String()+strings.Join(u.command, "\n"), -1) {
		path = found[1]
	}
	return path
}
