package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/health/thisnode"
)

// errorsFile is a hand-written page with one generated table.
const errorsFile = "docs/reference/errors.md"

// causesTable writes that page below dir, with the causes that health knows.
func causesTable(dir string) error {
	const marker = "<!-- make gen writes this table -->\n\n"
	page, err := os.ReadFile(errorsFile)
	if err != nil {
		return err
	}
	before, rest, ok := strings.Cut(string(page), marker)
	if !ok {
		return fmt.Errorf("%s lacks %q", errorsFile, marker)
	}
	_, after, _ := strings.Cut(rest, "\n\n")
	table := "| message | cause | what to do |\n|---|---|---|\n"
	for _, c := range thisnode.Causes() {
		table += fmt.Sprintf("| `%s` | %s | %s |\n", strings.Join(c.Messages, "`, `"), cell(c.What), cell(c.Next))
	}
	return os.WriteFile(filepath.Join(dir, errorsFile), []byte(before+marker+table+"\n"+after), 0o644)
}
