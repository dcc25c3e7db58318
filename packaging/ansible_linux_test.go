package packaging_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// oddSecret has what a shell, YAML or a regular expression could change. No output may contain its first word.
const oddSecret = "sesame $HOME \"a\" 'b' `c` \\1\\ # é😀\n "

// ansibleNode is a machine in a mount namespace, on which the shipped playbook runs.
type ansibleNode struct {
	t                *testing.T
	playbook, folder string
	sh               *clitest.GuideShell
	vars             map[string]any // its host_vars
}

func newAnsibleNode(t *testing.T, playbook string) *ansibleNode {
	need.FirstTier(t)
	folder := t.TempDir()
	enter, err := filepath.Abs("testdata/enter-node")
	if err != nil {
		t.Fatal(err)
	}
	need.Granted(t, need.Mounts, exec.CommandContext(t.Context(), enter, folder, "true").Run())
	n := &ansibleNode{t: t, playbook: playbook, folder: folder, sh: &clitest.GuideShell{Dir: folder, Env: []string{
		"PATH=/usr/local/bin:/usr/bin:/bin", "HOME=" + folder, "ENTER=" + enter, "LC_ALL=C.UTF-8", "AWS_EC2_METADATA_DISABLED=true",
		"ANSIBLE_GATHERING=explicit", "ANSIBLE_PIPELINING=true", "ANSIBLE_REMOTE_TMP=" + folder + "/tmp",
	}}}
	if err := os.CopyFS(folder+"/ansible", os.DirFS("ansible")); err != nil {
		t.Fatal(err)
	}
	n.write("etcdkit.sh", fmt.Sprintf("#!/bin/sh\n%s=/ ETCDKIT_COMMAND_TIMEOUT=%s exec %s \"$@\"\n", machine.Variable, clitest.Patience, clitest.Installed(t, folder)))
	n.write("ansible/inventory", "[etcd]\nm1 ansible_connection=local ansible_become=false ansible_python_interpreter=/usr/bin/python3\n")
	n.vars = map[string]any{
		"etcdkit_file":        folder + "/etcdkit.sh",
		"etcdkit_sha256":      n.run(0, "sha256sum <etcdkit.sh")[:64],
		"etcdkit_public_keys": []string{regexp.MustCompile(`age1\w+`).FindString(n.run(0, "sh etcdkit.sh snapshot keygen backup.key"))},
		"etcdkit_context":     map[string]any{"endpoints": etcdtest.Start(t, embedded.Options{}).Endpoints()},
	}
	return n
}

func (n *ansibleNode) write(name, content string) {
	path := filepath.Join(n.folder, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		n.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

// run runs commands on the node. They must end with an exit code, and print the texts.
func (n *ansibleNode) run(want int, commands string, texts ...string) string {
	n.t.Helper()
	code, out := n.sh.Sh(n.t, `"$ENTER" "$HOME" `+hint.ShellLine("sh", "-ec", commands))
	if strings.Contains(out, "sesame") {
		n.t.Fatalf("%s shows a secret", commands)
	}
	if code != want {
		n.t.Fatalf("%s\nexit code %d, want %d\n%s", commands, code, want, out)
	}
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			n.t.Errorf("%s\nwant %q in\n%s", commands, text, out)
		}
	}
	return out
}

func (n *ansibleNode) play(want int, flags string, texts ...string) {
	n.t.Helper()
	raw, err := json.Marshal(n.vars)
	if err != nil {
		n.t.Fatal(err)
	}
	n.write("ansible/host_vars/m1.json", string(raw))
	out := n.run(want, "cd ansible; "+n.playbook+" -i inventory site.yaml --diff "+flags, texts...)
	n.t.Log(out)
}

func TestTheRole(t *testing.T) {
	t.Parallel()
	testTheRole(t, need.Program(t, "ansible-playbook"))
}

func testTheRole(t *testing.T, playbook string) {
	t.Run("a change never breaks the jobs", func(t *testing.T) {
		t.Parallel()
		changeTheSettings(t, newAnsibleNode(t, playbook))
	})
	t.Run("a rule never costs a backup", func(t *testing.T) {
		t.Parallel()
		changeTheRules(t, newAnsibleNode(t, playbook))
	})
	t.Run("only secrets are masked", func(t *testing.T) {
		t.Parallel()
		maskTheSecrets(newAnsibleNode(t, playbook))
	})
	t.Run("public keys of both kinds", func(t *testing.T) {
		t.Parallel()
		n := newAnsibleNode(t, playbook)
		quantum := regexp.MustCompile(`age1\w+`).FindString(n.run(0, "sh etcdkit.sh snapshot keygen --post-quantum quantum.key"))
		n.vars["etcdkit_repository"], n.vars["etcdkit_variables"] = map[string]any{"url": "/var/backups/etcd/"}, map[string]any{}
		n.vars["etcdkit_jobs"] = map[string]any{"backup": map[string]any{}}
		n.vars["etcdkit_public_keys"] = append(n.vars["etcdkit_public_keys"].([]string), quantum)
		n.play(2, "", "Either all of them are post-quantum")
	})
	t.Run("a second cluster", func(t *testing.T) {
		t.Parallel()
		addACluster(t, newAnsibleNode(t, playbook))
	})
}

