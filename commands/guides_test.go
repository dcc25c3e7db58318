package commands_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/commandstest"
	"github.com/etcdkit/etcdkit/internal/kube/sample"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/internal/testing/tempdir"
)

// guideCommand is a command line of a guide.
type guideCommand struct {
	where  string   // file and line
	line   string   // without its prompt, continued lines joined
	notRun string   // why it is not run, from the comment before its block
	output []string // the lines that the guide shows below it
}

// guideCommands returns the command lines in a guide's code blocks, fenced or
// indented. A comment before a block keeps it from being run:
//
//	<!-- not run: a reason -->
func guideCommands(t *testing.T, path string) []guideCommand {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var all []guideCommand
	fence, block, notRun := "", false, "" // whether a block is open, and what its comment says
	lines := strings.Split(string(raw), "\n")
	for i := 0; i < len(lines); i++ {
		text := strings.TrimSpace(lines[i])
		indented := strings.HasPrefix(lines[i], "    ")
		switch {
		case strings.HasPrefix(text, "```"):
			if fence == "" {
				fence, block = text, true
			} else {
				fence, notRun = "", ""
			}
			continue
		case fence == "" && strings.HasPrefix(text, "<!-- not run: "):
			notRun, block = strings.TrimSuffix(strings.TrimPrefix(text, "<!-- not run: "), " -->"), false
			continue
		case fence == "" && !indented:
			if text != "" && block {
				notRun = ""
			}
			continue
		}
		block = true
		if fence == "```console" && !strings.HasPrefix(text, "$ ") {
			continue // what a command prints
		}
		where := filepath.Base(path) + ":" + strconv.Itoa(i+1)
		for strings.HasSuffix(text, `\`) && i+1 < len(lines) {
			i++
			text = strings.TrimSuffix(text, `\`) + strings.TrimSpace(lines[i])
		}
		if line := regexp.MustCompile(`^(\$ )?(sudo )?(bin/)?`).ReplaceAllString(text, ""); regexp.MustCompile(`^(printf .*\| )?etcdkit `).MatchString(line) {
			all = append(all, guideCommand{where, line, notRun, sampleOutput(fence, lines[i+1:])})
		}
	}
	return all
}

// sampleOutput returns the lines of a console block up to the next command.
func sampleOutput(fence string, rest []string) []string {
	if fence != "```console" {
		return nil
	}
	return rest[:slices.IndexFunc(rest, func(line string) bool { return strings.HasPrefix(line, "$ ") || strings.HasSuffix(line, "```") })]
}

// guides are the pages whose commands are run, those that belong together on
// one cluster.
func guides() []string {
	return []string{
		"../README.md", "../docs/getting-started.md", "../docs/restore.md", "../docs/restore-details.md", "../docs/backups.md", "../docs/backup-details.md",
		"../docs/health.md", "../docs/health-details.md", "../docs/configuration-details.md",
		"../docs/files.md", "../docs/maintenance.md", "../docs/members.md", "../docs/disaster-recovery.md", "../docs/tls-and-auth.md", "../docs/disk.md",
		"../docs/configuration.md", "../docs/from-etcdctl.md", "../docs/json.md", "../docs/monitoring.md",
		"../docs/from-cron.md", "../docs/from-etcd-defrag.md", "../docs/from-k3s.md", "../docs/from-etcd-backup-restore.md", "../docs/kubeadm-to-s3.md",
	}
}

func TestCommandsInGuidesAreCommandLines(t *testing.T) {
	t.Parallel()
	for _, page := range append(guides(), "../docs/archive.md", "../docs/kubeadm-restore.md", "../docs/secrets.md", "../docs/kube.md", "../docs/kube-details.md", "../docs/kube-extract.md", "../docs/from-auger.md", "../docs/top.md", "../docs/troubleshooting.md") {
		for _, c := range guideCommands(t, page) {
			_, line, _ := strings.Cut(c.line, "etcdkit ")
			t.Run(c.where, func(t *testing.T) { commandstest.CheckLine(t, shellWords(line)) })
		}
	}
}

// Runs the commands of each guide as they stand, in their order, but for places
// that are not on this machine: addresses, certificates, folders, a bucket.
func TestTheCommandsOfTheGuidesWork(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3})
	objects := fillWithSample(t, etcdtest.Client(t, cluster.Endpoints()...))
	sh := newGuideShell(t, cluster)
	sh.write(t, "encryption.yaml", string(objects.EncryptionConfig()))
	for _, page := range guides() {
		t.Run(filepath.Base(page), func(t *testing.T) { sh.run(t, page) })
	}
}

func TestTheCommandsOfTheSecretsGuideWork(t *testing.T) {
	t.Parallel()
	// The guide looks into the file right after a write.
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--backend-batch-interval=1ms"}})
	sh := newGuideShell(t, cluster)
	backup, err := os.ReadFile("../internal/testing/snapshottest/testdata/kubernetes.db") // the cluster's own has no objects
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(sh.dir, "backup.db"), backup, 0o600); err != nil {
		t.Fatal(err)
	}
	sh.run(t, "../docs/secrets.md")
}

