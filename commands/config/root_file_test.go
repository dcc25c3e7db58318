package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/machine"
)

func (s *shell) systemFile() string { return s.machine().Path("/etc/etcdkit/config.yaml") }

func (s *shell) personalFile() string {
	return filepath.Join(s.getenv("HOME"), ".config", "etcdkit", "config.yaml")
}

func (s *shell) write(path, content string) {
	s.T.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		s.T.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		s.T.Fatal(err)
	}
}

func TestWhichFileGetsANewContext(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		prepare func(s *shell)
		want    func(s *shell) string
		mode    os.FileMode
	}{
		"root":                      {func(*shell) {}, (*shell).systemFile, 0o600},
		"root with a personal file": {func(s *shell) { s.write(s.personalFile(), "") }, (*shell).personalFile, 0o600},
		"root with a file that others read": {func(s *shell) {
			s.write(s.systemFile(), "")
			_ = os.Chmod(s.systemFile(), 0o644) // whatever the umask is
		}, (*shell).systemFile, 0o644},
		"root with XDG_CONFIG_HOME": {func(s *shell) {
			s.Environ = append(s.Environ, "XDG_CONFIG_HOME="+filepath.Join(s.getenv("HOME"), ".config"))
		}, (*shell).personalFile, 0o600},
		"another user": {func(s *shell) { // who does not own the machine
			s.Environ = append(s.Environ, machine.Variable+"="+s.machine().Path("/missing"))
		}, (*shell).personalFile, 0o600},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShell(t)
			tc.prepare(s)
			out := s.run(0, "config", "set-context", "prod", "--use", "--endpoints", "a:1")
			if info, err := os.Stat(tc.want(s)); err != nil || info.Mode().Perm() != tc.mode || !strings.Contains(out, tc.want(s)) {
				t.Errorf("want %s with mode %o, got %v: %s", tc.want(s), tc.mode, err, out)
			}
			if out := s.run(0, "config", "current-context"); out != "prod\n" {
				t.Errorf("the current context is %q", out)
			}
		})
	}
}

func TestRootsSecondFileIsNamedIfAJobDependsOnOne(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for _, file := range []string{s.systemFile(), s.personalFile()} {
		s.write(file, "contexts: {prod: {endpoints: [a:1]}}\n")
	}
	check := func(hasJob bool) {
		t.Helper()
		for _, command := range []string{"set-context prod --user root", "get-contexts", "get-repositories", "view"} {
			line := append([]string{"config"}, strings.Fields(command)...)
			if out := s.run(0, line...); strings.Contains(out, "--config "+s.systemFile()) != hasJob {
				t.Errorf("%s, with a job: %t:\n%s", command, hasJob, out)
			}
			if out := s.run(0, append(line, "--config", s.systemFile())...); strings.Contains(out, s.personalFile()) != hasJob {
				t.Errorf("%s for the file of the system, with a job: %t:\n%s", command, hasJob, out)
			}
		}
	}
	check(false)
	s.write(filepath.Join(filepath.Dir(s.systemFile()), "backup.env"), "ETCDKIT_CONTEXT=prod\n")
	check(true)
}
