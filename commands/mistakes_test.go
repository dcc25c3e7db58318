package commands_test

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestAMistakeGetsTheNearestCommandOrFlag(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"helath":                       "did you mean:\n  etcdkit health\n",
		"helth --strict":               "did you mean:\n  etcdkit health\n",
		"snapshot backup b/ --cluster": "etcdkit snapshot save TARGET",
		"get pods -A":                  "etcdkit kube get pods -A",
		"get pods -n shop":             "etcdkit kube get pods -n shop",
		"get -nshop po web -o yaml":    "etcdkit kube get po web -n shop -o yaml",
		"get po --password x -l a=b":   "etcdkit kube get po -l a=b",
		"du":                           "etcdkit kube du",
		"help exit-codes":              "",
		"help environment":             "",
		"help troubleshooting":         "",
		"help exitcodes":               "etcdkit help exit-codes",
		"snapshots":                    "use:\n  etcdkit snapshot list REPO\n",
		"snapshot lst":                 "did you mean:\n  etcdkit snapshot list\n",
		"snapshot":                     "",
		"de k1":                        `"de" is ambiguous: defrag, defrag-all, del`,
		"kube gte pods":                "did you mean:\n  etcdkit kube get\n",
		"completion":                   "missing argument SHELL: want bash, zsh, fish or powershell",
		"snapshot pru /x/":             `"etcdkit snapshot prune" cannot be abbreviated, because it deletes something`,
		"alarm rec":                    `"etcdkit alarm recover" cannot be abbreviated`,
		"member repl m1":               `"etcdkit member replace" cannot be abbreviated`,
		"mem li --hepl":                "did you mean --help?",
		"db compare a b":               "etcdkit db rank DIR...",
		"db get a.db --prefix b":       "etcdkit db keys SOURCE --prefix PREFIX",
		"health --format=json":         "for example: -o json",
		"kube describe pods --watch":   "etcdkit kube get RESOURCE --watch",
		"kube describe pods -w":        "-w does not watch",
		"kube get pods --from x -w":    "requires a live cluster",
		"kube get -w node --from x":    "requires a live cluster",
		"kube get pods -Aw --from=x":   "requires a live cluster",
		"kube get pods -o jsno":        "did you mean json?",
		"kube get pods -o csv":         "invalid output format",
		"ls":                           "use:\n  etcdkit db du --prefix PREFIX --depth 2\n",
		"qqqqqqq":                      "list the commands:\n  etcdkit --help\n",
		"health --wathc 5s":            "did you mean --watch?",
		"health --version":             "use:\n  etcdkit version\n",
		"--version":                    "",
		"help nonsense":                `unknown command "nonsense" for "etcdkit"`,
		"help health nonsense":         `unknown command "nonsense" for "etcdkit health"`,
		"helath -h":                    "etcdkit health",
		"snapshot nonsense --help":     `unknown command "nonsense" for "etcdkit snapshot"`,
		"--help health":                "",
		"help snapshot list":           "",
		"health now":                   "etcdkit health accepts no arguments, got 1: now",
		"snapshot list":                "missing argument REPO: want a directory, s3://BUCKET/PREFIX/ or @NAME",
		"snapshot list a b":            "accepts at most 1 argument, got 2: a b",
		"get":                          "missing argument <key>: want a name",
		"put":                          "missing argument <key>: want a name",
		"member remove":                "missing argument <memberID>: want a member's name, ID or URL",
		"role grant-permission reader": "missing argument <permission type>: want read, write or readwrite",
		"snapshot list s3:bucket/x":    "use: s3://bucket/x/",
		"snapshot list s3:s3.amazonaws.com/bucket/x":   "use: s3://bucket/x/ --s3-endpoint https://s3.amazonaws.com",
		"snapshot save s3:http://10.0.0.9:9000/bucket": "use: s3://bucket/ --s3-endpoint http://10.0.0.9:9000",
	} {
		t.Run(line, func(t *testing.T) {
			code, stdout, stderr := clitest.Run(t, append([]string{"etcdkit", "--endpoints", "127.0.0.1:1"}, strings.Fields(line)...)...)
			if line == "--version" {
				code, stdout, stderr = clitest.Run(t, "etcdkit", line)
			}
			wantCode := 2
			if want == "" {
				wantCode = 0
			}
			if code != wantCode || !strings.Contains(stderr, want) || (want != "" && stdout != "") {
				t.Errorf("exit code %d, want %d; no %q in\n%s%s", code, wantCode, want, stdout, stderr)
			}
		})
	}
}

