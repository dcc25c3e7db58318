package secrets_test

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/secrets"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/kmsplugin"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// secretsScan runs etcdkit secrets scan and checks that no marker of a stored
// value got out.
func secretsScan(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	var stdout, stderr strings.Builder
	env := clitest.NewEnv(t, args, &stdout, &stderr)
	code = commands.Main(t.Context(), append([]string{"etcdkit", "secrets", "scan"}, args...), env)
	for _, marker := range []string{"MARKER", "9/lsj6P", "xeyrpkHa", "Gu0W1Aga"} {
		if strings.Contains(stdout.String()+stderr.String(), marker) {
			t.Errorf("%q got out with %q", marker, args)
		}
	}
	return code, stdout.String(), stderr.String()
}

const clearConfig = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n- resources: [secrets]\n"

// fileWith returns a new file.
func fileWith(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// scanCase is a scan with its exit code, and parts of its output.
type scanCase struct {
	args []string
	code int
	out  string
	err  string
}

func (tc scanCase) check(t *testing.T) {
	code, out, errs := secretsScan(t, tc.args...)
	if code != tc.code || !strings.Contains(out, tc.out) || !strings.Contains(errs, tc.err) {
		t.Errorf("exit code %d, want %d, with %q and %q;\n%s\n%s", code, tc.code, tc.out, tc.err, out, errs)
	}
	if strings.Count(errs, "\n") > 3 || strings.Contains(errs, "goroutine") {
		t.Errorf("not one line and a hint with a command: %s", errs)
	}
}

// The exit code says whether a source has objects that must not be there.
func TestSecretsScanJudges(t *testing.T) {
	t.Parallel()
	db, config := clitest.KubeData+"mixed.db", clitest.KubeData+"encryption-config.yaml"
	identity := fileWith(t, clearConfig+"  providers: [{identity: {}}]\n")
	for name, tc := range map[string]scanCase{
		"in clear":                              {[]string{db}, 3, "team-a/plain-3", "found 11 stored objects and 3 copies (history)"},
		"against a configuration":               {[]string{db, "--encryption-config", config, "--decrypt-check"}, 3, "decrypted 20 values, 0 failed", "found 14 stored objects and 3 copies (history)"},
		"the next scan checks as much":          {[]string{db, "--encryption-config", config}, 3, "etcdkit secrets scan DATADIR --encryption-config=", ""},
		"the next scan has the same prefix":     {[]string{db, "--etcd-prefix", "/registry"}, 3, "--etcd-prefix=/registry", ""},
		"in clear as configured":                {[]string{db, "--encryption-config", identity}, 3, "plain-as-configured", "found 11 stored objects and 3 copies (history)"},
		"in clear as configured, and wanted":    {[]string{db, "--encryption-config", identity, "--fail-on", "plain,unknown"}, 0, "plain-as-configured", ""},
		"as SARIF, in clear as configured":      {[]string{db, "--encryption-config", identity, "-w", "sarif"}, 3, `"level":"error"`, ""},
		"in clear as configured, not wanted":    {[]string{db, "--encryption-config", identity, "--fail-on", "plain-as-configured@live"}, 3, "", "found 11 stored objects"},
		"nothing of what is not wanted":         {[]string{db, "--fail-on", "unknown"}, 0, "plain", ""},
		"only one place":                        {[]string{db, "--place", "history"}, 3, "team-a/plain-12", "found 3 copies (history)"},
		"free pages have none":                  {[]string{db, "--place", "free"}, 0, "lower bound", ""},
		"in JSON":                               {[]string{db, "-w", "json"}, 3, `"etcdKey":"/registry/secrets/team-a/plain-3"`, ""},
		"with debug output":                     {[]string{db, "--debug"}, 3, "", ""},
		"as SARIF":                              {[]string{db, "-w", "sarif"}, 3, `"level":"error"`, ""},
		"a metrics file that cannot be written": {[]string{db, "--fail-on", "unknown", "--metrics-file", t.TempDir() + "/none/x.prom"}, 1, "team-a/plain-3", "metrics file"},
	} {
		t.Run(name, tc.check)
	}
}

// A scan that would leave out what was asked for is a usage error.
func TestWhichScansAreRefused(t *testing.T) {
	t.Parallel()
	db, dir := clitest.KubeData+"mixed.db", t.TempDir()
	broken := fileWith(t, clearConfig)
	for name, tc := range map[string]scanCase{
		"no state that must not be":            {[]string{db, "--fail-on", ""}, 2, "", "--fail-on is empty"},
		"no place":                             {[]string{db, "--place", ""}, 2, "", "--place is empty"},
		"no prefix":                            {[]string{db, "--etcd-prefix", ""}, 2, "", "--etcd-prefix is empty"},
		"a broken configuration":               {[]string{db, "--encryption-config", broken}, 2, "", "line 4: providers is required"},
		"a configuration not there":            {[]string{db, "--encryption-config", dir + "/none"}, 2, "", "no such file"},
		"a check without keys":                 {[]string{db, "--decrypt-check"}, 2, "", "requires --encryption-config"},
		"a place that a file has not":          {[]string{db, "--place", "wal"}, 2, "", "not available for this source"},
		"not wanted where a file has no place": {[]string{db, "--fail-on", "plain@wal"}, 2, "", "wal is not scanned"},
		"not wanted where nobody looks":        {[]string{"--fail-on", "plain@live,plain@history"}, 2, "", "history is not scanned"},
		"not wanted in a place left out":       {[]string{db, "--place", "live", "--fail-on", "plain@history"}, 2, "", "history is not scanned"},
		"a place that a cluster has not":       {[]string{"--place", "free"}, 2, "", "not available for this source"},
		"a rate for a file":                    {[]string{db, "--rate-limit", "1MiB"}, 2, "", "live cluster"},
		"a log for a file":                     {[]string{db, "--wal-dir", dir}, 2, "", "data directory"},
		"an unknown state":                     {[]string{db, "--fail-on", "clear"}, 2, "", "unknown state"},
		"an unknown place":                     {[]string{db, "--place", "heaven"}, 2, "", "unknown place"},
		"two sources":                          {[]string{db, db}, 2, "", "accepts at most 1 arg"},
	} {
		t.Run(name, tc.check)
	}
}

// A source that cannot be judged has an exit code of its own.
func TestSourcesThatCannotBeScanned(t *testing.T) {
	t.Parallel()
	db, dir := clitest.KubeData+"mixed.db", t.TempDir()
	mixed, err := os.ReadFile(db)
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]scanCase{
		"a prefix that is a resource":             {[]string{db, "--etcd-prefix", "/registry/secrets"}, 4, "", "found some under /registry"},
		"a prefix with a typo beside a right one": {[]string{db, "--etcd-prefix", "/registry,/registri", "--fail-on", "unknown"}, 4, "team-a/plain-3", "under /registri"},
		"a file that is not there":                {[]string{dir + "/none.db"}, 4, "", "no such file"},
		"a text file":                             {[]string{clitest.KubeData + "encryption-config.yaml"}, 4, "", "text file"},
		"an empty file":                           {[]string{fileWith(t, "")}, 4, "", "empty"},
		"another prefix":                          {[]string{db, "--etcd-prefix", "/other"}, 4, "", "no Kubernetes objects found under /other"},
		"half a file":                             {[]string{fileWith(t, string(mixed[:150_000])), "--fail-on", "unknown"}, 4, "", "the file is truncated"},
		"a directory that is none of etcd":        {[]string{dir}, 4, "", "member/snap"},
		"nobody listens":                          {[]string{"--endpoints", "127.0.0.1:1"}, 4, "", "127.0.0.1:1"},
	} {
		t.Run(name, tc.check)
	}
}