func TestTheCommandsOfTheKubernetesGuideWork(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	objects := fillWithSample(t, client)
	sh := newGuideShell(t, cluster)
	sh.write(t, "encryption-config.yaml", string(objects.EncryptionConfig()))
	sh.write(t, "config.yaml", "repositories: {main: {url: "+sh.dir+"/main/}}\n")
	sh.env = append(sh.env, "ETCDKIT_CONFIG="+filepath.Join(sh.dir, "config.yaml"))
	if code, out := sh.sh(t, "etcdkit snapshot save @main"); code != 0 {
		t.Fatalf("exit code %d\n%s", code, out)
	}
	go objects.Run(t.Context(), client)
	sh.run(t, "../docs/from-auger.md")
	sh.run(t, "../docs/kube.md")
	sh.run(t, "../docs/kube-details.md")
}

// fillWithSample writes the objects of the playground to a cluster.
func fillWithSample(t *testing.T, client *clientv3.Client) *sample.Cluster {
	t.Helper()
	objects, err := sample.NewCluster(time.Now())
	if err == nil {
		err = objects.Fill(t.Context(), client)
	}
	if err != nil {
		t.Fatal(err)
	}
	return objects
}

// guideShell is where the commands of guides run.
type guideShell struct {
	dir, recipient string
	env            []string
	restores       int
}

func newGuideShell(t *testing.T, cluster *etcdtest.Servers) *guideShell {
	t.Helper()
	dir := tempdir.New(t) // a guide measures the disk
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	installed(t, dir)
	if err := os.WriteFile(filepath.Join(dir, "key.txt"), []byte(identity.String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	keyFiles(t, dir, "etcd")
	sh := &guideShell{dir: dir, recipient: identity.Recipient().String(), env: []string{
		"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir, "XDG_STATE_HOME=" + dir + "/state", "DIR=" + cluster.Members[0].DataDir,
		"ETCDKIT_ENDPOINTS=" + strings.Join(cluster.Endpoints(), ","),
		"ETCDKIT_COMMAND_TIMEOUT=1m", // for a loaded machine
	}}
	for _, line := range []string{ // what guides take for granted
		"etcdkit snapshot save backup.db",
		"mkdir -p bucket && etcdkit snapshot save bucket/backups/etcd/",
		"etcdkit snapshot restore backup.db --data-dir m1 --name m1",
	} {
		if code, out := sh.sh(t, line); code != 0 {
			t.Fatalf("%s: exit code %d\n%s", line, code, out)
		}
	}
	return sh
}

// write creates a file that a guide takes for granted.
func (sh *guideShell) write(t *testing.T, name, content string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(sh.dir, name), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func (sh *guideShell) run(t *testing.T, page string) {
	t.Helper()
	for _, c := range guideCommands(t, page) {
		if c.notRun != "" {
			t.Logf("%s: not run: %s", c.where, c.notRun)
			continue
		}
		line := sh.here(c.line)
		code, out := sh.sh(t, line)
		if !slices.Contains(allowed(line), code) {
			t.Errorf("%s: %s: exit code %d\n%s", c.where, line, code, out)
		}
	}
}

// allowed returns the exit codes that a command may end with: those that judge
// may be right about this machine.
func allowed(line string) []int {
	for _, judging := range []string{"etcdkit health", "etcdkit secrets scan", "etcdkit disk check", "etcdkit kube diff"} {
		if strings.Contains(line, judging) {
			return []int{0, 3}
		}
	}
	return []int{0}
}

// here puts what is on this machine into a line.
func (sh *guideShell) here(line string) string {
	sh.restores++
	fresh := "--data-dir restored-" + strconv.Itoa(sh.restores)
	line = regexp.MustCompile(`--data-dir \S+`).ReplaceAllString(line, fresh)
	line = regexp.MustCompile(` --(endpoints|cacert|cert|key|initial-cluster-token) \S+`).ReplaceAllString(line, "")
	line = regexp.MustCompile(`/[0-9a-f]{16}/[0-9a-f]{8} `).ReplaceAllString(line, "/latest ") // a backup that a plan names
	line = regexp.MustCompile(`(/mnt/m\d\S*/etcd( |$))+`).ReplaceAllString(line, "m1 ")
	return strings.NewReplacer(
		"s3://", "bucket/", "/var/backups/", "folder/", "/var/lib/etcd", "m1", "/root/", "", "/etc/kubernetes/encryption.yaml", "encryption.yaml", "/etc/etcdkit/sign.key", "etcd.key", "age1...", sh.recipient,
		"SOURCE", "backup.db", "kube writers", "kube writers --for 2s",
	).Replace(line)
}

func (sh *guideShell) sh(t *testing.T, line string) (code int, out string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec 2>&1; "+line)
	cmd.WaitDelay = time.Minute // a busy machine reads the rest of the output late
	cmd.Dir, cmd.Env = sh.dir, sh.env
	b, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode(), string(b)
	}
	if err != nil {
		t.Fatal(err)
	}
	return 0, string(b)
}
