package store

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/logging"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
)

const (
	// renewBefore is how long before their end credentials are renewed.
	renewBefore = time.Minute
	// rereadAfter is how long keys without an end are used. An archive runs for months, and somebody replaces their file.
	rereadAfter = time.Minute
)

// awsAccount is what the variables and files of AWS's own tools say. It is the S3 client's source of credentials, and
// that client asks it for one request at a time.
type awsAccount struct {
	opts    Options
	config  aws.Config
	env     config.EnvConfig
	profile config.SharedConfig
	named   string   // the profile that must have the credentials, or ""
	unread  string   // the errors of files that this user may not read, each after a semicolon
	files   []string // that were read
	loaded  time.Time
	last    credentials.Value
}

// loadAWS reads the variables and files. It sends no request.
func loadAWS(ctx context.Context, opts Options) (*awsAccount, error) {
	env, err := config.NewEnvConfig()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if opts.usesFallback {
		env.Credentials = opts.fallbackKeys()
	}
	a := &awsAccount{opts: opts, env: env, named: opts.Profile, loaded: time.Now()}
	if !env.Credentials.HasKeys() && env.SharedConfigProfile != config.DefaultSharedConfigProfile {
		a.named = cmp.Or(a.named, env.SharedConfigProfile)
	}
	settings := cmp.Or(opts.getenv("AWS_CONFIG_FILE"), env.SharedConfigFile, config.DefaultSharedConfigFilename())
	keys := cmp.Or(opts.getenv("AWS_SHARED_CREDENTIALS_FILE"), env.SharedCredentialsFile, config.DefaultSharedCredentialsFilename())
	if err := checkSizes(settings, keys, env.WebIdentityTokenFilePath, opts.getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")); err != nil {
		return nil, err
	}
	t, err := newTransport(opts)
	if err != nil {
		return nil, err
	}
	client := t.metadataClient(opts.MetadataEndpoint)
	err = a.load(ctx, client, settings, keys)
	if err != nil && a.hasVariables() && env.SharedConfigProfile == "" { // nobody has asked for the broken files
		err = a.load(ctx, client, "", "")
	}
	if missing, ok := errors.AsType[config.SharedConfigProfileNotExistError](err); ok && missing.Profile == cmp.Or(a.named, env.SharedConfigProfile) {
		return nil, hint.With(fmt.Errorf("%w: the AWS profile %q does not exist%s", ErrConfig, missing.Profile, a.unread),
			"check the name in --%ss3-profile or AWS_PROFILE, and in ~/.aws/credentials and ~/.aws/config", opts.FlagPrefix)
	}
	if err != nil {
		return nil, hint.With(fmt.Errorf("%w: read the AWS settings: %w", ErrConfig, err), "check the AWS_* variables, ~/.aws/credentials and ~/.aws/config")
	}
	return a, nil
}

// hasVariables reports whether the keys come from the environment.
func (a *awsAccount) hasVariables() bool { return a.named == "" && a.env.Credentials.HasKeys() }

// hasFixedToken reports whether the keys come with a session token from a variable or a file.
func (a *awsAccount) hasFixedToken() bool {
	if a.hasVariables() {
		return a.env.Credentials.SessionToken != ""
	}
	return a.profile.Credentials.SessionToken != ""
}

func (a *awsAccount) load(ctx context.Context, client *http.Client, settingsFile, keysFile string) error {
	settings, closeSettings, err := a.checkFile(settingsFile)
	if err != nil {
		return err
	}
	defer closeSettings()
	keys, closeKeys, err := a.checkFile(keysFile)
	if err != nil {
		return err
	}
	defer closeKeys()
	machine := &struct{ *imds.Client }{} // needs the result of loading
	a.config, err = config.LoadDefaultConfig(ctx,
		config.WithSharedConfigFiles(settings), config.WithSharedCredentialsFiles(keys), config.WithSharedConfigProfile(a.named),
		config.WithRegion(a.opts.Region), config.WithDefaultRegion("us-east-1"), // of the token service
		config.WithHTTPClient(buildable(client)), config.WithRetryMaxAttempts(2), config.WithLogger(logging.Nop{}),
		config.WithDefaultsMode(aws.DefaultsModeLegacy), // auto would ask the machine for its region
		config.WithEC2IMDSEndpoint(a.opts.MetadataEndpoint),
		config.WithEC2RoleCredentialOptions(func(o *ec2rolecreds.Options) { o.Client = machine }),
		config.WithEndpointCredentialOptions(func(o *endpointcreds.Options) { o.HTTPClient = client }),
		config.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) { o.Client = roleClient{o.Client, &a.config} }),
		config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = renewBefore }))
	if err != nil {
		return err
	}
	if a.opts.usesFallback && a.hasVariables() {
		a.config.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return a.env.Credentials, nil })
	}
	machine.Client = imds.NewFromConfig(a.config, func(o *imds.Options) {
		o.HTTPClient, o.DisableDefaultTimeout, o.Retryer = client, true, aws.NopRetryer{} // half a second is too short for a busy machine
		if a.opts.MetadataDisabled || a.opts.WithoutRole {
			o.ClientEnableState = imds.ClientDisabled
		}
	})
	for _, source := range a.config.ConfigSources {
		if profile, ok := source.(config.SharedConfig); ok {
			a.profile = profile
		}
	}
	return nil
}

