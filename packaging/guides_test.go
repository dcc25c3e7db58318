package packaging_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/guide"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestHelpSaysWhereTheGuidesAre(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	dir, err := filepath.EvalSymlinks(t.TempDir())
	fail(t, err)
	out, err := runScript(t, dir, nil, `set -e
cp "$(command -v etcdkit)" program
mkdir -p usr/bin source/bin alone/bin alone/docs; touch alone/docs/{README,outage}.md
"$SOURCE/tools/guides" usr/share/etcdkit
ln -s "$SOURCE/docs" source; mkdir unpacked; ln -s "$SOURCE/docs" unpacked
for folder in usr/bin source/bin alone/bin unpacked; do ln program $folder/etcdkit; done
mkdir linked; ln -s ../unpacked/etcdkit linked`)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for program, want := range map[string]string{
		"usr/bin/etcdkit":    dir + "/usr/share/etcdkit/docs\n",
		"source/bin/etcdkit": dir + "/source/docs\n",
		"unpacked/etcdkit":   dir + "/unpacked/docs\n",
		"linked/etcdkit":     dir + "/unpacked/docs\n",
		"alone/bin/etcdkit":  "They are not installed",
	} {
		out, err := runScript(t, dir, nil, program+" help")
		if _, section, _ := strings.Cut(out, "\nGuides\n  "); err != nil || !strings.HasPrefix(section, want) {
			t.Errorf("%s: %v, want %q in:\n%s", program, err, want, out)
		}
	}
	for line, want := range map[string]string{
		"usr/bin/etcdkit help backups":             "# Back up a cluster\n",
		"usr/bin/etcdkit help restore.md":          "# Restore a cluster\n",
		"usr/bin/etcdkit help health":              "\nUsage:\n",
		"usr/bin/etcdkit help health.md":           "# Check health",
		"usr/bin/etcdkit help reference/errors.md": "# Error messages\n",
		"! usr/bin/etcdkit help ../SECURITY.md":    "README.md",
		"! usr/bin/etcdkit help bakcups.md":        "README.md",
		"! alone/bin/etcdkit help tutorial":        "the guides are not installed",
	} {
		if out, err := runScript(t, dir, nil, line); err != nil || !strings.Contains(out, want) {
			t.Errorf("%s: %v, want %q in:\n%s", line, err, want, out)
		}
	}
}

func TestTheLinksOfInstalledGuidesWork(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	dir := t.TempDir()
	if out, err := runScript(t, dir, nil, `"$SOURCE/tools/guides" .`); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	pages, err := filepath.Glob("../docs/dev/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("%d pages, %v", len(pages), err)
	}
	link := regexp.MustCompile(`\]\(([^)#:]+)[)#]`) // no URLs
	for _, page := range append(pages, guide.UserPages(t, "../docs")...) {
		installed := filepath.Join(dir, strings.TrimPrefix(page, "../"))
		for _, found := range link.FindAllStringSubmatch(read(t, installed), -1) {
			target := found[1]
			if _, err := os.Stat(filepath.Join(filepath.Dir(installed), target)); err != nil && filepath.Ext(target) != ".go" {
				t.Errorf("%s links to %s, which tools/guides does not copy", page, target)
			}
		}
	}
}
