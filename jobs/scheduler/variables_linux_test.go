package scheduler

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, path, content string) {
	t.Helper()
	must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o700)))
}

func FuzzAShellReadsWhatWasWritten(f *testing.F) {
	for _, value := range []string{"a/b+c=", "Name=a;Key=b&c", "it's \"$HOME\" `id` \\", "~", " #"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		path := filepath.Join(t.TempDir(), VariablesFile)
		write(t, path, "# mine\nOWN='a b'")
		v, err := ReadVariables(path)
		must(t, err)
		v.Add(map[string]string{"NEW": value})
		if v.Check() != nil || strings.Contains(value, "\x00") {
			return
		}
		must(t, v.Write())
		out, err := exec.Command("/bin/sh", "-c", `. "$0"; printf %s "$OWN$NEW"`, path).Output()
		must(t, err)
		again, err := ReadVariables(path)
		must(t, err)
		if string(out) != "a b"+value || !maps.Equal(again.Values, v.Values) {
			t.Errorf("the shell reads %q, and we read %q", out, again.Values)
		}
	})
}

func TestValuesAreReadAsSystemdReadsThem(t *testing.T) {
	t.Parallel()
	for written, want := range map[string]string{
		`--a 'b c'  `: `--a 'b c'`, `$(id);x&y`: `$(id);x&y`, `"$a \n \""`: `$a \n "`, `'a' "b"c`: "abc",
		"a \\\n b": "a  b", "'a\nB=c'": "a\nB=c", `a\ b\\`: `a b\`,
	} {
		v, err := parseVariables("", []byte("; it's\nwords\nA="+written+"\r\nZ=1"))
		must(t, err)
		if !maps.Equal(v.Values, map[string]string{"A": want, "Z": "1"}) {
			t.Errorf("%q: got %q", written, v.Values)
		}
	}
}

func TestTwoKeysAreNotMixed(t *testing.T) {
	t.Parallel()
	v := Variables{Values: map[string]string{"AWS_ACCESS_KEY_ID": "job"}}
	other := v.Add(StoreVariables([]string{"AWS_ACCESS_KEY_ID=person", "AWS_SESSION_TOKEN=t"}, "s3://b/"))
	if len(other) != 1 || len(v.Values) != 1 {
		t.Errorf("differing: %q, added: %q", other, v.Changed)
	}
}

func TestAChangedVariableKeepsTheOtherLines(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), VariablesFile)
	write(t, path, "# A=0\nA=1\nAB='x y'\n A=2")
	v, err := ReadVariables(path)
	must(t, err)
	v.Set("A", "3")
	must(t, v.Write())
	if got := readText(path); got != "# A=0\nA=3\nAB='x y'\nA=3\n" {
		t.Errorf("got %q", got)
	}
}

func TestACopyOfTheFileIsRead(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	for _, content := range []string{
		"A=b", "\ufeffA=b\r\n", "# c\rA=b\r", "export A='b' # why\n", "\tA = \"b\" \n\n", "\xff\xfeA\x00=\x00b\x00",
		"A=b\nETCDKIT_CONFIG=/elsewhere/config.yaml",
	} {
		write(t, filepath.Join(folder, VariablesFile), content)
		if values, err := VariablesOf(filepath.Join(folder, ConfigFile)); err != nil || values["A"] != "b" {
			t.Errorf("%q: %q, %v", content, values, err)
		}
	}
}

func TestTheFileIsReadOnlyIfItIsTrusted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ commands, want string }{
		"writable":                {"chmod 660 backup.env", "backup.env: it can be written by other users"},
		"in a writable directory": {"chmod 777 .", "its directory can be written"},
		"writable configuration":  {"chmod 666 config.yaml", "config.yaml: it can be written"},
		"of another user":         {"chown 1234 backup.env", "belongs to user 1234"},
		"an open quote":           {`echo 'B="a' >>backup.env`, "line 2"},
		"of another file":         {"echo ETCDKIT_CONFIG=$PWD/other.yaml >>backup.env", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if strings.HasPrefix(c.commands, "chown") {
				need.Root(t)
			}
			folder := t.TempDir()
			write(t, filepath.Join(folder, VariablesFile), "A=hidden\n")
			write(t, filepath.Join(folder, ConfigFile), "")
			must(t, exec.Command("/bin/sh", "-c", `cd "$0" && `+c.commands, folder).Run())
			values, err := VariablesOf(filepath.Join(folder, ConfigFile))
			if values != nil || (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got %d variables and %v, want %q", len(values), err, c.want)
			}
		})
	}
}