// roleClient assumes a role at the endpoint for all services, like AWS's command line. The library knows only that for STS.
type roleClient struct {
	client stscreds.AssumeRoleAPIClient
	config *aws.Config
}

func (c roleClient) AssumeRole(ctx context.Context, in *sts.AssumeRoleInput, opts ...func(*sts.Options)) (*sts.AssumeRoleOutput, error) {
	return c.client.AssumeRole(ctx, in, append(opts, func(o *sts.Options) { o.BaseEndpoint = cmp.Or(o.BaseEndpoint, c.config.BaseEndpoint) })...)
}

// buildable returns a client like c, in the form to which the library can add AWS_CA_BUNDLE.
func buildable(c *http.Client) *awshttp.BuildableClient {
	ours, _ := c.Transport.(*http.Transport) // always has this type
	return awshttp.NewBuildableClient().WithTimeout(c.Timeout).WithTransportOptions(func(t *http.Transport) {
		t.Proxy, t.OnProxyConnectResponse, t.DialContext = ours.Proxy, ours.OnProxyConnectResponse, ours.DialContext
		t.TLSClientConfig = ours.TLSClientConfig.Clone()
	})
}

// checkFile returns the names under which the library reads a file, until done is called. The library would wait at a pipe, and
// would skip a first line with a byte order mark.
func (a *awsAccount) checkFile(name string) (names []string, done func(), err error) {
	content, err := regular.ReadFile(name, maxCredentialsFile)
	content, hasMark := bytes.CutPrefix(content, []byte("\ufeff"))
	switch {
	case errors.Is(err, os.ErrPermission):
		a.unread += "; " + err.Error()
		fallthrough
	case errors.Is(err, os.ErrNotExist), errors.Is(err, syscall.ENOTDIR), name == os.DevNull:
		return []string{}, func() {}, nil
	case err != nil:
		return nil, nil, err
	}
	a.files = append(a.files, name)
	if !hasMark {
		return []string{name}, func() {}, nil
	}
	r, w, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	go func() {
		_, _ = w.Write(content) // fails only after done
		_ = w.Close()
	}()
	return []string{fmt.Sprintf("/dev/fd/%d", r.Fd())}, func() { _ = r.Close() }, nil
}

// complete adds the settings of the variables and the profile to options that lack them.
func (a *awsAccount) complete(ctx context.Context, opts Options) Options {
	opts.Region = cmp.Or(opts.Region, a.env.Region, a.profile.Region)
	opts.CAFile = cmp.Or(opts.CAFile, a.env.CustomCABundle, a.profile.CustomCABundle)
	if !aws.ToBool(cmp.Or(a.env.IgnoreConfiguredEndpoints, a.profile.IgnoreConfiguredEndpoints)) {
		ofVariable, _, _ := a.env.GetServiceBaseEndpoint(ctx, "S3")
		ofProfile, _, _ := a.profile.GetServiceBaseEndpoint(ctx, "S3")
		opts.Endpoint = cmp.Or(opts.Endpoint, ofVariable, a.env.BaseEndpoint, ofProfile, a.profile.BaseEndpoint)
	}
	return opts
}

// profileHasSource reports whether the profile says where its credentials are. Otherwise the library would take the role of the machine.
func (a *awsAccount) profileHasSource() bool {
	p := a.profile
	return p.Credentials.HasKeys() || p.Source != nil ||
		cmp.Or(p.CredentialSource, p.CredentialProcess, p.WebIdentityTokenFile, p.SSOSessionName, p.SSOStartURL, p.LoginSession) != ""
}

// errNoS3Credentials accompanies ErrConfig if no source has credentials.
var errNoS3Credentials = errors.New("no S3 credentials found")

