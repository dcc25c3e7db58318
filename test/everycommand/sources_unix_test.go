//go:build unix

package everycommand_test

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/s3test"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// sourceCommand is a command line with SOURCE. NEW is a path that does not exist.
type sourceCommand struct {
	line    string
	accepts sources.Kind
	shows   string // a pattern; REVISION and STATE are those of the source
	// readsLog means that a whole repository stands for the end of its change log.
	readsLog bool
}

func TestEveryFormOfSourceOpens(t *testing.T) {
	t.Parallel()
	checkSources(t, []sourceCommand{{"db keys SOURCE", sources.Databases, `shop/STATE`, true}})
}

func TestLongEveryCommandAgreesOnEveryFormOfSource(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	const backups = sources.Repositories | sources.Backup
	checkSources(t, []sourceCommand{
		{"snapshot restore SOURCE --data-dir NEW -o json", sources.Databases | sources.Pipe, `"sourceRevision": ?REVISION,`, false},
		{"snapshot rescue SOURCE -o json", sources.Stored, `"revision": ?REVISION,`, false},
		{"snapshot status SOURCE", sources.Stored, `revision +REVISION,`, false},
		{"hashkv SOURCE", sources.Stored, `, REVISION, `, false},
		{"secrets scan SOURCE -o json", sources.Stored, `"/registry"`, false},
		{"snapshot verify SOURCE --no-record -o json", sources.Files | backups, `"result": ?"ok"`, false},
		{"snapshot copy SOURCE NEW/ -o json", sources.Files | backups, `"copied": ?true`, false},
		{"snapshot show SOURCE -o json", backups, `"revision": ?REVISION,`, false},
		{"snapshot delete SOURCE latest --dry-run --force", backups, `would delete`, false},
		{"snapshot list SOURCE -o json", sources.Repositories, `"revision": ?REVISION,`, false},
		{"snapshot age SOURCE -o json", sources.Repositories, `"newest": ?"2`, false},
		{"snapshot prune SOURCE --keep-last 1 --dry-run -o json", sources.Repositories, `"name": ?"2`, false},
		{"db info SOURCE -o json", sources.Databases, `"revision": ?REVISION,`, false},
		{"db keys SOURCE", sources.Databases, `shop/STATE`, true},
		{"db get SOURCE /registry/configmaps/shop/STATE", sources.Databases, `ConfigMap`, true},
		{"db du SOURCE", sources.Databases, `/registry`, true},
		{"db diff SOURCE SOURCE", sources.Databases, `no differences`, true},
		{"db history SOURCE /registry/configmaps/shop/STATE", sources.Databases, `REVISION .*created`, true},
		{"db put-back SOURCE --prefix /registry/configmaps/shop/STATE --dry-run -o json", sources.Databases, `: ?1,`, true},
		{"db wal SOURCE", sources.DataDir, `member`, false},
		{"db rank SOURCE -o json", sources.DataDir | sources.File | sources.Pipe, `"revision": ?REVISION,`, false},
		{"kube get configmaps -n shop --from SOURCE", sources.Databases, `STATE +0 +\d+[dy]`, true},
		{"kube describe configmap STATE -n shop --from SOURCE", sources.Databases, `Name: +STATE`, true},
		{"kube events -n shop --from SOURCE", sources.Databases, `no objects found in namespace shop`, true},
		{"kube api-resources --from SOURCE", sources.Databases, `configmaps`, true},
		{"kube du --from SOURCE", sources.Databases, `configmaps`, true},
		{"kube history configmap STATE -n shop --from SOURCE", sources.Databases, `REVISION .*created`, true},
		{"kube diff SOURCE SOURCE", sources.Databases, `no differences`, true},
		{"kube extract NEW --from SOURCE", sources.Databases, `of revision REVISION `, true},
	})
}

func TestLongAPlaygroundStartsFromEveryFormOfSource(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	checkSources(t, []sourceCommand{
		{"playground --from SOURCE -- etcdkit get /registry --prefix --keys-only", sources.Databases, `shop/STATE`, true},
	})
}

