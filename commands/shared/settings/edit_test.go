package settings_test

import (
	"errors"
	"testing"
	"testing/fstest"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func setEndpoints(e *settings.Edit) error {
	return e.Set("a", settings.Context{"endpoints": {Values: []string{"x:1", "y:2"}, List: true}})
}

type editCase struct {
	edit         func(*settings.Edit) error
	before, want string // want is "" if the edit is refused
}

func editCases() map[string]editCase {
	const added, other = "contexts:\n  a:\n    endpoints: [x:1, y:2]\n", "  b: {endpoints: b:1}\n"
	remove := func(e *settings.Edit) error { return e.Delete("a") }
	rename := func(e *settings.Edit) error { return e.Rename("a", "null") }
	return map[string]editCase{
		"only a comment": {setEndpoints, "# mine", "# mine\n" + added},
		"empty braces":   {setEndpoints, "contexts: {}\n", added},
		"indentation and line ends": {
			setEndpoints, "contexts:\r\n   b: {endpoints: b:1}\r\n\r\n# end\r\n",
			"contexts:\r\n   b: {endpoints: b:1}\r\n   a:\r\n      endpoints: [x:1, y:2]\r\n\r\n# end\r\n",
		},
		"a comment on the line": {setEndpoints, "contexts:\n  a:\n    endpoints: 'o #1'   # it's\n", "contexts:\n  a:\n    endpoints: [x:1, y:2]   # it's\n"},
		"a list of lines": {
			setEndpoints, "contexts:\n  a:\n    endpoints:\n    - o:1\n    - x:1 # stays\n" + other,
			"contexts:\n  a:\n    endpoints:\n    - x:1 # stays\n    - y:2\n" + other,
		},
		"braces":          {setEndpoints, "contexts: {b: {endpoints: b:1}} # c\n", "contexts: {b: {endpoints: b:1}, a: {endpoints: [x:1, y:2]}} # c\n"},
		"a shared anchor": {setEndpoints, "contexts:\n  a: &a\n    endpoints: o:1\n  b: *a\n", ""},
		"delete":          {remove, "context: a\ncontexts:\n  # of a\n  a:\n    endpoints: o:1\n    # user: u\n  # of b\n" + other, "contexts:\n  # of b\n" + other},
		"rename":          {rename, "context: a  # c\ncontexts:\n  'a':  {endpoints: a:1}\n", "context: \"null\"  # c\ncontexts:\n  \"null\":  {endpoints: a:1}\n"},
		"select":          {func(e *settings.Edit) error { return e.Use("a") }, "---\n" + added, "---\ncontext: a\n" + added},
	}
}

// The new text is parsed, and every setting is compared, before the file is replaced.
func TestEditsKeepTheRestOfTheFile(t *testing.T) {
	t.Parallel()
	for name, tc := range editCases() {
		e, err := settings.NewEdit("c.yaml", []byte(tc.before))
		if err == nil {
			err = tc.edit(e)
		}
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got, err := e.Content(); string(got) != tc.want || (err != nil) != (tc.want == "") {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, tc.want)
		}
	}
}

func FuzzEdit(f *testing.F) {
	for _, tc := range editCases() {
		f.Add(tc.before)
	}
	f.Fuzz(func(_ *testing.T, text string) {
		if e, err := settings.NewEdit("c.yaml", []byte(text)); err == nil {
			_ = errors.Join(setEndpoints(e), e.Use("a"), e.Rename("a", "c"), e.Delete("c"))
			_, _ = e.Content()
		}
	})
}

func TestOnlyANewContextGetsTheEtcdOfTheNode(t *testing.T) {
	t.Parallel()
	const pki = "etc/kubernetes/pki/etcd/"
	f := settings.Flags{Root: machinetest.New(t, fstest.MapFS{pki + "ca.crt": {}, pki + "healthcheck-client.crt": {}, pki + "healthcheck-client.key": {}})}
	f.Bind(pflag.NewFlagSet("", pflag.ContinueOnError), cli.Native)
	changes, err := f.Changes(true)
	if err != nil || len(changes.Files()) != 3 || changes["endpoints"].Values[0] != "https://127.0.0.1:2379" {
		t.Errorf("a new context: got %v, %v", changes, err)
	}
	if changes, err := f.Changes(false); err != nil || len(changes) > 0 {
		t.Errorf("an existing context: got %v, %v", changes, err)
	}
}