// check returns an error with the reason if there are no credentials.
func (a *awsAccount) check(ctx context.Context) error {
	usesProfile := a.named != "" || (!a.hasVariables() && a.env.WebIdentityTokenFilePath == "")
	if usesProfile && !a.profileHasSource() && cmp.Or(a.named, a.profile.RoleARN) != "" {
		return hint.With(fmt.Errorf("%w: the AWS profile %q has no credentials%s", ErrConfig, a.profile.Profile, a.unread),
			"add access keys, credential_process, or role_arn with source_profile or credential_source; for the role of this machine, name no profile")
	}
	keys, err := a.config.Credentials.Retrieve(ctx)
	a.last = trimmed(keys)
	switch {
	case err == nil, ctx.Err() != nil:
		return context.Cause(ctx)
	case isBusyAWS(err):
		return fmt.Errorf("%w: %s", errTokenBusy, whyNoCredentials(err))
	case usesProfile && a.profileHasSource():
		return hint.With(fmt.Errorf("%w: the AWS profile %q cannot be used: %s", ErrConfig, a.profile.Profile, whyNoCredentials(err)),
			"check the profile in ~/.aws/config, for example with: aws sts get-caller-identity")
	}
	return hint.With(fmt.Errorf("%w: %w: AWS_ACCESS_KEY_ID or AWS_SECRET_ACCESS_KEY is not set%s; role of this machine or pod: %s",
		ErrConfig, errNoS3Credentials, a.unread, whyNoCredentials(err)),
		"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or --%ss3-profile, or fix the source that should have credentials", a.opts.FlagPrefix)
}

// awsRefusal is an error of the library for a response.
type awsRefusal interface {
	error
	HTTPStatusCode() int
}

// isBusyAWS reports whether a token service has responded with a transient failure. STS sends some of them with status 400.
func isBusyAWS(err error) bool {
	if api, ok := errors.AsType[smithy.APIError](err); ok && (strings.HasPrefix(api.ErrorCode(), "Throttling") || api.ErrorCode() == "IDPCommunicationError") {
		return true
	}
	refusal, ok := errors.AsType[awsRefusal](err)
	return ok && isTransientStatus(refusal.HTTPStatusCode())
}

// whyNoCredentials describes an error of the library without secrets: a URL may contain a token, and the error of a process quotes its output.
func whyNoCredentials(err error) string {
	if process, ok := errors.AsType[*processcreds.ProviderError](err); ok {
		if exit, failed := errors.AsType[*exec.ExitError](process.Err); failed {
			return "credential_process: " + exit.Error()
		}
		if errors.Is(process.Err, exec.ErrNotFound) {
			return "credential_process needs the shell sh"
		}
		return "credential_process did not print JSON with Version 1, AccessKeyId and SecretAccessKey"
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		host := "the service"
		if parsed, parseErr := url.Parse(u.URL); parseErr == nil {
			host = parsed.Host
		}
		return fmt.Sprintf("%s: %v", host, u.Err)
	}
	if refusal, ok := errors.AsType[awsRefusal](err); ok {
		text := fmt.Sprintf("HTTP %d", refusal.HTTPStatusCode())
		if api, ok := errors.AsType[smithy.APIError](err); ok {
			text += " " + api.ErrorCode() + ": " + api.ErrorMessage()
		}
		return strings.TrimRight(text, ": ")
	}
	if operation, ok := errors.AsType[*smithy.OperationError](err); ok { // what is around it only describes the library
		return operation.Err.Error()
	}
	return cmp.Or(errors.Unwrap(err), err).Error()
}

// RetrieveWithCredContext implements credentials.Provider. After an error, the S3 client sends no request.
func (a *awsAccount) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	if cc == nil || cc.Context == nil {
		return a.Retrieve()
	}
	keys, err := a.config.Credentials.Retrieve(cc.Context)
	if err != nil {
		return credentials.Value{}, fmt.Errorf("%w: %s", errRenewal, whyNoCredentials(err))
	}
	if !keys.CanExpire && !a.hasVariables() && time.Since(a.loaded) > rereadAfter {
		a.loaded = time.Now()
		if fresh, err := loadAWS(cc.Context, a.opts); err == nil && fresh.profileHasSource() { // otherwise the file is being replaced
			*a = *fresh
		}
	}
	a.last = trimmed(keys)
	return a.last, nil
}

// trimmed converts credentials. A Secret that was made from a file or with echo ends with a line break.
func trimmed(keys aws.Credentials) credentials.Value {
	return credentials.Value{
		AccessKeyID: strings.TrimSpace(keys.AccessKeyID), SecretAccessKey: strings.TrimSpace(keys.SecretAccessKey),
		SessionToken: strings.TrimSpace(keys.SessionToken), SignerType: credentials.SignatureV4,
	}
}

// Retrieve implements credentials.Provider. Without a context, it can only return the last credentials.
func (a *awsAccount) Retrieve() (credentials.Value, error) { return a.last, nil }

// IsExpired implements credentials.Provider. The library has its own cache.
func (*awsAccount) IsExpired() bool { return true }
