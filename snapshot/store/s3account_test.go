package store_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// awsMock is S3, STS, the metadata service of a machine with a role, and a proxy that lets no request out.
type awsMock struct {
	signature atomic.Value // of the last upload
	askedRole atomic.Bool
}

func (m *awsMock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	end, signature := time.Now().Add(time.Hour).UTC().Format(time.RFC3339), r.Header.Get("Authorization")
	switch {
	case r.Method == http.MethodConnect:
		w.WriteHeader(http.StatusForbidden)
	case strings.HasPrefix(r.URL.Path, "/latest/"):
		m.askedRole.Store(true)
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "60")
		if r.Method == http.MethodPut || strings.HasSuffix(r.URL.Path, "/") {
			fmt.Fprint(w, "name")
			return
		}
		fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":"MACHINE","SecretAccessKey":"s","Expiration":%q}`, end)
	case r.Method == http.MethodPost && (strings.Contains(signature, "=BASE/") || r.FormValue("WebIdentityToken") == "hunter2"):
		fmt.Fprintf(w, `<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>ASSUMED</AccessKeyId><SecretAccessKey>s</SecretAccessKey>`+
			`<SessionToken>t</SessionToken><Expiration>%s</Expiration></Credentials></%[1]sResult></%[1]sResponse>`, r.FormValue("Action"), end)
	case r.Method == http.MethodPost:
		http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>", http.StatusForbidden)
	case strings.Contains(signature, "/moved-1/"):
		http.Error(w, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>right-1</Region></Error>", http.StatusBadRequest)
	default:
		m.signature.Store(signature)
	}
}

func TestCredentialsAsInTheToolsOfAWS(t *testing.T) {
	const (
		keys    = "aws_access_key_id = FILE\naws_secret_access_key = hunter2\n"
		base    = "[profile base]\naws_access_key_id = BASE\naws_secret_access_key = hunter2\n"
		role    = "role_arn = arn:aws:iam::1:role/backup\n"
		output  = `{"Version": 1, "AccessKeyId": "PROCESS", "SecretAccessKey": "hunter2"}`
		named   = "AWS_PROFILE=backup"
		refused = "error: "
	)
	program := writeFile(t, "#!/bin/sh\necho '"+output+"'\n")
	if err := os.Chmod(program, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct{ env, config, want string }{
		"the role of the machine":  {"", "[default]\nregion = eu-1\n", "=MACHINE/"},
		"the region of a profile":  {named, "[profile backup]\nregion = eu-1\n" + keys, "/eu-1/"},
		"a bucket elsewhere":       {"", "[default]\nregion = moved-1\n" + keys, "/right-1/"},
		"a file from Windows":      {named, strings.ReplaceAll("\ufeff[profile backup]\n"+keys, "\n", "\r\n"), "=FILE/"},
		"variables come first":     {named + " AWS_ACCESS_KEY_ID=ENV AWS_SECRET_ACCESS_KEY=s", "[profile backup]\n" + keys, "=ENV/"},
		"variables, broken files":  {"AWS_ACCESS_KEY_ID=ENV AWS_SECRET_ACCESS_KEY=s", "[default]\nuse_fips_endpoint = 1\nsource_profile = none\n" + role, "=ENV/"},
		"an assumed role":          {named, base + "[profile backup]\nsource_profile = base\n" + role, "=ASSUMED/"},
		"a web identity":           {"AWS_ENDPOINT_URL_STS=MOCK AWS_ROLE_ARN=arn:aws:iam::1:role/backup AWS_WEB_IDENTITY_TOKEN_FILE=" + writeFile(t, "hunter2"), "", "=ASSUMED/"},
		"a process":                {named, "[profile backup]\ncredential_process = " + program + "\n", "=PROCESS/"},
		"a process with quotes":    {named, "[profile backup]\ncredential_process = echo '" + output + "'\n", "=PROCESS/"},
		"a process without JSON":   {named, "[profile backup]\ncredential_process = echo hunter2\n", refused + "did not print JSON"},
		"a process that fails":     {named, "[profile backup]\ncredential_process = false\n", refused + "exit status 1"},
		"a misspelt profile":       {named, "[profile backups]\n" + keys, refused + `"backup" does not exist`},
		"a profile without keys":   {named, "[profile backup]\nregion = eu-1\n", refused + `"backup" has no credentials`},
		"a role without a source":  {"", "[default]\n" + role, refused + `"default" has no credentials`},
		"a role that is refused":   {named, "[profile base]\n" + keys + "[profile backup]\nsource_profile = base\n" + role, refused + "AccessDenied"},
		"an endless file":          {"AWS_SHARED_CREDENTIALS_FILE=/dev/zero", "", refused + "is larger than"},
		"a missing bundle of CAs":  {"AWS_CA_BUNDLE=/nowhere/ca.pem", "", refused + "/nowhere/ca.pem"},
		"a role with a bad source": {named, "[profile backup]\nsource_profile = none\n" + role, refused + "none"},
	} {
		t.Run(name, func(t *testing.T) {
			mock := &awsMock{}
			url, ca := serveTLS(t, mock.ServeHTTP)
			clearCredentials(t)
			for _, variable := range append([]string{"AWS_ENDPOINT_URL=" + url, "AWS_CA_BUNDLE=" + ca, "AWS_CONFIG_FILE=" + writeFile(t, tc.config)}, strings.Fields(tc.env)...) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, strings.Replace(value, "MOCK", url, 1))
			}
			machine := httptest.NewServer(mock)
			defer machine.Close()
			s, err := store.Open(t.Context(), "s3://bkt/", store.Options{MetadataEndpoint: machine.URL, Endpoint: machine.URL, Proxy: machine.URL})
			if err == nil {
				_, err = s.Put(t.Context(), "x", strings.NewReader("x"), store.PutOptions{})
			}
			says, isRefused := strings.CutPrefix(tc.want, refused)
			got := fmt.Sprint(mock.signature.Load(), err)
			t.Log(err)
			if errors.Is(err, store.ErrConfig) != isRefused || !strings.Contains(got, says) || strings.Contains(got, "hunter2") || mock.askedRole.Load() != (says == "=MACHINE/") {
				t.Errorf("got %s, want %s; asked for the role of the machine: %t", got, tc.want, mock.askedRole.Load())
			}
		})
	}
}

