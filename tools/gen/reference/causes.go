package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// errorsFile is a hand-written page with generated tables.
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
	var table strings.Builder
	table.WriteString(tableHead)
	for _, c := range thisnode.Causes() {
		table.WriteString(row(c.Messages, c.What, cell(c.Next)))
	}
	before, err = withSymptoms(before)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, errorsFile), []byte(before+marker+table.String()+"\n"+after), 0o644)
}

// withSymptoms replaces the table with which the section of each symptom begins.
func withSymptoms(page string) (string, error) {
	rows := map[string]string{}
	for _, s := range thisnode.Symptoms() {
		why, command, hasCommand := strings.Cut(s.Next, "\n"+hint.Indent)
		next := cell(why)
		if s.Guide != "" {
			next = "[" + next + "](" + s.Guide + ")"
		}
		if hasCommand {
			next += " `" + command + "`"
		}
		rows[s.Section] += row(s.Messages, s.What, next)
	}
	delete(rows, "") // the text of the page has these
	for section, table := range rows {
		heading := "## " + section + "\n\n"
		before, rest, ok := strings.Cut(page, heading)
		if !ok {
			return "", fmt.Errorf("%s lacks %q", errorsFile, heading)
		}
		_, after, _ := strings.Cut(rest, "|\n\n")
		page = before + heading + "<!-- make gen writes these rows -->\n\n" + tableHead + table + "\n" + after
	}
	return page, nil
}

const tableHead = "| message | cause | what to do |\n|---|---|---|\n"

func row(messages []string, what, next string) string {
	return fmt.Sprintf("| `%s` | %s | %s |\n", strings.Join(messages, "`, `"), cell(what), next)
}