func TestSecretsScanInJSON(t *testing.T) {
	t.Parallel()
	_, out, _ := secretsScan(t, clitest.KubeData+"mixed.db", "-w", "json")
	var got secrets.Report
	if err := json.Unmarshal([]byte(out), &got); err != nil {
		t.Fatal(err)
	}
	want := secrets.Finding{
		EtcdKey: "/registry/secrets/payments/regcred", Resource: "secrets", Namespace: "payments", Name: "regcred",
		Place: secrets.Live, State: secrets.Plain, Revision: 232, CreateRevision: 232, ModRevision: 232,
	}
	if got.Revision != 294 || got.Source != clitest.KubeData+"mixed.db" || len(got.Findings) != 14 || got.Findings[0] != want {
		t.Errorf("revision %d of %s, %d findings, first %+v; want %+v", got.Revision, got.Source, len(got.Findings), got.Findings[0], want)
	}
}

func TestSecretsScanWritesMetrics(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "secrets.prom")
	secretsScan(t, clitest.KubeData+"mixed.db", "--metrics-file", path)
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`etcdkit_secrets_objects{key="key1",place="live",provider="aescbc",resource="secrets",state="encrypted"} 9`,
		"etcdkit_secrets_hits 14", "etcdkit_secrets_success 1", secrets.MetricLastSuccess,
	} {
		if !strings.Contains(string(good), want) {
			t.Errorf("no %s in\n%s", want, good)
		}
	}
	secretsScan(t, path, "--metrics-file", path)
	bad, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(bad), "etcdkit_secrets_success 0") || !strings.Contains(string(bad), secrets.MetricLastSuccess) {
		t.Errorf("after a failure: %v\n%s", err, bad)
	}
}