func TestAProfileNamesTheEndpointAndItsAuthority(t *testing.T) {
	url, ca := serveTLS(t, (&awsMock{}).ServeHTTP)
	for name, tc := range map[string]struct{ bundle, config string }{
		"for all services": {ca, "endpoint_url = " + url},
		"for S3":           {"", "ca_bundle = " + ca + "\nendpoint_url = http://127.0.0.1:1\nservices = own\n[services own]\ns3 =\n  endpoint_url = " + url},
	} {
		setCredentials(t)
		t.Setenv("AWS_CA_BUNDLE", tc.bundle)
		t.Setenv("AWS_CONFIG_FILE", writeFile(t, "[default]\n"+tc.config+"\n"))
		s := open(t, "s3://bkt/", store.Options{RetryFor: time.Millisecond})
		if "https://"+store.Server(s) != url {
			t.Fatalf("%s: the server is %s", name, store.Server(s))
		}
		put(t, s, "x", nil)
	}
}

func TestNoRequestIsSentAfterAFailedRenewal(t *testing.T) {
	clearCredentials(t)
	mock := &awsMock{}
	server := httptest.NewServer(mock)
	defer server.Close()
	expired := writeFile(t, `{"Version": 1, "AccessKeyId": "K", "SecretAccessKey": "s", "Expiration": "2020-01-01T00:00:00Z"}`)
	t.Setenv("AWS_CONFIG_FILE", writeFile(t, fmt.Sprintf("[default]\ncredential_process = cat %s 2>/dev/null && rm %[1]s\n", expired)))
	_, err := open(t, "s3://bkt/", quick(server.URL)).Put(t.Context(), "x", strings.NewReader("x"), store.PutOptions{})
	if !store.IsTransient(err) || !strings.Contains(err.Error(), "renew the credentials") || mock.signature.Load() != nil {
		t.Errorf("got %v after a request with %v", err, mock.signature.Load())
	}
}
