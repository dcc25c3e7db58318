package store

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"golang.org/x/net/http/httpproxy"
)

// withFallback returns options that use the variables of Fallback, where the environment and the options have no value.
// The libraries read only the variables of the process, which all stores share, so these become options of this one.
func (o Options) withFallback() Options {
	own, fallback := o.getenv, o.Fallback
	o.Getenv = func(name string) string { return cmp.Or(own(name), fallback[name]) }
	o.usesFallback = true
	o.CAFile = cmp.Or(o.CAFile, own("AWS_CA_BUNDLE"), fallback["AWS_CA_BUNDLE"], fallback["SSL_CERT_FILE"])
	o.MetadataEndpoint = cmp.Or(o.MetadataEndpoint, fallback["AWS_EC2_METADATA_SERVICE_ENDPOINT"])
	o.MetadataDisabled = o.MetadataDisabled || strings.EqualFold(fallback["AWS_EC2_METADATA_DISABLED"], "true")
	if !o.fallbackKeys().HasKeys() {
		o.Profile = cmp.Or(o.Profile, fallback["AWS_PROFILE"])
	}
	return o
}

// atFallbackServer returns options that reach the S3 server of Fallback, whatever the credentials are.
func (o Options) atFallbackServer() Options {
	o.Endpoint = cmp.Or(o.Endpoint, o.Fallback["AWS_ENDPOINT_URL_S3"], o.Fallback["AWS_ENDPOINT_URL"])
	o.Region = cmp.Or(o.Region, o.Fallback["AWS_REGION"], o.Fallback["AWS_DEFAULT_REGION"])
	authority := cmp.Or(o.Fallback["AWS_CA_BUNDLE"], o.Fallback["SSL_CERT_FILE"])
	if _, err := os.Stat(authority); err == nil { // a machine with a copy of the variables may trust the server in another way
		o.CAFile = cmp.Or(o.CAFile, o.getenv("AWS_CA_BUNDLE"), authority)
	}
	return o
}

// fallbackKeys returns the access key in Fallback, which may be empty.
func (o Options) fallbackKeys() aws.Credentials {
	return aws.Credentials{
		AccessKeyID: o.Fallback["AWS_ACCESS_KEY_ID"], SecretAccessKey: o.Fallback["AWS_SECRET_ACCESS_KEY"], SessionToken: o.Fallback["AWS_SESSION_TOKEN"],
	}
}

// fallbackProxy returns the proxy of the variables, including those of Fallback.
func (o Options) fallbackProxy() func(*http.Request) (*url.URL, error) {
	variable := func(name string) string { return cmp.Or(o.getenv(name), o.getenv(strings.ToLower(name))) }
	proxyOf := (&httpproxy.Config{HTTPProxy: variable("HTTP_PROXY"), HTTPSProxy: variable("HTTPS_PROXY"), NoProxy: variable("NO_PROXY")}).ProxyFunc()
	return func(req *http.Request) (*url.URL, error) { return proxyOf(req.URL) }
}

// hasAny reports whether one of the variables is set.
func (o Options) hasAny(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return o.getenv(name) != "" })
}

// loadAWSOrFallback is loadAWS, and uses the credentials of Fallback unless a variable, a profile or a credentials file has some.
// Only the role of the machine ranks lower, because many machines have one for other purposes.
func loadAWSOrFallback(ctx context.Context, opts Options) (*awsAccount, error) {
	opts = opts.atFallbackServer()
	a, err := loadAWS(ctx, opts)
	if err != nil || len(opts.Fallback) == 0 {
		return a, err
	}
	isChosen := a.named != "" || opts.hasAny("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_WEB_IDENTITY_TOKEN_FILE",
		"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI")
	// A fallback without credentials only adds the proxy and the like to those of the default profile.
	hasOwnCredentials := opts.fallbackKeys().HasKeys() || opts.Fallback["AWS_PROFILE"] != ""
	if isChosen || a.hasVariables() || (a.profileHasSource() && hasOwnCredentials) {
		return a, nil
	}
	return loadAWS(ctx, opts.withFallback())
}

// orAzureFallback uses Fallback unless a variable names an account or credentials. Other credentials still get the
// account and the endpoint of Fallback, unless they name their own.
func (o Options) orAzureFallback() Options {
	if len(o.Fallback) == 0 {
		return o
	}
	if !o.hasAny("AZURE_STORAGE_CONNECTION_STRING", "AZURE_STORAGE_ACCOUNT", "AZURE_STORAGE_ACCOUNT_NAME",
		"AZURE_STORAGE_KEY", "AZURE_STORAGE_ACCOUNT_KEY", "AZURE_STORAGE_SAS_TOKEN", "AZURE_CLIENT_ID") {
		return o.withFallback()
	}
	own, fields := o.getenv, parseConnectionString(o.getenv("AZURE_STORAGE_CONNECTION_STRING"))
	account := cmp.Or(fields["accountname"], own("AZURE_STORAGE_ACCOUNT"), own("AZURE_STORAGE_ACCOUNT_NAME"))
	fallback, err := readAzureAccount(Options{Getenv: func(name string) string { return o.Fallback[name] }})
	if err != nil || fields["blobendpoint"] != "" || (account != "" && account != fallback.name) {
		return o
	}
	place := map[string]string{"AZURE_STORAGE_ACCOUNT": fallback.name, "AZURE_STORAGE_SERVICE_ENDPOINT": fallback.endpoint.String()}
	o.Getenv = func(name string) string { return cmp.Or(own(name), place[name]) }
	return o
}
