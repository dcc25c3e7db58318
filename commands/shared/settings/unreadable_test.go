package settings_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A default file that may not be read, as the one of the user who called sudo,
// is ignored with a warning. One that was asked for is an error.
func TestAnUnreadableDefaultFileIsAWarning(t *testing.T) {
	home := t.TempDir()
	dir := filepath.Join(home, ".config", "etcdkit")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "config.yaml")
	if err := os.WriteFile(path, []byte("context: a"), 0o000); err != nil {
		t.Fatal(err)
	}
	if _, err := os.ReadFile(path); err == nil {
		t.Skip("this user may read every file")
	}
	f, err := fill(t, nil, []string{"HOME=" + home})
	if err != nil || len(f.File.Warnings) != 1 || !strings.Contains(f.File.Warnings[0], "permission denied") {
		t.Errorf("got %v and warnings %q", err, f.File.Warnings)
	}
	if _, err := fill(t, []string{"--config", path}, nil); err == nil {
		t.Error("the file was asked for, and its absence was no error")
	}
}

// A service often has no home, and its HOME is then no folder.
func TestAHomeThatIsNoFolderHasNoConfiguration(t *testing.T) {
	loop := filepath.Join(t.TempDir(), "loop")
	if err := os.Symlink(loop, loop); err != nil {
		t.Skip(err)
	}
	for home, warnings := range map[string]int{"/dev/null": 0, loop: 1, "/" + strings.Repeat("x", 300): 1} {
		f, err := fill(t, nil, []string{"HOME=" + home})
		if err != nil || len(f.File.Warnings) != warnings {
			t.Errorf("HOME=%s: %v and %d warnings, want %d", home, err, len(f.File.Warnings), warnings)
		}
		if _, err := fill(t, []string{"--config", home + "/config.yaml"}, nil); err == nil {
			t.Errorf("%s/config.yaml was asked for, and its absence was no error", home)
		}
	}
}

// A folder that is not mounted must not lead to another cluster without a word.
func TestALinkToNoConfigurationIsAWarning(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "etcdkit")
	if err := errors.Join(os.Mkdir(dir, 0o700), os.Symlink("/nonexistent/config.yaml", filepath.Join(dir, "config.yaml"))); err != nil {
		t.Fatal(err)
	}
	f, err := fill(t, nil, []string{"XDG_CONFIG_HOME=" + filepath.Dir(dir)})
	if err != nil || len(f.File.Warnings) != 1 || !strings.Contains(f.File.Warnings[0], "a broken symbolic link") {
		t.Errorf("got %v and warnings %q", err, f.File.Warnings)
	}
}

func TestUnsafeFilesEarnAWarning(t *testing.T) {
	for name, tc := range map[string]struct {
		text string
		mode os.FileMode
		want string
	}{
		"a password in clear":           {"contexts: {a: {endpoints: b, user: root, password: hunter2}}", 0o600, "line 1: context a: password contains a password in clear text"},
		"a password behind a name":      {"contexts: {a: {endpoints: b, user: 'root:hunter2'}}", 0o600, "context a: user contains a password in clear text"},
		"a reference":                   {"contexts: {a: {endpoints: b, user: root, password: 'env:PW'}}", 0o600, ""},
		"a file that others can change": {"contexts: {a: {endpoints: b}}", 0o666, "can be written by other users (mode 0666)"},
	} {
		t.Run(name, func(t *testing.T) {
			path := writeConfig(t, tc.text)
			if err := os.Chmod(path, tc.mode); err != nil {
				t.Fatal(err)
			}
			f, err := fill(t, []string{"--config", path}, nil)
			got := strings.Join(f.File.Warnings, "\n")
			if err != nil || (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) || strings.Contains(got, "hunter") {
				t.Errorf("got %v and %q, want %q", err, got, tc.want)
			}
		})
	}
}
