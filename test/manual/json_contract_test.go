package manual_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// The page is generated from types. It must have every field that the commands really print.
func TestTheJSONPageHasEveryField(t *testing.T) {
	t.Parallel()
	raw, err := os.ReadFile("../../docs/reference/json.md")
	if err != nil {
		t.Fatal(err)
	}
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	dir := t.TempDir()
	repo, file := filepath.Join(dir, "repo")+"/", "../../test/support/snapshottest/testdata/kubernetes.db"
	for _, line := range []string{"snapshot save --compress zstd " + repo, "snapshot verify --latest " + repo} {
		code, _, stderr := clitest.Run(t, append([]string{"etcdkit", "--endpoints", endpoint}, strings.Fields(line)...)...)
		if code != 0 {
			t.Fatalf("%s: %s", line, stderr)
		}
	}
	if code, _, stderr := clitest.Run(t, "etcdkit", "snapshot", "restore", "--data-dir", dir+"/old", file); code != 0 {
		t.Fatal(stderr)
	}
	for command, args := range map[string]string{
		"health":               "health --upgrade-to 3.7 --endpoints 127.0.0.1:1," + endpoint,
		"top":                  "top --count 1",
		"check consistency":    "check consistency",
		"defrag-all":           "defrag-all --dry-run",
		"snapshot show":        "snapshot show " + repo + " latest",
		"snapshot list":        "snapshot list " + repo,
		"snapshot verify":      "snapshot verify " + repo + " --latest",
		"snapshot age":         "snapshot age " + repo,
		"snapshot prune":       "snapshot prune --dry-run --keep-last 1 " + repo,
		"snapshot delete":      "snapshot delete --dry-run --force " + repo + " latest",
		"snapshot copy":        "snapshot copy " + repo + " " + repo + "copy/",
		"snapshot check-store": "snapshot check-store " + repo,
		"snapshot restore":     "snapshot restore --data-dir " + dir + "/new " + file,
		"snapshot status":      "snapshot status " + file,
		"db info":              "db info " + file,
		"db keys":              "db keys " + file,
		"db get":               "db get " + file + " /registry/namespaces/payments",
		"db diff":              "db diff --rev 250 " + file + " " + file,
		"db du":                "db du " + file,
		"db rank":              "db rank " + dir + "/old " + dir + "/old",
		"config view":          "config view",
		"version":              "version",
	} {
		t.Run(command, func(t *testing.T) {
			_, stdout, stderr := clitest.Run(t, append([]string{"etcdkit", "--endpoints", endpoint, "-w", "json"}, strings.Fields(args)...)...)
			var got any
			if err := json.Unmarshal([]byte(stdout), &got); err != nil {
				t.Fatalf("%v\n%s%s", err, stdout, stderr)
			}
			for _, path := range undocumented(got, "", documented(t, string(raw), command)) {
				t.Errorf("the page lacks %s; run make gen", path)
			}
		})
	}
}

// documented returns the types of the fields in the section of a command, by their paths.
func documented(t *testing.T, page, command string) map[string]string {
	t.Helper()
	section := regexp.MustCompile(`(?s)\n## (?:[^\n]*, )?` + command + `(?:, [^\n]*)?\n(.*?)(?:\n## |$)`).FindStringSubmatch(page)
	if section == nil {
		t.Fatalf("the page has no section for %s", command)
	}
	types := map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(.+?)` \\| (.+?) \\|").FindAllStringSubmatch(section[1], -1) {
		types[strings.TrimPrefix(strings.ReplaceAll(row[1], "[]", ""), ".")] = row[2]
	}
	return types
}

// undocumented returns the paths of the fields in v that are not in types.
func undocumented(v any, parent string, types map[string]string) (missing []string) {
	switch v := v.(type) {
	case []any:
		for _, e := range v {
			missing = append(missing, undocumented(e, parent, types)...)
		}
	case map[string]any:
		for name, e := range v {
			path := strings.TrimPrefix(parent+"."+name, ".")
			switch kind := types[path]; {
			case strings.HasPrefix(kind, "object"):
				missing = append(missing, undocumented(e, path, types)...)
			case kind == "" && types[path+".NAME"] == "":
				missing = append(missing, path)
			}
		}
	}
	return missing
}