// maskTheSecrets lets any Ansible mask each value of the no_log option in the report, as ansible-core 2.22 does.
func maskTheSecrets(n *ansibleNode) {
	n.run(0, "module=ansible/roles/etcdkit/library/etcdkit_settings.py; grep -q no_log_values $module; sed -i /no_log_values/d $module")
	n.vars["etcdkit_context"] = map[string]any{"endpoints": []string{"127.0.0.1:1"}, "user": "backup", "password": "env:PASSWORD"}
	n.vars["etcdkit_repository"] = map[string]any{"url": "/var/backups/etcd/", "keepDaily": 7, "keepByMember": true}
	n.vars["etcdkit_variables"] = map[string]any{"AWS_EC2_METADATA_DISABLED": "true", "PASSWORD": "sesame"}
	n.vars["etcdkit_jobs"] = map[string]any{"backup": map[string]any{}}
	n.play(0, "--check -vvv", "retention: keepDaily would be 7", "keepByMember would be true", "job backup: would be added")
}

func addACluster(t *testing.T, n *ansibleNode) {
	s3, endpoint := s3test.Start(t, s3test.Options{}), etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0]
	etcdtest.EnableAuth(t, etcdtest.Client(t, endpoint), "sesame")
	bucket := "s3://" + s3.Bucket(t)
	lab := map[string]any{"repository": map[string]any{"url": bucket + "/lab/", "keepMonthly": 3}, "job": map[string]any{"schedule": "daily"}}
	n.vars["etcdkit_repository"] = map[string]any{"url": bucket + "/prod/", "endpoint": s3.URL, "region": s3test.Region}
	n.vars["etcdkit_variables"] = map[string]any{"AWS_ACCESS_KEY_ID": s3.AccessKey, "AWS_SECRET_ACCESS_KEY": s3.SecretKey, "AWS_EC2_METADATA_DISABLED": "true", "LAB_PASSWORD": "sesame"}
	n.vars["etcdkit_jobs"], n.vars["etcdkit_clusters"] = map[string]any{"backup": map[string]any{}}, map[string]any{"lab": lab}
	n.play(2, "", "needs a context")

	lab["context"] = map[string]any{"endpoints": []string{endpoint}, "user": "root", "password": "env:LAB_PASSWORD"}
	n.play(0, "-vvv", "job backup: installed", "job backup-lab: installed")
	n.play(0, "", "changed=0")
	n.run(0, "etcdkit job run backup-lab; etcdkit job list backup-lab; etcdkit snapshot verify --context lab --identity backup.key", endpoint, "context lab", "daily", "using @lab")
	lab["repository"] = map[string]any{"url": bucket + "/lab/", "keepMonthly": 6}
	n.play(0, "--check", "retention of @lab: keepMonthly would be 6 (is 3)")
}

func changeTheSettings(t *testing.T, n *ansibleNode) {
	const state = "cat /etc/cron.d/etcdkit; sha256sum /etc/etcdkit/*"
	ca := certs.NewCA(t)
	s3 := s3test.Start(t, s3test.Options{CA: ca})
	variables := map[string]any{"AWS_ACCESS_KEY_ID": s3.AccessKey, "AWS_SECRET_ACCESS_KEY": "{{ vault_secret }}", "ODD": oddSecret}
	var posted clitest.LockedBuffer
	chat := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { fmt.Fprint(&posted, r.URL) }))
	t.Cleanup(chat.Close)
	const webhook = "/sesame?key=a&token=b%3D"
	jobs := map[string]any{"backup": map[string]any{"schedule": "hourly", "chat-url": chat.URL + webhook}, "health": map[string]any{}, "age": nil}
	n.vars["etcdkit_chat_url"] = chat.URL + "/sesame-for-all"
	n.vars["etcdkit_repository"] = map[string]any{"url": "s3://" + s3.Bucket(t) + "/etcd/", "endpoint": s3.URL, "region": s3test.Region}
	n.vars["etcdkit_store_ca_file"], n.vars["etcdkit_variables"], n.vars["etcdkit_jobs"] = ca.File, variables, jobs
	n.play(2, "", "etcdkit_variables uses vault_secret, which is undefined")

	n.vars["vault_secret"] = s3.SecretKey
	n.play(2, "", "age: {}", "schedule: off")
	n.run(0, "test ! -e /etc/etcdkit/jobs.yaml")

	delete(jobs, "age")
	n.play(0, "-vvv", "job backup: installed")
	if got, err := scheduler.ReadVariables(n.folder + "/etc/etcdkit/backup.env"); err != nil || got.Values["ODD"] != oddSecret {
		t.Errorf("the secret has not arrived unchanged: %v", err)
	}
	n.run(0, "etcdkit job run backup --test-chat")
	if posted.String() != webhook {
		t.Error("the test message has not arrived at the chat URL")
	}
	n.run(0, "etcdkit job run health --test-chat")
	if posted.String() != webhook+"/sesame-for-all" {
		t.Error("the test message has not arrived at the chat of all jobs")
	}
	n.play(0, "", "changed=0")
	n.run(0, "etcdkit job run backup; cp backup.key /etc/etcdkit/; etcdkit snapshot verify @main/latest --drill")

	// The jobs without the store pass their tests, and must be taken back as well.
	before := n.run(0, state)
	n.vars["vault_secret"], jobs["health"], jobs["second"] = "sesame", map[string]any{"schedule": "1h"}, map[string]any{"kind": "health"}
	n.play(2, "", "job backup: the job fails", "check AWS_ACCESS_KEY_ID", "earlier settings of this node are back")
	if after := n.run(0, state); after != before {
		t.Errorf("a failed play has changed the node from\n%s\nto\n%s", before, after)
	}
	n.run(0, "etcdkit job list --strict; etcdkit job run backup")

	n.vars["vault_secret"], n.vars["etcdkit_jobs"] = s3.SecretKey, map[string]any{"backup": map[string]any{"schedule": "6h", "chat-url": "none"}}
	n.play(0, "--check", "chat-url would be none (is (hidden))", "job backup: schedule would be 6h (is hourly)", "the job health is installed", "etcdkit_remove_unlisted")
	if n.run(0, state) != before {
		t.Error("check mode has changed the node")
	}
	n.play(0, "-e etcdkit_remove_unlisted=true", "schedule is now 6h", "job health: removed")

	n.vars["etcdkit_jobs"] = map[string]any{"backup": map[string]any{"schedule": "*/30 8-18 * * 1-5", "chat-url": "none"}}
	n.play(0, "", "schedule is now */30 8-18 * * 1-5 (was 6h)")
	n.play(0, "", "changed=0")
	n.run(0, "grep -x BACKUP_MAX_AGE=63h30m /etc/etcdkit/backup.env")
}

