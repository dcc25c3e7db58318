package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/internal/diagnosis"
)

// troubleshooting is a guide with one generated table.
const troubleshooting = "docs/troubleshooting.md"

// causesTable writes that guide below dir, with the causes that health knows.
func causesTable(dir string) error {
	const marker = "<!-- make gen writes this table -->\n\n"
	page, err := os.ReadFile(troubleshooting)
	if err != nil {
		return err
	}
	before, rest, ok := strings.Cut(string(page), marker)
	if !ok {
		return fmt.Errorf("%s lacks %q", troubleshooting, marker)
	}
	_, after, _ := strings.Cut(rest, "\n\n")
	table := "| message | cause | what to do |\n|---|---|---|\n"
	for _, c := range diagnosis.Causes() {
		table += fmt.Sprintf("| `%s` | %s | %s |\n", strings.Join(c.Messages, "`, `"), cell(c.What), cell(c.Next))
	}
	return os.WriteFile(filepath.Join(dir, troubleshooting), []byte(before+marker+table+"\n"+after), 0o644)
}
