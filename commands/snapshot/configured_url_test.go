package snapshot_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

func TestAURLReachesTheStoreOfItsRepositoryButDoesNotDeleteThere(t *testing.T) {
	t.Parallel()
	server, dir := s3test.Start(t, s3test.Options{}), t.TempDir()
	server.Setenv(t)
	url, config := "s3://"+server.Bucket(t)+"/etcd/", filepath.Join(dir, "config.yaml")
	if err := os.WriteFile(config, []byte("repositories: {main: {url: '"+url+"', endpoint: '"+server.URL+"', region: "+s3test.Region+", keepLast: 1}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	alias := strings.Replace(server.URL, "127.0.0.1", "localhost", 1) // another endpoint, as far as etcdkit knows
	places := strings.NewReplacer("REPO/", url, "SERVER", server.URL, "ALIAS", alias, "DIR", dir)
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	const plan = " --dry-run --data-dir DIR/d --initial-cluster a=http://127.0.0.1:1,b=http://127.0.0.1:2"
	for _, c := range []struct {
		variable, line string
		code           int
		want, not      string
	}{
		{"", "save REPO/", 0, "settings of @main, which has this URL: s3-endpoint, s3-region", "Pruned"},
		{"", "save REPO/", 0, "Saved", "Pruned"},
		{"", "prune REPO/ --keep-last 1", 5, "write @main", ""},
		{"", "save REPO/ --keep-last 1", 5, "write @main", "Saved"},
		{"", "delete REPO/latest --yes --force", 5, "write @main", ""},
		{"", "list REPO/", 0, "using these", ""},
		{"", "list REPO/ --s3-endpoint ALIAS", 0, "names another endpoint", "using these"},
		{"AWS_ENDPOINT_URL=ALIAS", "list REPO/", 0, "names another endpoint", "using these"},
		{"AWS_PROFILE=other", "list REPO/ --s3-endpoint SERVER/", 0, "using these", ""},
		// The commands of a plan work on a machine without this file and these variables.
		{"", "restore @main/latest" + plan, 0, "--s3-endpoint=SERVER", "@main"},
		{"", "restore REPO/latest" + plan, 0, "--s3-region=" + s3test.Region, "--config"},
		{"ETCDKIT_S3_ENDPOINT=ALIAS", "restore REPO/latest" + plan, 0, "--s3-endpoint=ALIAS", server.SecretKey},
		{"AWS_ENDPOINT_URL_S3=ALIAS", "restore REPO/latest" + plan, 0, "--s3-endpoint=ALIAS", server.SecretKey},
		{"AWS_ENDPOINT_URL=SERVER", "prune REPO/ --keep-last 1", 0, "deleted ", ""},
	} {
		var out strings.Builder
		args := strings.Fields(places.Replace("etcdkit snapshot " + c.line))
		env := clitest.NewEnv(t, args, &out, &out)
		env.Environ = append(env.Environ, "ETCDKIT_CONFIG="+config, "ETCDKIT_ENDPOINTS="+endpoint, places.Replace(c.variable))
		code := commands.Main(t.Context(), args, env)
		if code != c.code || !strings.Contains(out.String(), places.Replace(c.want)) || (c.not != "" && strings.Contains(out.String(), c.not)) {
			t.Errorf("%s %s: exit code %d, want %d and %q:\n%s", c.variable, c.line, code, c.code, c.want, strings.ReplaceAll(out.String(), server.SecretKey, "SECRET"))
		}
	}
}
