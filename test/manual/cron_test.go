package manual_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// cronJob is a job of a guide, in the format of /etc/cron.d.
type cronJob struct {
	where, command string
	env            []string // the variables above it
}

// cronJobs returns the documented jobs that run etcdkit. Those that save and verify come first.
func cronJobs(t *testing.T) (jobs []cronJob) {
	t.Helper()
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	job, variable := regexp.MustCompile(`^(?:\S+ ){5}root (.*etcdkit .*)$`), regexp.MustCompile(`^[A-Z_]+=\S+$`)
	for _, page := range slices.Concat([]string{"../../docs/reference/jobs.md", "../../README.md"}, pages) {
		raw, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		var env []string
		for line := range strings.Lines(string(raw)) {
			line = strings.TrimSpace(line)
			if m := job.FindStringSubmatch(line); m != nil {
				jobs = append(jobs, cronJob{filepath.Base(page) + ": " + line, m[1], slices.Clone(env)})
			} else if variable.MatchString(line) {
				env = append(env, line)
			} else {
				env = nil
			}
		}
	}
	return jobs
}

// cronMachine is a root folder with etcdkit, as far as cron jobs see it.
type cronMachine struct{ root string }

func newCronMachine(t *testing.T, bin, endpoint, repo, keys string) cronMachine {
	t.Helper()
	m := cronMachine{t.TempDir()}
	for _, dir := range []string{"usr/bin", "usr/local/bin", "root/.config/etcdkit", "etc/etcdkit"} {
		if err := os.MkdirAll(filepath.Join(m.root, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	clitest.Installed(t, filepath.Join(m.root, bin))
	m.write(t, "usr/bin/curl", "#!/bin/sh\necho \"$*\" >>"+m.root+"/pings\n", 0o700) // calls nobody
	contexts := "context: here\ncontexts: {here: {endpoints: [" + endpoint + "]}}\n"
	m.write(t, "root/.config/etcdkit/config.yaml", contexts, 0o600) // hides the file of the system, in which the guides store @main
	m.write(t, "etc/etcdkit/config.yaml", contexts+"repositories: {main: {url: "+repo+"}}\n", 0o600)
	m.write(t, "etc/etcdkit/backup.env", m.here("ETCDKIT_CONFIG=/etc/etcdkit/config.yaml\n")+keys, 0o600)
	return m
}

func (m cronMachine) write(t *testing.T, name, content string, mode os.FileMode) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(m.root, name), []byte(content), mode); err != nil {
		t.Fatal(err)
	}
}

// here replaces the paths of a line by those below the root folder.
func (m cronMachine) here(line string) string {
	return regexp.MustCompile(`/(usr/local/bin|usr/bin|etc/etcdkit)\b`).ReplaceAllString(line, m.root+"$0")
}

// run runs a job with the environment that cron gives it, and returns what cron would send as a mail.
func (m cronMachine) run(t *testing.T, job cronJob, repo string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "/bin/sh", "-c", strings.ReplaceAll(m.here(job.command), "s3://backups/etcd/", repo))
	cmd.Dir = filepath.Join(m.root, "root")
	cmd.Env = []string{"HOME=" + cmd.Dir, "LOGNAME=root", "SHELL=/bin/sh", "AWS_EC2_METADATA_DISABLED=true", "PATH=" + m.here("/usr/bin:/bin")}
	for _, variable := range job.env {
		cmd.Env = append(cmd.Env, m.here(variable))
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%s: %v", job.where, err)
	}
	return string(out)
}

// The documented jobs work with the packages and with "make install", and with and without access keys.
func TestDocumentedCronJobsWork(t *testing.T) {
	t.Parallel()
	jobs := cronJobs(t)
	if len(jobs) < 4 {
		t.Fatalf("found only %d jobs", len(jobs))
	}
	endpoint := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0]
	server := s3test.Start(t, s3test.Options{})
	folder := t.TempDir() + "/"
	for name, c := range map[string]struct{ bin, repo, keys string }{
		"package, directory": {"usr/bin", folder, ""},
		"make install, S3":   {"usr/local/bin", "s3://" + server.Bucket(t) + "/", strings.Join(server.Environ(), "\n") + "\nAWS_ENDPOINT_URL_S3=" + server.URL + "\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newCronMachine(t, c.bin, endpoint, c.repo, c.keys)
			var calls clitest.LockedBuffer
			service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = calls.Write([]byte(r.URL.Path)) }))
			defer service.Close()
			m.write(t, "etc/etcdkit/ping-url", service.URL+"/UUID\n", 0o600)
			m.run(t, cronJob{"the first backup", "etcdkit snapshot save @main --config /etc/etcdkit/config.yaml", jobs[0].env}, c.repo)
			for _, job := range jobs {
				if mail := m.run(t, job, c.repo); mail != "" {
					t.Errorf("%s: cron sends a mail:\n%s", job.where, mail)
				}
			}
			if calls.String() != "/UUID" {
				t.Errorf("the backup has called %q, want its ping URL", calls.String())
			}
			if pings, err := os.ReadFile(filepath.Join(m.root, "pings")); err != nil || !strings.HasSuffix(string(pings), "/UUID/0\n") {
				t.Errorf("pings: %q, %v", pings, err)
			}
		})
	}
}
