package snapshot_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

func TestInitAcceptsLimitedCredentialsIfAsked(t *testing.T) {
	t.Parallel()
	s3, endpoint := s3test.Start(t, s3test.Options{}), etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	for name, tc := range map[string]struct {
		denied []faultproxy.Rule
		code   int
		want   string
	}{
		"no deleting":  {nil, 3, "drill OK"},
		"no reading":   {[]faultproxy.Rule{{Method: "GET", Path: "/etcd/"}, {Method: "HEAD"}}, 3, "unproven: that the backup can be read"},
		"only writing": {[]faultproxy.Rule{{Method: "GET"}, {Method: "HEAD"}}, 1, "unproven: that this is the right prefix"},
	} {
		t.Run(name, func(t *testing.T) {
			run, proxy := cronNode(t), faultproxy.NewHTTP(t, s3.URL)
			for _, rule := range append(tc.denied, faultproxy.Rule{Method: "DELETE"}) {
				rule.Status, rule.Code = http.StatusForbidden, "AccessDenied"
				proxy.Add(rule)
			}
			withKeys := "env " + hint.ShellLine(s3.Environ()...) + " "
			setUp := withKeys + "etcdkit snapshot init s3://" + s3.Bucket(t) + "/etcd/ --s3-endpoint " + proxy.URL + " --endpoints " + endpoint
			run(tc.code, setUp, "add --no-prune")
			out := run(0, setUp+" --no-prune --schedule hourly", tc.want, "a test run has succeeded")
			run(0, "etcdkit snapshot init; etcdkit snapshot save @main", "another machine must prune")

			_, advice, _ := strings.Cut(out, "may read and delete:\n")
			advice, _, _ = strings.Cut(advice, "\n")
			run(0, withKeys+advice+" --s3-endpoint "+s3.URL)

			proxy.Add(faultproxy.Rule{Method: "PUT", Status: http.StatusForbidden, Code: "AccessDenied"})
			run(3, "etcdkit snapshot init --no-prune", "cannot write", "AWS_ACCESS_KEY_ID", "--s3-sse")
		})
	}
}

// A bucket of Backblaze B2 always has versions, and its key may lack the right to read locks.
func TestInitWithAKeyThatCannotReadLocks(t *testing.T) {
	t.Parallel()
	run, s3 := cronNode(t), s3test.Start(t, s3test.Options{Versioning: true})
	proxy := faultproxy.NewHTTP(t, s3.URL)
	for _, question := range []string{"object-lock", "retention", "legal-hold"} {
		proxy.Add(faultproxy.Rule{Method: http.MethodGet, Path: question, Status: http.StatusForbidden, Code: "AccessDenied"})
	}
	setUp := "env " + hint.ShellLine(s3.Environ()...) + " etcdkit snapshot init s3://" + s3.LockedBucket(t) + "/etcd/ --s3-endpoint " + proxy.URL +
		" --endpoints " + etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	if out := run(3, setUp, "hint: these credentials cannot read object locks; if you do not lock backups, add --s3-assume-unlocked"); strings.Contains(out, "--no-prune") {
		t.Errorf("these credentials may delete:\n%s", out)
	}
	run(0, setUp+" --s3-assume-unlocked", "drill OK")
	run(0, "etcdkit snapshot save @main; etcdkit snapshot save @main --keep-within 0 --keep-hourly 0 --keep-daily 0 --keep-weekly 0 --keep-last 1", "Pruned 1 of")
}

func TestInitAcceptsCredentialsThatMayNotAbort(t *testing.T) {
	t.Parallel()
	run, s3 := cronNode(t), s3test.Start(t, s3test.Options{})
	proxy := faultproxy.NewHTTP(t, s3.URL)
	proxy.Add(faultproxy.Rule{Method: "DELETE", Path: "uploadId=", Status: http.StatusForbidden, Code: "AccessDenied"})
	run(0, "env "+hint.ShellLine(s3.Environ()...)+" etcdkit snapshot init s3://"+s3.Bucket(t)+"/etcd/ --keep-last 1 --keep-within 0 --keep-hourly 0 --keep-daily 0 --keep-weekly 0 --s3-endpoint "+proxy.URL+
		" --endpoints "+etcdtest.Start(t, embedded.Options{}).Endpoints()[0], "warning: these credentials may not abort", "keep-last=1")
	run(0, "etcdkit snapshot save @main; etcdkit snapshot save @main", "Pruned 1 of 3 backups")
}

func TestInitStoresTheEndpointAndNamesTheFilesOfAWS(t *testing.T) {
	t.Parallel()
	run, s3 := cronNode(t), s3test.Start(t, s3test.Options{})
	run(0, "mkdir .aws; printf '%s\\n' [default] region="+s3test.Region+" endpoint_url="+s3.URL+
		" aws_access_key_id="+s3.AccessKey+" aws_secret_access_key="+s3.SecretKey+" >.aws/config")
	run(0, "etcdkit snapshot keygen own.key; etcdkit snapshot init s3://"+s3.Bucket(t)+"/ --identity own.key --endpoints "+
		etcdtest.Start(t, embedded.Options{}).Endpoints()[0], `lacks: credentials, which here come from the AWS profile "default"`, ".aws/config; ", "own.key backup:")
	run(0, "cat etc/etcdkit/config.yaml", "endpoint: "+s3.URL, "region: "+s3test.Region)
	if out := run(1, "AWS_ACCESS_KEY_ID=wrong AWS_SECRET_ACCESS_KEY=wrong etcdkit snapshot init"); strings.Contains(out, "--no-prune") {
		t.Errorf("a wrong key is taken for one that may only write:\n%s", out)
	}
}

func TestLongInitWarnsOfV2Keys(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	run := cronNode(t)
	endpoint := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: reference.Etcd35, Flags: []string{"--enable-v2"}}).Endpoints()[0]
	const warning = "keys of the v2 API"
	if out := run(0, "etcdkit snapshot init repo --endpoints "+endpoint); strings.Contains(out, warning) {
		t.Errorf("a warning without such keys:\n%s", out)
	}
	resp, err := http.PostForm(endpoint+"/v2/keys/queue", url.Values{"value": {"x"}})
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	run(0, "etcdkit snapshot init", warning)
}
