package kube_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// Shells offer what exists, and file names only where a file can stand.
func TestCompletionOffersWhatExists(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	fillMixed(t, etcdtest.Client(t, endpoint))
	const files, folders, nothing = ":0", ":16", ":4"
	for line, want := range map[string]string{
		"kube get pods -n |":                  "team-a " + nothing,
		"kube get -o |":                       "yaml name wide jsonpath= :6", // no space after =
		"kube get |":                          "all pods deployments widgets " + nothing,
		"kube history |":                      "deployments " + nothing,
		"kube history deploy -n team-a |":     "web " + nothing,
		"kube history -n team-a |deployment/": "deployment/web " + nothing,
		"kube extract |":                      folders,
		"kube extract dir -n |":               "team-a " + nothing,
		"kube extract dir -n team-a cm |":     "app " + nothing,
		"kube diff |":                         "live",
		"kube diff |x":                        files,
		"kube get |pods,dep":                  "pods,deployments " + nothing,
		"kube get |pods,sv":                   "pods,svc " + nothing,
		"kube get pods -n |team-a,":           "team-a,team-b " + nothing,
		"kube diff a b --resource |":          "configmaps " + nothing,
		"kube get pods --rev |":               nothing,
		"kube get pods --from |":              files,
		"kube du --by |":                      "namespace " + nothing,
		"kube writers |":                      nothing,
		"health --require |":                  "metrics hash " + nothing,
		"health --cacert |":                   files,
		"put key |":                           nothing,
		"snapshot status |":                   files,
		"move-leader --command-timeout |":     nothing,
	} {
		before, typed, _ := strings.Cut(line, "|")
		args := append([]string{"etcdkit", "__completeNoDesc"}, strings.Fields(before)...)
		// The endpoint comes from a variable: a flag would stand before the word to complete.
		var out bytes.Buffer
		offersAll := func(context.Context) bool {
			out.Reset()
			env := clitest.NewEnv(t, args, &out, io.Discard)
			env.Environ = append(env.Environ, "ETCDKIT_ENDPOINTS="+endpoint)
			code := commands.Main(t.Context(), append(args, typed), env)
			offered := strings.Fields(out.String())
			return code == 0 && !slices.ContainsFunc(strings.Fields(want), func(word string) bool { return !slices.Contains(offered, word) })
		}
		etcdtest.Until(t, fmt.Sprintf("%q after %q", want, line), offersAll)
	}
}

// Many servers lack the package bash-completion, whose functions the script of cobra calls.
func TestBashCompletesWithoutThePackage(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	fillMixed(t, etcdtest.Client(t, endpoint))
	dir := t.TempDir()
	clitest.Installed(t, dir)
	for words, want := range map[string]string{
		"etcdkit kube get configmaps -n tea":            "<team-a><team-b>",
		"etcdkit kube get cm --namespace = tea":         "<team-a><team-b>",
		"etcdkit kube get pods,deplo":                   "<pods,deployments>",
		"etcdkit --endpoints http : //x kube history d": "<daemonsets",
	} {
		// Bash splits words at = and :, and the line has no spaces there.
		line := strings.NewReplacer(" = ", "=", " : ", ":").Replace(words)
		etcdtest.Until(t, want+" after "+line, func(ctx context.Context) bool {
			cmd := exec.CommandContext(ctx, "bash", "--noprofile", "--norc", "-c", `source <(etcdkit completion bash)
			COMP_LINE=$1 COMP_POINT=${#1} COMP_WORDS=($2) COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
			__start_etcdkit 2>errors; printf '<%s>' "${COMPREPLY[@]}"; grep 'not found' errors`, "bash", line, words)
			cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir, "ETCDKIT_ENDPOINTS=" + endpoint, "ETCDKIT_CONFIG=none"}
			cmd.Env = append(cmd.Env, clitest.Patient()...)
			out, _ := cmd.CombinedOutput() // grep finds nothing
			if strings.Contains(string(out), "not found") {
				t.Fatalf("%s: got %s", line, out)
			}
			return strings.HasPrefix(string(out), want)
		})
	}
}
