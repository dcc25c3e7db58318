package packaging_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/testing/need"
)

func TestHelpSaysWhereTheGuidesAre(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	dir, err := filepath.EvalSymlinks(t.TempDir())
	fail(t, err)
	out, err := runScript(t, dir, nil, `set -e
cp "$(command -v etcdkit)" program
mkdir -p usr/bin source/bin alone/bin alone/docs; touch alone/docs/{README,disaster-recovery}.md
"$SOURCE/internal/tools/guides" usr/share/etcdkit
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
}

func TestTheLinksOfInstalledGuidesWork(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	dir := t.TempDir()
	if out, err := runScript(t, dir, nil, `"$SOURCE/internal/tools/guides" .`); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	pages, err := filepath.Glob("../docs/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("%d pages, %v", len(pages), err)
	}
	link := regexp.MustCompile(`\]\(([^)#:]+)[)#]`) // no URLs
	for _, page := range pages {
		for _, found := range link.FindAllStringSubmatch(read(t, filepath.Join(dir, "docs", filepath.Base(page))), -1) {
			target := found[1]
			if _, err := os.Stat(filepath.Join(dir, "docs", target)); err != nil && filepath.Ext(target) != ".go" {
				t.Errorf("%s links to %s, which internal/tools/guides does not copy", page, target)
			}
		}
	}
}