func TestSecretsScanOfBackups(t *testing.T) {
	c := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, c.Endpoints()...)
	for key, value := range map[string]string{
		"/registry/namespaces/demo": "k8s\x00x", "/registry/secrets/demo/a": "k8s\x00PLAINTEXT-MARKER", "/registry/secrets/demo/b": "k8s:enc:aescbc:v1:key1:HIDDEN-MARKER-------------------",
	} {
		if _, err := client.Put(t.Context(), key, value); err != nil {
			t.Fatal(err)
		}
	}
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	key := filepath.Join(dir, "key.txt")
	if err := os.WriteFile(key, []byte(identity.String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	repo, scratch := filepath.Join(dir, "repo")+"/", t.TempDir()
	env := clitest.NewEnv(t, nil, io.Discard, io.Discard)
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	bucket := "s3://" + server.Bucket(t) + "/etcd/"
	for _, target := range [][]string{{repo}, {bucket, "--s3-endpoint", server.URL, "--s3-region", s3test.Region}} {
		args := append([]string{"etcdkit", "--endpoints", c.Endpoints()[0], "snapshot", "save", "--compress", "zstd", "--encrypt-to", identity.Recipient().String()}, target...)
		if code := commands.Main(t.Context(), args, env); code != 0 {
			t.Fatalf("save to %s: exit code %d", target[0], code)
		}
	}
	files, err := filepath.Glob(repo + "*/*.age")
	if err != nil || len(files) != 1 {
		t.Fatalf("%v, backups %v", err, files)
	}
	renamed := filepath.Join(dir, "yesterday")
	if err := os.Link(files[0], renamed); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		args []string
		code int
		out  string
	}{
		"under another name":                  {[]string{renamed, "--identity", key}, 3, "secrets demo/a"},
		"the latest of a repository":          {[]string{repo, "--identity", key}, 3, "secrets demo/a"},
		"without the slash":                   {[]string{strings.TrimSuffix(repo, "/"), "--identity", key}, 3, "secrets demo/a"},
		"a file of it":                        {[]string{files[0], "--identity", key}, 3, "secrets demo/a"},
		"without the identity":                {[]string{repo}, 4, ""},
		"a bucket":                            {[]string{bucket, "--identity", key, "--s3-endpoint", server.URL, "--s3-region", s3test.Region}, 3, "secrets demo/a"},
		"a repository that is not configured": {[]string{"@none"}, 2, ""},
	} {
		t.Run(name, func(t *testing.T) {
			code, out, errs := secretsScan(t, append(tc.args, "--scratch", scratch)...)
			if code != tc.code || !strings.Contains(out, tc.out) {
				t.Errorf("exit code %d, want %d, with %q;\n%s\n%s", code, tc.code, tc.out, out, errs)
			}
		})
	}
	if left, _ := os.ReadDir(scratch); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// No output in any format, of any source, may hold a part of a value.
func TestSecretsScanShowsNoValue(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, c.Endpoints()...)
	for key, value := range map[string]string{
		"/registry/namespaces/demo": "k8s\x00x", "/registry/secrets/demo/a": "k8s\x00\n\x0c\n\x02v1\x12\x06Secret\x12\x10PLAINTEXT-MARKER",
		"/registry/secrets/demo/b": "k8s:enc:aescbc:v1:key1:HIDDEN-MARKER-------------------", "/registry/secrets/demo/c": "k8s:enc:PLAINTEXT-MARKER:v1:x",
		"/registry/secrets/demo/d": "PLAINTEXT-MARKER", "/registry/secrets/demo/e": "k8s:enc:kms:v2:HIDDEN-MARKER:x", "/registry/secrets/demo/f": `{"x":"PLAINTEXT-MARKER"}`,
	} {
		if _, err := client.Put(t.Context(), key, value); err != nil {
			t.Fatal(err)
		}
	}
	for _, source := range [][]string{
		{"--endpoints", c.Endpoints()[0], "--place", "live,history"}, {c.Members[0].DataDir()}, {clitest.KubeData + "mixed.db"},
	} {
		for _, more := range [][]string{
			{"-w", "simple", "--limit", "0"},
			{"-w", "table"},
			{"-w", "json"},
			{"-w", "yaml"},
			{"-w", "sarif"},
			{"--debug"},
			{"--encryption-config", clitest.KubeData + "encryption-config.yaml", "--decrypt-check", "--debug"},
		} {
			if code, _, errs := secretsScan(t, append(source, more...)...); code != 3 {
				t.Errorf("%q %q: exit code %d\n%s", source, more, code, errs)
			}
		}
	}
}