func changeTheRules(t *testing.T, n *ansibleNode) {
	const defaults = `keepDaily: 14 keepHourly: 48 keepLog: "7d" keepWeekly: 8 keepWithin: "24h"`
	n.vars["etcdkit_variables"], n.vars["etcdkit_jobs"] = map[string]any{}, map[string]any{"backup": map[string]any{}}
	setRules := func(rules string) {
		n.vars["etcdkit_repository"] = json.RawMessage(`{"url": "/var/backups/etcd/", ` + rules + `}`)
	}
	wantRules := func(want string) {
		t.Helper()
		if got := strings.Join(strings.Fields(n.run(0, "grep -E 'keep|maxSize' /etc/etcdkit/config.yaml || :")), " "); got != want {
			t.Errorf("got the rules %q, want %q", got, want)
		}
	}
	var saved []string // without the backups of test runs, which no rule counts
	save := func() {
		t.Helper()
		saved = append(saved, regexp.MustCompile(`/var/backups/\S+\.age`).FindString(n.run(0, "etcdkit job run backup")))
		n.run(0, hint.ShellLine(append([]string{"ls"}, saved...)...))
	}
	wantNoLoss := func(texts ...string) {
		t.Helper()
		n.play(0, "", texts...)
		save()
	}

	setRules(`"compress": "zstd"`)
	n.play(0, "")
	wantRules(defaults)
	save()
	save()

	setRules(`"keepMonthly": 12, "keepHourly": null`)
	n.play(0, "--check", "retention: keepMonthly would be 12 (is unset)", "retention: keepHourly would be unset (is 48)")
	wantNoLoss()
	wantRules(`keepDaily: 14 keepLog: "7d" keepMonthly: 12 keepWeekly: 8 keepWithin: "24h"`)

	// None of these selects backups, so all of them stay, as with 2d22cfcc.
	setRules(`"maxSize": "1GiB", "keepLog": "30d", "keepByMember": true, "keepDaily": null, "keepLast": 0`)
	wantNoLoss()
	wantRules(`keepByMember: true keepLast: 0 keepLog: "30d" maxSize: "1GiB"`)

	// The role of 2d22cfcc has written only the rules of the playbook. The default keepLog would shorten the change log.
	const asReleased = `sed -i -E '/keep|maxSize/d; s/^( +)url:.*/&\n\1keepLast: 50%s/' /etc/etcdkit/config.yaml`
	n.run(0, fmt.Sprintf(asReleased, ""))
	setRules(`"keepLast": 50`)
	wantNoLoss("not adding the default keepLog,")
	wantRules(`keepDaily: 14 keepHourly: 48 keepLast: 50 keepWeekly: 8 keepWithin: "24h"`)

	// Below a limit of the size, the backups that the defaults keep would displace older ones.
	n.run(0, fmt.Sprintf(asReleased, `\n\1maxSize: 1GiB`))
	setRules(`"keepLast": 50, "maxSize": "1GiB"`)
	wantNoLoss("not adding the default keepDaily,")
	wantRules(`keepLast: 50 maxSize: "1GiB"`)
}