func TestAWrongGuessGetsTheRightSpelling(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"init":                      "\n  etcdkit snapshot init REPO\n",
		"restore":                   "\n  etcdkit node restore SOURCE\n",
		"help restore":              "\n  etcdkit snapshot restore SOURCE --data-dir DIR\n",
		"defragment":                " defrag-all\n",
		"defrag all":                " defrag-all\n",
		"defrag --all":              " defrag-all --all\n",
		"member rm m1":              " member remove MEMBER\n",
		"member delete m1":          " member remove MEMBER\n",
		"alarm clear":               " alarm disarm\n",
		"alarm ls":                  " alarm list\n",
		"check disk":                " disk check DIR\n",
		"node status":               " health\n",
		"support-bundle":            " health -o json\n",
		"health --report":           " health -o json\n",
		"health -v":                 "-o wide shows all columns",
		"-v":                        " version\n",
		"health -yaml":              "unknown flag: -yaml\netcdkit: hint: the output format is set with -o",
		"del a -yes":                "did you mean --yes?",
		"snapshot prune a/ -n":      "did you mean --dry-run?",
		"snapshot list a/ -n":       "read the help",
		"snapshot restore a --plan": "did you mean --dry-run?",
		"node restore a --plan":     "did you mean --dry-run?",
		"snapshot save --encrypt":   "did you mean --encrypt-to?",
		"db get a b --to-revision":  "did you mean --rev?",

		"snapshot init a/ --endpoint-url b":    "did you mean --s3-endpoint?",
		"snapshot init s3://a/ --endpoint b":   "did you mean --s3-endpoint?",
		"snapshot init a/ --endpoint b":        "did you mean --endpoints?",
		"snapshot init --schedule 0 2 a b a b": "put it in quotes",
		"job set scan --schedule 0 2 * * *":    "put it in quotes",
		"snapshot init --schedule @monthly":    " job run NAME --quiet\n",
		"job set scan --schedule '0 2 1 * *'":  " job run NAME --quiet\n",
		"job set backup --repository -":        "invalid repository -",
		"snapshot prune a/ --keep-within 1y":   "such as 36h or 365d; m means months",
		"snapshot init a/ --cron":              " job run NAME --quiet\n",
		"snapshot save s3:minio/backups/etcd/": "s3://backups/etcd/ --s3-endpoint https://minio",
		"snapshot save a/ --keep 7":            "--keep-last 7",
		"snapshot save a/ --keep=7":            "--keep-last 7",
		"snapshot save --dry-run":              " check-store REPO\netcdkit: hint: to see what",
		"snapshot status":                      " job list\n",
		"member promote cp4 --wait 5m":         "--wait --deadline 5m",
		"defrag-all --cluster":                 "omit --cluster",
		"defrag --dry-run":                     " defrag-all --dry-run\n",
		"compact --keep 100":                   " defrag-all --compact --keep 1000\n",
		"secrets scan --data-dir a":            " secrets scan DIR\n",
		"secrets scan -n a":                    "covers all namespaces",
		"secrets scan -o name":                 "{.namespace}/{.name}",
		"check secrets":                        " secrets scan\n",
		"disk check --quick":                   " --rounds 1\n",
		"disk /data":                           " disk check /data\n",
		"get a --from @main":                   " db get SOURCE KEY\n",
		"put a b --ttl 5":                      " lease grant SECONDS\n",
		"txn a.txt":                            " txn < FILE\n",
		"import":                               " db put-back SOURCE",
		"export":                               " get --prefix PREFIX -o json\n",
	} {
		code, _, stderr := clitest.Run(t, append([]string{"etcdkit", "--endpoints", "127.0.0.1:1"}, clitest.ShellWords(line)...)...)
		if code != 2 || !strings.Contains(strings.ReplaceAll(stderr, " --endpoints=127.0.0.1:1", ""), want) {
			t.Errorf("%s: exit code %d, want 2; no %q in\n%s", line, code, want, stderr)
		}
	}
}

// Peer URLs are checked in advance, because member replace may remove the old member before etcd sees them.
func TestAnInvalidValueNamesTheValidOnes(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"get a --limit many":                       `invalid --limit "many": want a whole number`,
		"get a --limit 99999999999999999999":       "the number is too large",
		"get a --dial-timeout 5":                   `invalid --dial-timeout "5": want a number with the unit`,
		"get a --limit":                            "--limit requires a value",
		"db keys a.db shop/ --prefix":              "for example: --prefix shop/",
		"get a -prefix":                            "did you mean --prefix?",
		"health -help":                             "did you mean --help?",
		"health -hash":                             "unknown flag: -hash\n",
		"get a -password=secret":                   "unknown flag: -password\n",
		"get a -psecret":                           "unknown flag: -p\n",
		"put a -5":                                 "write -- before",
		"get a --order up":                         "want ASCEND or DESCEND",
		"get a --min-mod-rev 2 --max-mod-rev 1":    "--min-mod-rev 2 is greater than --max-mod-rev 1",
		"lease grant 5x":                           `invalid TTL "5x": want whole seconds`,
		"lease revoke x":                           `invalid lease ID "x"`,
		"put a b --lease x":                        `invalid --lease "x"`,
		"user add alice secret":                    "accepts at most 1 argument, got 2\n",
		"member promote a b":                       "accepts at most 1 argument, got 2\n",
		"completion csh":                           "want one of bash, ",
		"db diff a.db ":                            "argument B is empty",
		"snapshot prune a/ --keep-within 30000w":   `invalid --keep-within "30000w": want`,
		"make-mirror host":                         `destination: invalid endpoint "host"`,
		"make-mirror 127.0.0.1:1 --dest-cacert no": "--dest-cacert: open no",

		// etcd would refuse these URLs only in the middle of a replacement.
		"member replace a --name b --peer-urls htps://b:2380":    "invalid --peer-urls",
		"member replace a --name b --peer-urls https://b:2380/x": "invalid --peer-urls",
		"member add b --peer-urls 10.0.0.1:2380":                 "invalid --peer-urls",
		"member update b --peer-urls https://b:":                 "invalid --peer-urls",
	} {
		code, _, stderr := clitest.Run(t, append([]string{"etcdkit", "--endpoints", "127.0.0.1:1"}, strings.Split(line, " ")...)...)
		if code != 2 || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d, want 2; no %q in\n%s", line, code, want, stderr)
		}
	}
}

