package sources

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/golden"
)

// mergeFile is the configuration of testdata/merge.txt. The files DIR/key and DIR/sign exist.
const mergeFile = `repositories:
  main: {url: s3://b/main/, endpoint: "https://s3.test", region: eu, addressing: path, retryFor: 9s, assumeUnlocked: true,
    encryptTo: age1a, identity: DIR/key, compress: "zstd:3", nodeFiles: true, include: [/a, /b],
    keepWithin: 24h, keepDaily: 014, keepLog: 7d, maxSize: 1GiB}
  dir: {url: /bk/, keepHourly: 48, keepDaily: 14, keepByMember: true, keepLog: 7d, maxSize: 1GiB}
  plain: {url: /plain/}
  aws: {url: s3://aws/, profile: p, keepLast: 5}
  moved: {url: /moved/, encryptTo: "age1a, age1b", identity: DIR/gone}
  signed: {url: /signed/, trust: RWa, signWith: DIR/sign}
  unsigned: {url: /unsigned/, trust: RWa}
  nokey: {url: /nokey/, trust: RWa, signWith: DIR/gone}
  one: {url: /twice/, encryptTo: age1a, keepDaily: 3}
  two: {url: /twice/, keepDaily: 7, keepWeekly: 2}
  bad: {url: /bad/, keepLast: many}
  badtime: {url: /badtime/, retryFor: 5}
  badbool: {url: /badbool/, insecureSkipVerify: maybe}
  badlist: {url: /badlist/, region: [a, b]}
  badkey: {url: /badkey/, identity: AGE-SECRET-KEY-1X}
`

// Each row of testdata/merge.txt has variables, a command, its locations and its flags. The indented lines below it have
// what the command then uses for each location, and what it says.
func TestMergeOfARepository(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, content := range map[string]string{"key": "", "sign": "", "config.yaml": strings.ReplaceAll(mergeFile, "DIR", dir)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const resultsFile = "testdata/merge.txt"
	content, err := os.ReadFile(resultsFile)
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for row := range strings.SplitSeq(strings.TrimSpace(string(content)), "\n\n") {
		line, _, _ := strings.Cut(row, "\n")
		got := line
		if !strings.HasPrefix(line, "#") {
			for result := range strings.Lines(strings.ReplaceAll(mergeRow(t, dir, strings.Fields(line)), dir, "DIR")) {
				got += "\n  " + strings.TrimSpace(result)
			}
		}
		if got != row && !golden.Update() {
			t.Errorf("got\n%s\nwant\n%s", got, row)
		}
		all.WriteString(got + "\n\n")
	}
	if golden.Update() {
		if err := os.WriteFile(resultsFile, []byte(strings.TrimSuffix(all.String(), "\n")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// bindAs defines the flags that a command has for its repository.
func bindAs(cmd *cobra.Command, name string) *RepoFlags {
	f := &RepoFlags{Deletes: name == "prune" || name == "delete"}
	if name == "copy-to" {
		f.BindS3(cmd, "to-")
		return f
	}
	f.BindS3(cmd, "")
	f.BindTrust()
	if name == "restore" {
		f.BindIdentity()
	}
	if name == "save" || name == "prune" {
		f.BindSigning()
		f.BindKeep()
	}
	if name == "save" {
		f.BindEncryption()
		f.BindInclude()
		f.BindCompression("", "")
	}
	return f
}

func mergeRow(t *testing.T, dir string, words []string) string {
	t.Helper()
	var out strings.Builder
	env := &cli.Env{Out: &out, Err: &out, Machine: machine.Root(dir), Environ: []string{"ETCDKIT_CONFIG=" + filepath.Join(dir, "config.yaml")}}
	for ; strings.Contains(words[0], "="); words = words[1:] {
		env.Environ = append(env.Environ, words[0])
	}
	a, cmd := app.New("etcdkit", cli.Native, env), &cobra.Command{}
	f := bindAs(cmd, words[0])
	a.Global.Bind(cmd.Flags(), cli.Native)
	if err := cmp.Or(cmd.ParseFlags(words[1:]), a.Prepare(cmd, nil)); err != nil {
		t.Fatal(words, err)
	}
	for _, text := range cmd.Flags().Args() {
		r, err := f.Locate(a, text)
		if err != nil {
			fmt.Fprintln(&out, "error:", err)
			continue
		}
		used := []string{r.Path}
		for _, name := range settings.RepositorySettings() {
			value := shownField(r.fields()[name])
			if !slices.Contains([]string{"", "0", "false", "auto", store.DefaultRetryFor.String()}, value) {
				used = append(used, name+"="+value)
			}
		}
		fmt.Fprintln(&out, strings.Join(used, " "))
	}
	return out.String()
}

func shownField(field any) string {
	switch field := field.(type) {
	case fmt.Stringer:
		return field.String()
	case *[]string:
		return strings.Join(*field, ",")
	}
	return fmt.Sprint(reflect.ValueOf(field).Elem())
}