// With its plugin's socket on this machine, KMS tells which key is the current
// one, and its values open.
func TestSecretsScanAsksTheKMSPlugin(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, c.Endpoints()...)
	data, err := os.ReadFile("../../internal/kube/testdata/sealed.json")
	if err != nil {
		t.Fatal(err)
	}
	var vectors map[string]struct {
		EtcdKey string
		Value   []byte
	}
	if err := json.Unmarshal(data, &vectors); err != nil {
		t.Fatal(err)
	}
	sealed := vectors["kms v2 with a seed"]
	for key, value := range map[string]string{"/registry/namespaces/ns": "k8s\x00x", sealed.EtcdKey: string(sealed.Value)} {
		if _, err := client.Put(t.Context(), key, value); err != nil {
			t.Fatal(err)
		}
	}
	for name, tc := range map[string]struct {
		socket string
		code   int
		out    string
		err    string
	}{
		"the current key":     {kmsplugin.Start(t, kmsplugin.Options{KeyID: "key-2026"}), 0, "current  kms:v2:vault  key-2026  1", ""},
		"a rotated key":       {kmsplugin.Start(t, kmsplugin.Options{KeyID: "key-2027"}), 0, "stale  kms:v2:vault  key-2026  1", ""},
		"a plugin that fails": {kmsplugin.Start(t, kmsplugin.Options{Fail: true}), 4, "current-provider  kms:v2:vault  key-2026  1", "plugin vault"},
		"no plugin":           {"/nonexistent/socket", 4, "current-provider  kms:v2:vault  key-2026  1", "1 value not decrypted"},
	} {
		t.Run(name, func(t *testing.T) {
			config := filepath.Join(t.TempDir(), "enc.yaml")
			text := "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n- resources: [secrets]\n" +
				"  providers: [{kms: {name: vault, apiVersion: v2, timeout: 2m, endpoint: 'unix://" + tc.socket + "'}}]\n"
			if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			code, out, errs := secretsScan(t, "--endpoints", c.Endpoints()[0], "--encryption-config", config, "--decrypt-check")
			if code != tc.code || !strings.Contains(out, tc.out) || !strings.Contains(errs, tc.err) {
				t.Errorf("exit code %d, want %d, with %q and %q;\n%s\n%s", code, tc.code, tc.out, tc.err, out, errs)
			}
		})
	}
}

// An unset variable must not choose what is looked at.
func TestAnEmptyArgumentIsRefused(t *testing.T) {
	s := &clitest.Session{T: t, Endpoint: "127.0.0.1:1"}
	for _, line := range [][]string{
		{"secrets", "scan", ""},
		{"disk", "check", ""},
		{"member", "replace", ""},
		{"config", "validate", ""},
		{"db", "rank", "a", ""},
		{"snapshot", "show", "repo/", ""},
		{"snapshot", "verify", "repo/", ""},
		{"snapshot", "copy", "a/", "b/", ""},
	} {
		if got := s.Run(line...); got.Code != 2 || !strings.Contains(got.Err, "an argument is empty") {
			t.Errorf("%q: %+v", line, got)
		}
	}
}

// Each step of the advice reaches the cluster that was scanned.
func TestTheAdviceOfAScanReachesTheCluster(t *testing.T) {
	s := clitest.NewSession(t)
	s.Environ = []string{"ETCDKIT_DISCOVER=none"}
	s.Put("/registry/namespaces/a", "k8s\x00\n\x0f\n\x02v1\x12\x09Namespace")
	s.Put("/registry/secrets/a/b", "k8s\x00\n\x0c\n\x02v1\x12\x06Secret\x12\x10x")
	s.Put("/registry/secrets/a/c", "k8s:enc:aescbc:v1:k:"+strings.Repeat("\x01", 32))
	got := s.Run("--endpoints", s.Endpoint, "secrets", "scan")
	if got.Code != 3 || !strings.Contains(got.Out, " --endpoints="+s.Endpoint+" secrets scan --encryption-config FILE\n") {
		t.Errorf("%+v", got)
	}
}
