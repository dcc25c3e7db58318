package snapshot_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// linesWithMain has a line for each command that opens a repository. Those of node need a node, and have their test there.
var linesWithMain = []string{
	"db diff @main @main/latest",
	"db du @main",
	"db get @main a",
	"db history @main a",
	"db info @main",
	"db keys @main",
	"db put-back @main --prefix a --dry-run",
	"hashkv @main/latest",
	"health --upgrade-to 3.7 --repository @main",
	"kube api-resources --from @main",
	"kube describe pods --from @main",
	"kube diff @main live",
	"kube du --from @main",
	"kube events --from @main",
	"kube extract objects --from @main",
	"kube get pods --from @main",
	"kube history pods a --from @main",
	"playground --from @main/latest -- true",
	"secrets scan @main",
	"snapshot age @main",
	"snapshot check-store @main",
	"snapshot copy @main copy/",
	"snapshot copy copy/ @main",
	"snapshot delete @main 0123abcd --dry-run",
	"snapshot list @main",
	"snapshot prune @main",
	"snapshot restore @main/latest --data-dir restored",
	"snapshot rescue restored @main --to rescued.db",
	"snapshot save @main",
	"snapshot show @main",
	"snapshot status @main/latest",
	"snapshot verify @main",
	"snapshot init @main",
	"snapshot archive @main", // last, because it ends only if the store denies everything
}

func TestEveryCommandAsksOnlyTheStoreOfMain(t *testing.T) {
	t.Parallel()
	s3, endpoint := s3test.Start(t, s3test.Options{}), etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	for file, edit := range map[string]string{
		"config.yaml": "sed -i /AWS_ENDPOINT_URL/d etc/etcdkit/backup.env",
		"backup.env":  "etcdkit config set-repository main --config etc/etcdkit/config.yaml --unset s3-endpoint,s3-region", // as earlier releases left it
	} {
		t.Run("endpoint in "+file, func(t *testing.T) {
			run, own, byDefault := cronNode(t), faultproxy.NewHTTP(t, s3.URL), faultproxy.NewHTTP(t, s3.URL)
			withKeys := "env " + hint.ShellLine(s3.Environ()...) + " "
			run(0, "mkdir .aws; printf '[default]\\nendpoint_url="+byDefault.URL+"' >.aws/config")
			run(0, withKeys+"AWS_ENDPOINT_URL="+own.URL+" etcdkit snapshot init s3://"+s3.Bucket(t)+"/etcd/ --endpoints "+endpoint+"\n"+edit)
			for _, line := range linesWithMain {
				if strings.HasPrefix(line, "snapshot archive") {
					own.Add(faultproxy.Rule{Status: http.StatusForbidden, Code: "AccessDenied"})
				}
				ownBefore, defaultBefore := len(own.Requests()), len(byDefault.Requests())
				out := run(0, withKeys+"etcdkit "+line+" || true") // the backup lacks what many of them look for
				if right, wrong := len(own.Requests())-ownBefore, len(byDefault.Requests())-defaultBefore; right == 0 || wrong > 0 {
					t.Errorf("%s: %d requests to the store of @main, and %d to the default one\n%s", line, right, wrong, out)
				}
			}
			run(1, "etcdkit snapshot list @main", "endpoint "+own.URL+", credentials from AWS_ACCESS_KEY_ID in ", "etc/etcdkit/backup.env")
		})
	}
}

func TestEveryCommandWithAStoreHasALineWithMain(t *testing.T) {
	t.Parallel()
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		name := strings.TrimPrefix(cmd.CommandPath(), "etcdkit ")
		opensStore := cmd.Flags().Lookup("s3-endpoint") != nil && !slices.Contains([]string{"config set-repository", "node rebuild", "node restore"}, name)
		if opensStore && !slices.ContainsFunc(linesWithMain, func(line string) bool { return strings.HasPrefix(line, name+" ") }) {
			t.Errorf("linesWithMain lacks %s", name)
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(commands.Tree("etcdkit", &cli.Env{}))
}
