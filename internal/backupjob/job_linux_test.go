package backupjob

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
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

func TestAmbiguousLinesAreRefusedWithoutTheirValue(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), VariablesFile)
	for _, line := range []string{"export A=hidden", "A=hidden\r", "A=hidden;b", "A=$hidden", "A=hidden # why"} {
		write(t, path, "\n"+line+"\n")
		if _, err := ReadVariables(path); err == nil || !strings.Contains(err.Error(), "line 2") || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%q: %v", line, err)
		}
	}
}

func TestTwoKeysAreNotMixed(t *testing.T) {
	t.Parallel()
	v := Variables{Values: map[string]string{"AWS_ACCESS_KEY_ID": "job"}}
	other := v.Add(StoreVariables([]string{"AWS_ACCESS_KEY_ID=person", "AWS_SESSION_TOKEN=t"}, "s3://b/"))
	if len(other) != 1 || len(v.Values) != 1 {
		t.Errorf("differing: %q, added: %q", other, v.Added)
	}
}

func TestAJobIsInstalledOnce(t *testing.T) {
	for name, c := range map[string]struct {
		isRoot     bool
		has        string
		file, want string
	}{
		"timer":         {true, "/run/systemd/system", unitFolder + timer + dropIn, "OnCalendar=daily"},
		"cron":          {true, cronFile + " /usr/sbin/cron", cronFile, " 0 * * * root set -a"},
		"cron stays":    {false, "/run/systemd/system /table", "/table", "# mine\n0 0 * * * set -a"},
		"first crontab": {false, "", "/table", "0 0 * * * set -a; . /e/backup.env; /opt/etcdkit snapshot save @main"},
		"user's timer":  {false, "/run/systemd/system /var/lib/systemd/linger/ada", "/home/systemd/user/" + service, "EnvironmentFile=/e/backup.env"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			t.Chdir(root)
			t.Setenv("PATH", root)
			write(t, "systemctl", "#!/bin/sh\n")
			write(t, "crontab", "#!/bin/sh\nif [ $1 = -l ]; then /bin/cat table; else /bin/cat >table; fi\n")
			for path := range strings.FieldsSeq(c.has) {
				write(t, root+path, "# mine")
			}
			m := Machine{Root: root, IsRoot: c.isRoot, User: "ada", ConfigHome: root + "/home"}
			job := Job{Schedule: Daily, Program: "/opt/etcdkit", Variables: "/e/backup.env"}
			for range 2 {
				in, err := m.Plan(t.Context(), job)
				must(t, err)
				must(t, in.Apply(t.Context()))
			}
			if got := readText(root + c.file); strings.Count(got, c.want) != 1 || strings.Count(got, saveLine) > 1 {
				t.Errorf("want %q once in\n%s", c.want, got)
			}
			job.Schedule = Hourly
			if _, err := m.Plan(t.Context(), job); !errors.Is(err, ErrOtherJob) {
				t.Errorf("another schedule: %v", err)
			}
		})
	}
}

func TestTheDropInRunsTheShippedCommand(t *testing.T) {
	t.Parallel()
	_, args, found := strings.Cut(Machine{}.serviceDropIn(Job{Program: "/opt/etcdkit"}), `"/opt/etcdkit"`)
	if !found || !strings.Contains(readText("../../packaging/systemd/"+service), "ExecStart=etcdkit"+args) {
		t.Errorf("the shipped service lacks %q", args)
	}
}