func checkSources(t *testing.T, all []sourceCommand) {
	run, forms := sourceForms(t)
	for _, c := range all {
		checkFilesThatStandForOthers(t, run, c, forms)
		for text, kind := range forms {
			state, revision := "saved", "3"
			if kind == sources.Moment || (kind == sources.Repository && c.readsLog) {
				state, revision = "logged", "4"
			}
			fill := strings.NewReplacer("SOURCE", text, "NEW", t.TempDir()+"/new", "STATE", state, "REVISION", revision).Replace
			want, succeeds := fill(c.shows), true
			switch {
			case kind == sources.Pipe && c.accepts.Has(kind):
				continue // it needs a writer, and has tests of its own
			case strings.HasPrefix(c.line, "snapshot restore") && (kind == sources.Repository || strings.HasSuffix(text, "latest")):
				want, succeeds = "this backup ends at revision 3, but the change log continues up to revision 4", false
			case c.accepts.Has(kind), c.accepts.Has(sources.Repository) && strings.HasSuffix(text, "/latest"):
			case kind.Has(sources.DataDir|sources.Object) && c.accepts.Has(sources.Repository) && !c.accepts.Has(sources.File):
				continue // any folder and any prefix is a repository without backups
			default:
				want, succeeds = "is "+kind.String()+", ", false
				if !c.accepts.Has(sources.Backup) && (!c.accepts.Has(sources.Repository) || !strings.Contains(text, "/")) && !filepath.IsAbs(text) {
					want = "error" // the command knows no store or no default repository
				}
			}
			code, out := run(fill(c.line))
			isUnproven := code == 4 && kind == sources.DataDir && strings.Contains(out, "integrity unknown")
			if (code == 0 || isUnproven) != succeeds || !regexp.MustCompile(want).MatchString(out) {
				t.Errorf("%s: exit code %d, want %q:\n%s", fill(c.line), code, want, out)
			}
		}
	}
}

// checkFilesThatStandForOthers passes a manifest, and archives that have more than one database.
func checkFilesThatStandForOthers(t *testing.T, run func(string) (int, string), c sourceCommand, forms map[string]sources.Kind) {
	if !c.accepts.Has(sources.Packed) {
		return
	}
	var dir string
	for text, kind := range forms {
		if kind == sources.File {
			dir = filepath.Dir(text) + "/"
		}
	}
	for name, want := range map[string]string{
		"plain.db.json": c.shows,
		"two.tar":       `several databases: "plain.db", "packed.db.zst"`,
		"data.tar":      "has a data directory",
	} {
		target := t.TempDir() + "/new"
		fill := strings.NewReplacer("SOURCE", dir+name, "NEW", target, "STATE", "saved", "REVISION", "3").Replace
		code, out := run(fill(c.line))
		isRefused := strings.HasSuffix(name, ".tar")
		left, _ := os.ReadDir(target)
		if (code != 0) != isRefused || code == 3 || (isRefused && len(left) > 0) || !regexp.MustCompile(fill(want)).MatchString(strings.ReplaceAll(out, `\"`, `"`)) {
			t.Errorf("%s: exit code %d, and %d files, want %q:\n%s", fill(c.line), code, len(left), fill(want), out)
		}
	}
}