// The errors of pflag's types name Go functions, such as strconv.ParseInt.
func TestEveryFlagSaysWhatItAccepts(t *testing.T) {
	t.Parallel()
	plain := regexp.MustCompile(`^invalid --[\w-]+( "x\\"")?: want [^:]+$`)
	for _, leaf := range leaves(commands.Tree("etcdkit", &cli.Env{})) {
		leaf.Flags().AddFlagSet(leaf.InheritedFlags())
		leaf.Flags().VisitAll(func(f *pflag.Flag) {
			if err := leaf.Flags().Set(f.Name, `x"`); err != nil {
				if err = leaf.FlagErrorFunc()(leaf, err); !plain.MatchString(err.Error()) {
					t.Errorf("%s: %v", leaf.CommandPath(), err)
				}
			}
		})
	}
}

// kubectl's users type -o. No command of upstream has a flag of that letter.
func TestOutputIsAnotherNameOfWriteOut(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	for _, leaf := range leaves(commands.Tree("etcdkit", &cli.Env{})) {
		for _, flag := range []string{"-o", "-oyaml", "--output"} {
			root := commands.Tree("etcdkit", &cli.Env{})
			cmd, _, err := root.Find(strings.Fields(leaf.CommandPath())[1:])
			if err == nil {
				err = cmd.ParseFlags([]string{flag, "yaml"}[:2-strings.Count(flag, "yaml")])
			}
			if format := cmd.Flag("write-out"); err != nil || format.Value.String() != "yaml" || !format.Changed {
				t.Errorf("%s %s: %v, the format is %s", leaf.CommandPath(), flag, err, format.Value)
			}
		}
	}
	if code, stdout, stderr := clitest.Run(t, "etcdkit", "version", "-o", "json"); code != 0 || !strings.HasPrefix(stdout, "{") {
		t.Errorf("exit code %d\n%s%s", code, stdout, stderr)
	}
	for _, upstream := range []string{"etcdctl", "etcdutl"} {
		if code, _, stderr := clitest.Run(t, upstream, "version", "-o", "json"); code == 0 || !strings.Contains(stderr, "unknown shorthand flag: 'o' in -o") {
			t.Errorf("%s: exit code %d\n%s", upstream, code, stderr)
		}
	}
}

func TestTheDefaultEndpointIsNamed(t *testing.T) {
	t.Parallel()
	_, _, stderr := clitest.Run(t, "etcdkit", "--discover", "none", "--resolve", "127.0.0.1:2379=127.0.0.1:1", "get", "a")
	if !strings.Contains(stderr, "(no endpoint given; tried 127.0.0.1:2379)") {
		t.Errorf("got %s", stderr)
	}
}

func TestEveryHelpPageFits80Columns(t *testing.T) {
	t.Parallel()
	pages := [][]string{{"etcdkit"}}
	for _, cmd := range commands.Tree("etcdkit", &cli.Env{}).Commands() {
		pages = append(pages, strings.Fields(cmd.CommandPath()))
		for _, sub := range cmd.Commands() {
			pages = append(pages, strings.Fields(sub.CommandPath()))
		}
	}
	for _, path := range pages {
		var out bytes.Buffer
		if code := commands.Main(t.Context(), append(path, "--help"), &cli.Env{Out: &out, Err: &out}); code != 0 {
			t.Fatalf("%v: exit code %d: %s", path, code, out.String())
		}
		for line := range strings.Lines(out.String()) {
			if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); n > 80 {
				t.Errorf("%v: a line of %d characters: %s", path, n, line)
			}
		}
	}
}

// etcd ends a watch with only the text of a gRPC error.
func TestARefusedWatchHasANextStep(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	etcdtest.EnableAuth(t, etcdtest.Client(t, endpoint), "secret")
	code, _, stderr := clitest.Run(t, "etcdkit", "--endpoints", endpoint, "watch", "a")
	if code != 1 || strings.Contains(stderr, "rpc error") || !strings.Contains(stderr, "set --user") {
		t.Errorf("exit code %d\n%s", code, stderr)
	}
}
