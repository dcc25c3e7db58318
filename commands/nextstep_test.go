package commands_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/nextstep"
)

func TestASuggestedCommandGetsTheFlagsThatItNeeds(t *testing.T) {
	t.Parallel()
	root := commands.Tree("etcdkit", &cli.Env{})
	flags := nextstep.Flags{
		Connection: []string{"--config=c", "--context=$a", "--endpoints=e", "--expect-cluster-id=1"},
		Store:      []string{"--s3-endpoint=s"},
		Endpoints:  []string{"e", "member:2379"},
		Tree:       func() *cobra.Command { return root },
	}
	added := strings.NewReplacer("{config}", "--config=c", "{context}", "--config=c '--context=$a'", "{store}", "--s3-endpoint=s",
		"{backups}", "--config=c '--context=$a' --endpoints=e", "{all}", "--config=c '--context=$a' --endpoints=e --expect-cluster-id=1")
	for _, line := range []string{
		"  etcdkit {all} get 'my etcdkit get x' && sudo etcdkit {all} get etcdkit",
		"etcdkit {all} get k --raw | etcdkit kube decode",
		"etcdkit {all} snapshot save member.db && etcdkit secrets scan member.db",
		"etcdkit {all} secrets scan --decrypt-check",
		"etcdkit {backups} snapshot verify REPO --latest && etcdkit {all} secrets scan REPO",
		"etcdkit {backups} snapshot prune s3://b/p/ --keep-last 1 {store}",
		"etcdkit {context} snapshot list s3://b/p/ {store} | grep s3://b",
		"etcdkit snapshot verify s3://b/p/ --s3-endpoint other",
		"etcdkit {config} snapshot restore @main/latest",
		"etcdkit snapshot restore @main/latest --config other",
		"etcdkit {config} config get-contexts",
		"etcdkit {all} db du", "etcdkit {context} db keys latest", "etcdkit db info file.db",
		"etcdkit {context} --endpoints=https://member:2379 health", "etcdkit --endpoints=other health", "etcdkit --endpoints=e,other health",
		"etcdkit --endpoints=other --cert=c user list", "etcdkit --discover=k3s --endpoints=other health",
		"etcdkit help exit-codes", "etcdkit options", "etcdkit disk check", "chown etcdkit file",
	} {
		want := added.Replace(line)
		if got := flags.Complete(regexp.MustCompile(` \{\w+\}`).ReplaceAllString(line, "")); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		if again := flags.Complete(want); again != want {
			t.Errorf("completed twice: %s", again)
		}
	}
}

func TestOnlyATypedContextGoesToUnknownEndpoints(t *testing.T) {
	t.Parallel()
	for want, flags := range map[string]nextstep.Flags{
		"etcdkit health --endpoints other":                {Context: "prod", Endpoints: []string{"e"}},
		"etcdkit --context=prod health --endpoints e":     {Context: "prod", Endpoints: []string{"e"}},
		"etcdkit --context=prod health --endpoints other": {Connection: []string{"--context=prod"}, IsContextTyped: true},
	} {
		if got := flags.Complete(strings.Replace(want, " --context=prod", "", 1)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