// sourceForms stores revision 3 in every way, and revision 4 in the change logs.
func sourceForms(t *testing.T) (run func(line string) (int, string), forms map[string]sources.Kind) {
	server, dir := s3test.Start(t, s3test.Options{}), t.TempDir()+"/"
	server.Setenv(t)
	bucket, endpoint := server.Bucket(t), etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.WriteFile(dir+"config.yaml", []byte("repositories: {main: {url: '"+dir+"repo/'}}"), 0o600))
	environ := append(clitest.Environ(t, []string{"etcdkit"}), "AWS_EC2_METADATA_DISABLED=true", "AWS_ENDPOINT_URL="+server.URL, "AWS_REGION="+s3test.Region,
		"ETCDKIT_CONFIG="+dir+"config.yaml", "ETCDKIT_ENDPOINTS="+endpoint)
	run = func(line string) (int, string) {
		var out clitest.LockedBuffer
		env := clitest.NewEnv(t, nil, &out, &out)
		env.Environ = environ
		return commands.Main(t.Context(), strings.Fields("etcdkit "+line), env), out.String()
	}
	do := func(line string) {
		t.Helper()
		if code, out := run(line); code != 0 {
			t.Fatalf("%s: exit code %d:\n%s", line, code, out)
		}
	}
	put := func(key, kind, namespace string) {
		do(fmt.Sprintf(`put --force --yes /registry/%s {"apiVersion":"v1","kind":%q,"metadata":{"name":%q,"namespace":%q,"creationTimestamp":"2020-01-01T00:00:00Z"}}`, key, kind, path.Base(key), namespace))
	}
	put("namespaces/shop", "Namespace", "")
	put("configmaps/shop/saved", "ConfigMap", "shop")
	do("snapshot save @main")
	do("snapshot save " + dir + "plain.db --label a=b")
	do("snapshot save " + dir + "packed.db.zst --compress zstd")
	do("snapshot restore " + dir + "plain.db --bump-revision none --data-dir " + dir + "data")
	tar := need.Program(t, "tar")
	check(exec.CommandContext(t.Context(), tar, "-C", dir, "-cf", dir+"two.tar", "plain.db", "packed.db.zst").Run())
	check(exec.CommandContext(t.Context(), tar, "-C", dir, "-cf", dir+"data.tar", "data").Run())
	check(os.Symlink("member", dir+"data/member.old"))
	check(syscall.Mkfifo(dir+"pipe", 0o600))
	_, err := server.Client(t).FPutObject(t.Context(), bucket, "other/packed", dir+"packed.db.zst", minio.PutObjectOptions{})
	check(err)

	put("configmaps/shop/logged", "ConfigMap", "shop")
	repo := store.NewFolder(dir + "repo")
	saved, err := repository.List(t.Context(), repo, "")
	check(err)
	b, id := saved[0], repository.ShortID(saved[0].Name)
	changes := snapshottest.Changes(t, snapshottest.Take(t, etcdtest.Client(t, endpoint)), b.Revision)
	logged := time.Now()
	snapshottest.Archive(t, repo, changelog.Origin{ClusterID: b.ClusterID, Lineage: b.Lineage}, changes, func(int64) time.Time { return logged })
	url, likeCluster, likeID := "s3://"+bucket+"/etcd/", dir+"x/0123456789abcdef/", "s3://"+bucket+"/etcd/20260131"
	for _, to := range []string{url, likeCluster, likeID + "/"} {
		do("snapshot copy @main " + to + " --allow-clear-text")
	}
	forms = map[string]sources.Kind{}
	for kind, texts := range map[sources.Kind][]string{
		sources.File:       {dir + "plain.db"},
		sources.Packed:     {dir + "packed.db.zst"},
		sources.Object:     {"s3://" + bucket + "/other/packed"},
		sources.Pipe:       {dir + "pipe"},
		sources.DataDir:    {dir + "data", dir + "data/member", dir + "data/member.old/"},
		sources.Repository: {dir + "repo", dir + "repo/" + b.ClusterID + "/", "@main", url, likeCluster, likeID},
		sources.Backup:     {dir + "repo/latest", "@main/" + b.ClusterID + "/" + b.Name, url + id, likeCluster + id, "latest", id},
		sources.Moment:     {dir + "repo/@4", url + b.ClusterID + "/@end", likeCluster + "@end", "@main/@" + logged.Format(time.RFC3339Nano), "@end"},
	} {
		for _, text := range texts {
			forms[text] = kind
		}
	}
	return run, forms
}
